//! Limits and settings of chat.

use std::time::Duration;

use entity::Setting;

/// Most conversations and invitations in a user's list before it gets an index. In release 4 it took no more.
pub const UNINDEXED_MAX: usize = 1_000;

/// Most large conversations and invitations with which a user joins or begins another one. Every page of the list asks them.
pub const LARGE_CONVERSATIONS_MAX: usize = 5_000;

/// Most conversations that a page of the list asks. It leaves room for those that become large after the user has joined.
pub const POLLED_MAX: usize = 2 * LARGE_CONVERSATIONS_MAX;

/// Most small conversations that one search covers: those with the latest activity. Each is a term of its query.
pub const SEARCHED_MAX: usize = 10_000;

/// Most invitations of strangers that wait for a user, and most invitations of followed users.
pub const WAITING_MAX: usize = 200;

/// Most members of a group.
pub const GROUP_MEMBERS_MAX: u32 = 1_000;

/// Most members of a channel.
pub const CHANNEL_MEMBERS_MAX: u32 = 100_000;

/// Most users who are invited when a conversation is created.
pub const INVITED_MAX: usize = 100;

/// Longest name of a conversation or its category, in characters.
pub const NAME_CHARS_MAX: usize = 100;

/// Longest topic of a conversation, in characters.
pub const TOPIC_CHARS_MAX: usize = 500;

/// Longest text of a message, in characters.
pub const BODY_CHARS_MAX: usize = 4_096;

/// Longest id that a client gives a message, in characters: holds a UUID.
pub const CLIENT_ID_CHARS_MAX: usize = 64;

/// Most files of one message.
pub const FILES_MAX: usize = 4;

/// Most different reactions to one message. Any number of members may give each.
pub const REACTIONS_MAX: usize = 20;

/// A member who has given a message this many reactions can only join those of others, and so does not use up all.
pub const NEW_REACTIONS_MAX: usize = 5;

/// Longest reaction, in characters: the longest joined emoji have 10.
pub const EMOJI_CHARS_MAX: usize = 16;

/// Most pinned messages of a conversation. They come in one answer.
pub const PINS_MAX: usize = 20;

/// Most unread mentions that are counted for a member: the latest ones.
pub const UNREAD_MENTIONS_MAX: usize = 100;

/// Most own answers in threads that are kept out of a member's unread count: the latest ones.
pub const OWN_ANSWERS_MAX: usize = 100;

/// Changes that a live channel keeps for clients that reconnect.
pub const CHANGES_MAX: u64 = 1_000;

/// Departures that a large conversation remembers. Each matters for the second or two in which its subscriptions end.
pub const DEPARTURES_MAX: usize = 100;

/// Shortest time between two typing notices of a member. More are dropped.
pub const TYPING_PAUSE: Duration = Duration::from_secs(2);

/// How long a message stays unread, at least, before a member is notified of it.
pub const NOTIFY_AFTER: Duration = Duration::from_secs(10);

/// Above this many members a conversation is large: changes are published once, not copied into each inbox.
#[derive(Debug)]
pub enum LargeAboveMembers {}

impl Setting for LargeAboveMembers {
    const NAME: &'static str = "chat.large_above_members";
    const DEFAULT: u64 = 100;
    const MIN: u64 = 2;
    /// A command writes up to 3 kB for each member, and at most 500 kB in all.
    const MAX: u64 = 128;
}
