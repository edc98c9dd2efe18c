//! Shared types of exports: ids, limits, replies and refusals.

use base::accounts::api::{UserId, UserProfile};
use base::custom::Custom;
use base::page::PageLimit;
use chat::chat::api::{ChatMessage, ConversationId};
use discovery::lists::api::ListId;
use discovery::recommendations::api::ViewHistory;
use drive::drive::api::DriveEntry;
use edge::identities::api::LinkedIdentity;
use entity::Time;
use files::media::api::FileView;
use files::objects::api::{BucketView, ListedObject};
use links::links::api::LinkView;
use moderation::moderation::api::OwnReport;
use search::search::api::RecentSearch;
use social::blocks::api::BarredUser;
use social::follows::api::Followed;
use social::notifications::api::SetPreferences;
use social::polls::api::{PollId, PollView};
use social::posts::api::{PostRef, PostView};
use social::reactions::api::Reaction;

/// Most items of one page.
pub const ITEMS_MAX: PageLimit = PageLimit::MAX;

/// Something that belongs to a user.
#[json]
#[serde(tag = "kind")]
pub enum ExportItem {
    /// The account with its profile.
    Profile(UserProfile),
    /// A post.
    Post(PostView),
    /// A comment on a post of another user, or a post for those only whom it mentions.
    Comment(PostView),
    /// A like, a share or a bookmark.
    Reaction(GivenReaction),
    /// Somebody whom the user follows.
    Following(Followed),
    /// Somebody who follows the user.
    Follower(OwnFollower),
    /// Somebody whom the user blocks.
    Block(BarredUser),
    /// Somebody whom the user mutes.
    Mute(BarredUser),
    /// A list of users.
    List(OwnList),
    /// A poll that the user has opened.
    Poll(OpenedPoll),
    /// A short link.
    Link(LinkView),
    /// An uploaded file. Its bytes are at `/media/OWNER/FILE/upload`.
    File(FileView),
    /// A chat message.
    Message(OwnMessage),
    /// How the user wants to be notified.
    NotificationSettings(SetPreferences),
    /// What the user has searched for lately.
    Searches(OwnSearches),
    /// A file or folder of the drive. The bytes of a file are at `/v2/drive/content?path=PATH`.
    DriveEntry(DriveEntry),
    /// The posts that the user has seen lately, and what the user is not interested in.
    Views(ViewHistory),
    /// A conversation that the user is a member of.
    Conversation(OwnConversation),
    /// A vote in a poll.
    Vote(OwnVote),
    /// An identity at a provider, with which the user logs in.
    Identity(LinkedIdentity),
    /// A report to the moderators.
    Report(OwnReport),
    /// A bucket. Its objects follow it.
    Bucket(BucketView),
    /// An object of a bucket. S3 has its bytes, and its earlier versions.
    Object(OwnObject),
}

/// The history of a user.
#[json]
#[schemars(rename = "RecentSearches")]
pub struct OwnSearches {
    /// The latest first, at most 30.
    pub searches: Vec<RecentSearch>,
}

/// An object in a bucket of the user.
#[json]
pub struct OwnObject {
    /// The name of the bucket, at most 63 characters.
    pub bucket: String,
    /// The object.
    pub object: ListedObject,
}

/// A vote that the user has cast.
#[json]
pub struct OwnVote {
    /// In which poll.
    pub poll: PollId,
    /// What the poll asks, at most 200 characters.
    pub question: String,
    /// What the user has chosen, counted from 0.
    pub choice: u8,
    /// The text of that choice, at most 200 characters.
    pub text: String,
}

/// A conversation that the user is a member of.
#[json]
pub struct OwnConversation {
    /// Which one.
    pub conversation: ConversationId,
    /// Its name, at most 100 characters; a direct conversation has none.
    pub name: Option<String>,
    /// When it was created.
    pub created_at: Time,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// A message that the user has written.
#[json]
pub struct OwnMessage {
    /// Where.
    pub conversation: ConversationId,
    /// What.
    pub message: ChatMessage,
    /// When it was sent.
    pub created_at: Time,
}

/// A reaction to a post.
#[json]
#[derive(Copy)]
pub struct GivenReaction {
    /// Which one.
    pub reaction: Reaction,
    /// To which post.
    pub of: PostRef,
}

/// Somebody who follows the user.
#[json]
#[derive(Copy)]
pub struct OwnFollower {
    /// Who.
    pub user: UserId,
}

/// A list with its members.
#[json]
pub struct OwnList {
    /// Which one.
    pub list: ListId,
    /// What it is called, at most 100 characters.
    pub name: String,
    /// When it was created.
    pub created_at: Time,
    /// Who is on it, at most 500.
    pub members: Vec<UserId>,
}

/// A poll with its votes.
#[json]
pub struct OpenedPoll {
    /// Which one.
    pub poll: PollId,
    /// How it stands.
    pub results: PollView,
}
