//! Names of queues and of their partitions.

use std::fmt;
use std::str::FromStr;

use entity::{Id, Key, data};

use crate::accounts::api::UserId;
use crate::text::text;

/// Longest name of a queue without its account, in bytes. Source: the quotas of SQS.
pub const NAME_BYTES_MAX: usize = 80;

/// Partitions of a queue of the system. They are spread over the shards, and with them the work.
pub const PARTITIONS_SYSTEM: u8 = 8;

/// Partitions of a queue of an account: one has one order, one window for duplicates and exact counts.
pub const PARTITIONS_ACCOUNT: u8 = 1;

/// Separates an account from its queue, and a queue from its partition.
const SEPARATOR: char = ':';

/// Beginning of the name of an activity's queue.
const ACTIVITY: &str = "activity.";

/// End of the name of a queue of an account that keeps an order.
const FIFO: &str = ".fifo";

/// Names a queue. One of the system is `service.queue`, of a-z, 0-9 and `_`; one of an account is the account's id, a
/// colon and a name of 1 to 80 characters of A-Z, a-z, 0-9, `-` and `_`, which may end in `.fifo`.
/// It has at most 107 characters in all.
#[data(json)]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("maxLength" = 107, "examples" = ["notifications.web_push"]))]
pub struct QueueId(String);

/// Names a partition of a queue: the queue, a colon and a number from 0.
#[data(json)]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("maxLength" = 111, "examples" = ["notifications.web_push:0"]))]
pub struct QueuePartitionId {
    queue: QueueId,
    number: u8,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoQueue;

impl QueueId {
    /// A queue of the system. Panics unless the name has the form `service.queue`.
    pub fn system(name: &'static str) -> Self {
        assert!(
            is_system(name),
            "{name} is no name of a queue: write it like shop.mail, with small letters, digits, _ and a full stop"
        );
        Self(name.to_owned())
    }

    /// The queue of an activity.
    pub fn of_activity(name: &str) -> Self {
        Self([ACTIVITY, name].concat())
    }

    /// Whether the encoded key of a partition names the queue of an activity. Decoding it would cost every job more.
    pub(super) fn is_of_activity(key: &[u8]) -> bool {
        key.starts_with(ACTIVITY.as_bytes())
    }

    /// A queue of an account.
    pub fn of_account(account: UserId, name: &str) -> Result<Self, NoQueue> {
        is_own(name).then(|| Self(format!("{account}{SEPARATOR}{name}"))).ok_or(NoQueue)
    }

    /// The owner of the queue; none if it is the system's.
    pub fn account(&self) -> Option<UserId> {
        let (account, _) = self.0.split_once(SEPARATOR)?;
        Some(UserId(account.parse().ok()?))
    }

    /// Whether the name is well formed. One that was decoded from a command has not been checked.
    pub(super) fn is_valid(&self) -> bool {
        self.0.parse::<Self>().is_ok()
    }

    /// Its name among the queues of its account, or of the system.
    pub fn name(&self) -> &str {
        self.0.split_once(SEPARATOR).map_or(&self.0, |it| it.1)
    }

    /// The number of partitions, which never changes.
    pub fn partition_count(&self) -> u8 {
        if self.account().is_some() { PARTITIONS_ACCOUNT } else { PARTITIONS_SYSTEM }
    }

    pub fn partitions(&self) -> impl Iterator<Item = QueuePartitionId> {
        let queue = self.clone();
        (0..self.partition_count())
            .map(move |number| QueuePartitionId { queue: queue.clone(), number })
    }

    /// The partition that decides for the whole queue.
    pub fn first_partition(&self) -> QueuePartitionId {
        QueuePartitionId { queue: self.clone(), number: 0 }
    }

    /// The partition that a key hashes to.
    pub fn partition_of(&self, key: &[u8]) -> QueuePartitionId {
        // FNV-1a, folded: the lowest bits alone would be spread less well.
        let mix = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193);
        let hash = key.iter().fold(0x811c_9dc5, mix);
        let number = (hash ^ (hash >> 16)) % u32::from(self.partition_count());
        QueuePartitionId {
            queue: self.clone(),
            number: number.try_into().expect("below the count"),
        }
    }
}

impl QueuePartitionId {
    pub fn queue(&self) -> &QueueId {
        &self.queue
    }

    /// Its number among the partitions of its queue.
    pub fn number(&self) -> u8 {
        self.number
    }
}

/// The scan start for the queues of an account, or of the system, whose names begin with `prefix`.
pub(super) fn first_of(account: Option<UserId>, prefix: &str) -> QueueId {
    let prefix = &prefix[..prefix.floor_char_boundary(NAME_BYTES_MAX)];
    QueueId(account.map_or_else(|| prefix.to_owned(), |it| format!("{it}{SEPARATOR}{prefix}")))
}

fn is_system(name: &str) -> bool {
    let is_word = |it: &str| {
        !it.is_empty() && it.bytes().all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'_'))
    };
    // An id has no full stop, so no account is taken for a queue.
    name.len() <= NAME_BYTES_MAX && name.contains('.') && name.split('.').all(is_word)
}

fn is_own(name: &str) -> bool {
    let is_character = |it: u8| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'_');
    let plain = name.strip_suffix(FIFO).unwrap_or(name);
    name.len() <= NAME_BYTES_MAX && !plain.is_empty() && plain.bytes().all(is_character)
}

impl FromStr for QueueId {
    type Err = NoQueue;

    fn from_str(text: &str) -> Result<Self, NoQueue> {
        match text.split_once(SEPARATOR) {
            Some((account, name)) => {
                Self::of_account(UserId(account.parse::<Id>().or(Err(NoQueue))?), name)
            }
            None => is_system(text).then(|| Self(text.to_owned())).ok_or(NoQueue),
        }
    }
}

impl FromStr for QueuePartitionId {
    type Err = NoQueue;

    fn from_str(text: &str) -> Result<Self, NoQueue> {
        let (queue, number) = text.rsplit_once(SEPARATOR).ok_or(NoQueue)?;
        let queue: QueueId = queue.parse()?;
        let partition = queue.partitions().find(|it| it.number.to_string() == number);
        partition.ok_or(NoQueue)
    }
}

impl fmt::Display for QueueId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Display for QueuePartitionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{SEPARATOR}{}", self.queue, self.number)
    }
}

impl fmt::Display for NoQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected the name of a queue, such as notifications.web_push")
    }
}

impl std::error::Error for NoQueue {}

impl Key for QueueId {
    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        String::decode(from)?.parse().ok()
    }
}

impl Key for QueuePartitionId {
    fn encode(&self, to: &mut Vec<u8>) {
        self.queue.encode(to);
        self.number.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        let (queue, number) = <(QueueId, u8)>::decode(from)?;
        (number < queue.partition_count()).then_some(Self { queue, number })
    }
}

text! { QueueId QueuePartitionId }
