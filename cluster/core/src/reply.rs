//! Stored replies to internal commands, for deduplication. The replies of one record share one row.
//!
//! Every command has a reply, and most are obsolete a moment later. A row for each would be written and removed again
//! on every replica.
//!
//! | bytes | what |
//! |---|---|
//! | 1 | version of this form |
//! | 8, 8, 8 | sender, number, time of the first reply |
//! | 1 | whether it is a refusal |
//! | 4 | length of what follows |
//! | ... | the reply or refusal; and so on with the next one |
//!
//! Numbers are little-endian.

use bytes::{Buf, BufMut, Bytes};
use entity::Time;
use entity::registry::EncodedOutcome;
use entity::sealing::Sealer;

const VERSION: u8 = 1;

/// The prefix of a sealed reply: no layout has the version 0.
const SEALED: [u8; 2] = [0, 0];

const PURPOSE: &[u8] = b"reply";

/// Bytes before each reply.
const HEAD_BYTES: usize = 29;

/// Outcome of an internal command, kept for repeats.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct InternalReply {
    /// The sender that assigned the command's id.
    pub sender: u64,
    /// The command's sequence number.
    pub number: u64,
    /// When it was handled.
    pub at: Time,
    /// The reply or the refusal.
    pub outcome: EncodedOutcome,
}

impl InternalReply {
    /// Adds it to a row.
    pub fn add_to(&self, row: &mut Vec<u8>) {
        let body = self.outcome.bytes();
        if row.is_empty() {
            row.push(VERSION);
        }
        row.reserve(HEAD_BYTES + body.len());
        row.put_u64_le(self.sender);
        row.put_u64_le(self.number);
        row.put_u64_le(self.at.0);
        row.put_u8(u8::from(matches!(self.outcome, EncodedOutcome::Refusal(_))));
        row.put_u32_le(u32::try_from(body.len()).expect("far below the limit of a record"));
        row.put_slice(body);
    }

    /// Decodes all replies of a row. `None` if the row was not written by [`InternalReply::add_to`].
    pub fn all_of(row: &Bytes) -> Option<Vec<Self>> {
        let (mut rest, mut all) = (row.clone(), Vec::new());
        if rest.try_get_u8().ok()? != VERSION || rest.is_empty() {
            return None;
        }
        while !rest.is_empty() {
            all.push(Self::take_from(&mut rest)?);
        }
        Some(all)
    }

    fn take_from(rest: &mut Bytes) -> Option<Self> {
        if rest.len() < HEAD_BYTES {
            return None;
        }
        let (sender, number, at) = (rest.get_u64_le(), rest.get_u64_le(), Time(rest.get_u64_le()));
        let (refused, length) = (rest.get_u8(), usize::try_from(rest.get_u32_le()).ok()?);
        if rest.len() < length {
            return None;
        }
        let body = rest.split_to(length);
        let outcome = match refused {
            0 => EncodedOutcome::Reply(body),
            1 => EncodedOutcome::Refusal(body),
            _ => return None,
        };
        Some(Self { sender, number, at, outcome })
    }
}

/// Seals a reply that has more than its version, if the sealer has a key.
pub(crate) fn seal(sealer: &Sealer, outcome: EncodedOutcome) -> EncodedOutcome {
    let EncodedOutcome::Reply(bytes) = &outcome else { return outcome };
    let body = if bytes.len() > SEALED.len() { sealer.seal(PURPOSE, bytes) } else { None };
    body.map_or(outcome, |it| EncodedOutcome::Reply([&SEALED[..], &it].concat().into()))
}

/// Opens a reply, if it is sealed. None if no key opens it.
pub(crate) fn open(sealer: &Sealer, outcome: EncodedOutcome) -> Option<EncodedOutcome> {
    let Some(body) = outcome.bytes().strip_prefix(&SEALED) else { return Some(outcome) };
    sealer.open(PURPOSE, body).map(|it| EncodedOutcome::Reply(it.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row() -> Vec<u8> {
        let outcomes = [
            EncodedOutcome::Reply(Bytes::from_static(b"yes")),
            EncodedOutcome::Refusal(Bytes::new()),
        ];
        let mut row = Vec::new();
        for (number, outcome) in (1..).zip(outcomes) {
            InternalReply { sender: 7, number, at: Time(5), outcome }.add_to(&mut row);
        }
        row
    }

    #[test]
    fn stored_bytes_do_not_change() {
        let numbers = |number: u8| [&[7][..], &[0; 7], &[number], &[0; 7], &[5], &[0; 7]].concat();
        let first = [&numbers(1)[..], &[0, 3, 0, 0, 0], b"yes"].concat();
        let second = [&numbers(2)[..], &[1, 0, 0, 0, 0]].concat();
        assert_eq!(row(), [vec![1], first, second].concat());
    }

    #[test]
    fn arbitrary_input_is_replies_or_none() {
        fuzz::target("replies").seeds([row()]).run(|bytes| {
            let Some(replies) = InternalReply::all_of(&Bytes::copy_from_slice(bytes)) else {
                return;
            };
            let mut row = Vec::new();
            for reply in &replies {
                reply.add_to(&mut row);
            }
            assert_eq!(row, bytes);
        });
    }
}
