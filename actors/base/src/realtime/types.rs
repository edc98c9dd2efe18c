//! Publications, presence entries, limits and refusals of channels.

use std::time::Duration;

use entity::builtin::prelude::*;

/// Names a channel, with its namespace: at most [`NAME_BYTES_MAX`].
#[data]
#[derive(Ord, PartialOrd)]
pub struct ChannelName(pub String);

entity::key! { ChannelName(String) }

/// Longest name of a channel, in bytes: what fits the key of an entity.
pub const NAME_BYTES_MAX: usize = 253;

/// Most bytes of the data and tags of a publication: with its publisher it fits a stream item.
pub const PUBLICATION_BYTES_MAX: usize = 60_000;

/// Most tags of a publication.
pub const TAGS_MAX: usize = 32;

/// Longest name of a user, in bytes.
pub const USER_BYTES_MAX: usize = 255;

/// Longest information about a connection, and about a subscription, in bytes.
pub const INFO_BYTES_MAX: usize = 1_024;

/// Most publications in the history of a channel.
pub const HISTORY_ITEMS_MAX: u32 = 10_000;

/// Most joins, and most leaves, of one command.
pub const CHANGES_MAX: usize = 100;

/// Most entries in a [`PresencePage`]: the longest ones fit an answer.
pub const PAGE_ENTRIES_MAX: usize = 250;

/// How long publications, joins and leaves stay stored without being history: a node that has missed one reads it.
pub const REDELIVERY: Duration = Duration::from_mins(1);

#[data]
pub struct ChannelPublication {
    /// One line of JSON, at most [`PUBLICATION_BYTES_MAX`].
    pub data: String,
    /// At most [`TAGS_MAX`].
    pub tags: Vec<PublicationTag>,
    /// The client that has published it, if one has.
    pub publisher: Option<ClientInfo>,
}

#[data]
pub struct PublicationTag {
    /// Counts towards [`PUBLICATION_BYTES_MAX`].
    pub name: String,
    /// Counts towards [`PUBLICATION_BYTES_MAX`].
    pub value: String,
}

/// A connection, as other subscribers see it.
#[data(json)]
pub struct ClientInfo {
    /// Names the connection.
    pub client: Id,
    /// At most [`USER_BYTES_MAX`]; empty if it is anonymous.
    pub user: String,
    /// One line of JSON from its connection token, at most [`INFO_BYTES_MAX`].
    pub conn_info: Option<String>,
    /// One line of JSON from its subscription token, at most [`INFO_BYTES_MAX`].
    pub chan_info: Option<String>,
}

/// The publications that are history.
#[data]
pub struct HistoryRange {
    /// The oldest one; behind `last` if there is none.
    pub first: Offset,
    /// The last one that was ever published.
    pub last: Offset,
}

#[data]
pub struct PresenceEntry {
    /// Unique within its lease.
    pub number: u64,
    pub info: ClientInfo,
}

/// A change of the subscribers of a channel.
#[data]
pub enum JoinOrLeave {
    /// A client has subscribed.
    Join(ClientInfo),
    /// A client has unsubscribed, or its node is gone.
    Leave(ClientInfo),
}

/// Timer: removes a lease with its entries, unless it was renewed.
#[data]
pub struct ExpireLease {
    pub lease: Id,
}

/// How many subscribers there are.
#[data(json)]
#[derive(Copy, Default)]
pub struct PresenceStats {
    /// Connections.
    pub num_clients: u32,
    /// Different users among them. All anonymous ones count as one.
    pub num_users: u32,
}

/// Reads the subscribers from one entry on.
#[data]
pub struct PagePresence {
    /// The lease of that entry.
    pub lease: Id,
    pub number: u64,
}

impl PagePresence {
    /// The first page.
    pub const FIRST: Self = Self { lease: Id::MIN, number: 0 };
}

#[data]
pub struct PresencePage {
    /// At most [`PAGE_ENTRIES_MAX`].
    pub clients: Vec<ClientInfo>,
    /// The query for the next page, if there is one.
    pub next: Option<PagePresence>,
}

refusals! {
    /// Why a presence set is not updated.
    pub LeaseError {
        Expired => 409 "presence_lease_expired" "The lease has expired; enter all subscribers under a new one.",
    }
}
