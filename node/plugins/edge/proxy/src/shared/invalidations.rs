//! Purges and changes that a node knows of, which every entry of the shared cache is checked against.
//!
//! Purges delete nothing on the server. An entry carries the position in the purge log that its node knew before the
//! fetch, and is invalid if a later purge concerns it. That holds whenever it was written, and whether or not the server
//! was reachable.
//!
//! Addresses and tags are kept by their hashes in tables of a fixed size. So nothing is forgotten, and a collision costs a miss.

use entity::Offset;
use entity::digest::sha256;

use crate::http_cache::Purge;

/// Buckets of a table: one for each 16 bits of a hash. A table takes 512 KiB.
const BUCKETS: usize = 1 << u16::BITS;

/// What is invalid.
pub struct KnownInvalidations {
    /// The last purge that is known. None before the log is followed.
    position: Option<Offset>,
    /// Entries from before this position are invalid: all was purged, or earlier purges are not known.
    floor: Offset,
    /// The last purge of each bucket of addresses and tags.
    purged: Vec<u64>,
    /// When this node last forwarded a change of each bucket of addresses, in milliseconds since 1970.
    changed_ms: Vec<u64>,
}

impl KnownInvalidations {
    /// Knows of no purge yet.
    #[expect(clippy::new_without_default, reason = "nothing needs a default")]
    pub fn new() -> Self {
        let (purged, changed_ms) = (vec![0; BUCKETS], vec![0; BUCKETS]);
        Self { position: None, floor: Offset(0), purged, changed_ms }
    }

    /// Goes on at a position of the log. `history` has the purges up to there, in order, as far as they could be read.
    pub fn resume(&mut self, at: Offset, history: &[(Offset, Vec<Purge>)]) {
        self.position = None;
        for (offset, purges) in history {
            self.purge(*offset, purges);
        }
        if self.position != Some(at) {
            (self.position, self.floor) = (Some(at), at);
        }
    }

    /// Notes an item of the log.
    pub(crate) fn purge(&mut self, at: Offset, purges: &[Purge]) {
        let before = Offset(at.0 - 1);
        if self.position.replace(at).is_none_or(|it| it < before) {
            self.floor = before;
        }
        for purge in purges {
            match purge {
                Purge::Address(name) | Purge::Tag(name) => self.purged[bucket(name)] = at.0,
                Purge::All => self.floor = at,
            }
        }
    }

    /// The position for an entry that is fetched from now on.
    pub fn position(&self) -> Option<Offset> {
        self.position
    }

    /// Whether a purge behind the position of an entry may concern it.
    pub fn is_purged(&self, position: Offset, address: &str, tags: &[String]) -> bool {
        let mut names = tags.iter().map(String::as_str).chain([address]);
        position < self.floor || names.any(|it| position.0 < self.purged[bucket(it)])
    }

    /// Notes that a request has changed what is at an address.
    pub(super) fn change(&mut self, address: &str, now_ms: u64) {
        let changed_ms = &mut self.changed_ms[bucket(address)];
        *changed_ms = now_ms.max(*changed_ms);
    }

    /// Whether a request may have changed an address since a time.
    pub(super) fn is_changed(&self, address: &str, since_ms: u64) -> bool {
        since_ms <= self.changed_ms[bucket(address)]
    }
}

fn bucket(name: &str) -> usize {
    let [low, high, ..] = sha256(name.as_bytes());
    u16::from_le_bytes([low, high]).into()
}
