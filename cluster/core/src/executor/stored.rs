//! Stored layouts of the executor's own rows.

use bytes::Bytes;
use entity::registry::EncodedOutcome;
use entity::sealing::Sealer;
use entity::{Data, EntityAddress, Release, Time, Upgrade, data};

use crate::envelope::RefusalCommand;

/// A wake-up, or a message in a mailbox.
#[data(version = 2, previous = StoredWakeUpV1)]
pub(super) struct StoredWakeUp {
    pub(super) to: EntityAddress,
    pub(super) command: u16,
    pub(super) body: Vec<u8>,
    /// The sender, if it is a message.
    pub(super) from: Option<EntityAddress>,
    /// The command that the sender gets on a refusal.
    pub(super) refused: Option<RefusalCommand>,
}

/// A [`StoredWakeUp`] that is no message. Timers are written in this shorter layout.
#[data]
pub(super) struct StoredWakeUpV1 {
    pub(super) to: EntityAddress,
    pub(super) command: u16,
    pub(super) body: Vec<u8>,
}

impl From<StoredWakeUpV1> for StoredWakeUp {
    fn from(StoredWakeUpV1 { to, command, body }: StoredWakeUpV1) -> Self {
        Self { to, command, body, from: None, refused: None }
    }
}

/// The position of an inbound link.
#[data]
#[derive(Copy, Default)]
pub(crate) struct LinkIn {
    /// Number of the last fully handled envelope.
    pub(crate) handled: u64,
    /// How many messages of the next one were handled.
    pub(crate) messages: u64,
}

/// Counters for operators.
#[data]
#[derive(Copy, Default)]
pub(super) struct ShardCounters {
    /// Dead letters that an operator has neither redriven nor deleted.
    pub(super) dead_letters: u64,
}

/// An entity that is quarantined, or has been lately.
#[data(version = 2, release = 5, previous = QuarantineRecordV1)]
pub(super) struct QuarantineRecord {
    pub(super) entity: EntityAddress,
    /// When it entered its current state.
    pub(super) since: Time,
    /// At most 1,000 bytes.
    pub(super) reason: String,
    pub(super) state: QuarantineState,
}

/// The states of a quarantine, in order of rising strictness.
#[data]
#[derive(Copy, PartialOrd)]
pub(super) enum QuarantineState {
    /// A command has failed: the entity answers queries, but runs no commands.
    AnswersQueries,
    /// The entity runs no handler.
    Closed,
    /// Its code has crashed or hung. The cause may be its `Default` or an upgrade, so not even inspection runs those.
    Crashed,
    /// The entity runs all handlers again.
    Released,
}

#[data]
pub(super) struct QuarantineRecordV1 {
    entity: EntityAddress,
    since: Time,
    panic: String,
}

impl Upgrade<QuarantineRecordV1> for QuarantineRecord {
    /// The old layout has no cause, so assume a crash, which would also end the next leader.
    fn up(QuarantineRecordV1 { entity, since, panic }: QuarantineRecordV1) -> Self {
        Self { entity, since, reason: panic, state: QuarantineState::Crashed }
    }

    fn down(&self) -> QuarantineRecordV1 {
        QuarantineRecordV1 {
            entity: self.entity.clone(),
            since: self.since,
            panic: self.reason.clone(),
        }
    }
}

/// Encodes in the layout of a release.
pub(super) fn encode<D: Data>(value: &D, release: Release) -> Bytes {
    let mut bytes = Vec::with_capacity(48);
    value.encode(release, &mut bytes);
    bytes.into()
}

pub(super) fn decode<D: Data>(bytes: &[u8]) -> D {
    D::decode(bytes).expect("the executor's own rows are checked by the ledger")
}

/// The outcome of a command with an idempotency key, stored for repeats.
///
/// Every such command writes one, so its layout is written by hand: version 1 as two bytes, the time as
/// eight, a byte that distinguishes a refusal from a reply, a byte for the length of the
/// fingerprint, the fingerprint, the reply or refusal.
///
/// Version 2 has the time, and then all of version 1 sealed. The reply may hold a credential, and the fingerprint is a
/// fast hash of a request that may hold a password.
///
/// Version 3 (release 5) is version 1 with a checkpoint behind the fingerprint: four bytes for its length, and its
/// bytes. It is sealed like version 1.
#[derive(Debug, Eq, PartialEq)]
pub(super) struct KeyedReply {
    /// When the command was handled.
    pub(super) at: Time,
    /// Fingerprint of the request that used the key.
    pub(super) fingerprint: Vec<u8>,
    /// The checkpoint of the command; may be empty.
    pub(super) checkpoint: Bytes,
    /// The reply or the refusal.
    pub(super) outcome: EncodedOutcome,
}

impl KeyedReply {
    const VERSION: [u8; 2] = [1, 0];
    const SEALED_VERSION: [u8; 2] = [2, 0];
    const CHECKPOINT_VERSION: [u8; 2] = [3, 0];

    /// Turns version 1 or 3 into version 2, if the sealer has a key.
    pub(super) fn seal(sealer: &Sealer, key: &[u8], row: Bytes) -> Bytes {
        let Some(body) = sealer.seal(key, &row) else { return row };
        [&Self::SEALED_VERSION, &row[2..10], &body].concat().into()
    }

    /// Turns version 2 into what it holds. The error is the time of a reply that no key opens.
    pub(super) fn open(sealer: &Sealer, key: &[u8], row: &Bytes) -> Result<Bytes, Time> {
        let parts = row.strip_prefix(&Self::SEALED_VERSION).and_then(<[u8]>::split_first_chunk);
        let Some((at, body)) = parts else { return Ok(row.clone()) };
        sealer.open(key, body).map(Bytes::from).ok_or(Time(u64::from_le_bytes(*at)))
    }

    pub(super) fn encode(
        at: Time,
        fingerprint: &[u8],
        checkpoint: &[u8],
        outcome: &EncodedOutcome,
    ) -> Bytes {
        let body = outcome.bytes();
        let mut row = Vec::with_capacity(16 + fingerprint.len() + checkpoint.len() + body.len());
        let version = if checkpoint.is_empty() { Self::VERSION } else { Self::CHECKPOINT_VERSION };
        row.extend_from_slice(&version);
        row.extend_from_slice(&at.0.to_le_bytes());
        row.push(u8::from(matches!(outcome, EncodedOutcome::Refusal(_))));
        row.push(u8::try_from(fingerprint.len()).expect("a digest, or nothing"));
        row.extend_from_slice(fingerprint);
        if !checkpoint.is_empty() {
            let length = u32::try_from(checkpoint.len()).expect("checked when it arrived");
            row.extend_from_slice(&length.to_le_bytes());
            row.extend_from_slice(checkpoint);
        }
        row.extend_from_slice(body);
        row.into()
    }

    /// `None` when the row is not what [`KeyedReply::encode`] writes.
    pub(super) fn decode(row: &Bytes) -> Option<Self> {
        let (version, rest) = row.split_first_chunk::<2>()?;
        let (at, rest) = rest.split_first_chunk::<8>()?;
        let (&[refused, length], rest) = rest.split_first_chunk::<2>()?;
        let (fingerprint, rest) = rest.split_at_checked(usize::from(length))?;
        let (checkpoint, body) = match *version {
            Self::VERSION => rest.split_at(0),
            Self::CHECKPOINT_VERSION => {
                let (length, rest) = rest.split_first_chunk::<4>()?;
                let length = usize::try_from(u32::from_le_bytes(*length)).ok();
                rest.split_at_checked(length.filter(|it| *it > 0)?)?
            }
            _ => return None,
        };
        let (fingerprint, checkpoint, body) =
            (fingerprint.to_vec(), row.slice_ref(checkpoint), row.slice_ref(body));
        let outcome = match refused {
            0 => EncodedOutcome::Reply(body),
            1 => EncodedOutcome::Refusal(body),
            _ => return None,
        };
        Some(Self { at: Time(u64::from_le_bytes(*at)), fingerprint, checkpoint, outcome })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_bytes_do_not_change() {
        let entity = EntityAddress { kind: 7, key: b"ann".to_vec() };
        let wake_up = StoredWakeUpV1 { to: entity.clone(), command: 2, body: vec![1, 0] };
        let message = StoredWakeUp { from: Some(entity.clone()), ..wake_up.clone().into() };
        let quarantined: QuarantineRecord =
            Upgrade::up(QuarantineRecordV1 { entity, since: Time(5), panic: "no".into() });
        let hex = |row: Bytes| row.iter().fold(String::new(), |text, it| format!("{text}{it:02x}"));
        let cases = [
            (
                hex(encode(&message, Release::NEWEST)),
                "0200616e6e0100616e6e0700f6ffffff030000000200efffffff02000000010700e6ffffff030000000000000000000000000000",
            ),
            (
                hex(encode(&wake_up, Release::NEWEST)),
                "0100616e6e01000700f9ffffff030000000200f2ffffff02000000",
            ),
            (
                hex(encode(&LinkIn { handled: 3, messages: 2 }, Release::NEWEST)),
                "010003000000000000000200000000000000",
            ),
            (
                hex(encode(&ShardCounters { dead_letters: 9 }, Release::NEWEST)),
                "01000900000000000000",
            ),
            (
                hex(encode(&quarantined, Release::NEWEST)),
                "0200616e6e0700fbffffff0300000005000000000000006e6fffffffffffff02",
            ),
            (
                hex(encode(&quarantined, Release::OLDEST)),
                "0100616e6e0700fbffffff0300000005000000000000006e6fffffffffffff",
            ),
            (
                hex(KeyedReply::encode(
                    Time(5),
                    &[9; 2],
                    &[],
                    &EncodedOutcome::Refusal(Bytes::new()),
                )),
                "0100050000000000000001020909",
            ),
            (
                hex(KeyedReply::encode(
                    Time(5),
                    &[9; 2],
                    &[8],
                    &EncodedOutcome::Reply(vec![7].into()),
                )),
                "0300050000000000000000020909010000000807",
            ),
        ];
        for (found, expected) in cases {
            assert_eq!(found, expected);
        }
    }

    #[test]
    fn arbitrary_input_is_a_reply_or_none() {
        let yes = EncodedOutcome::Reply(Bytes::from_static(b"yes"));
        let seeds = [&b""[..], b"asked"].map(|it| KeyedReply::encode(Time(7), &[9; 32], it, &yes));
        fuzz::target("reply").seeds(seeds).run(|bytes| {
            let row = Bytes::copy_from_slice(bytes);
            if let Some(KeyedReply { at, fingerprint, checkpoint, outcome }) =
                KeyedReply::decode(&row)
            {
                assert_eq!(KeyedReply::encode(at, &fingerprint, &checkpoint, &outcome), row);
            }
        });
    }

    #[test]
    fn replies_come_back_and_nothing_else_does() {
        for outcome in [
            EncodedOutcome::Reply(Bytes::from_static(b"yes")),
            EncodedOutcome::Refusal(Bytes::new()),
        ] {
            let checkpoint = outcome.bytes().clone();
            let row = KeyedReply::encode(Time(7), &[9; 32], &checkpoint, &outcome);
            let reply = KeyedReply { at: Time(7), fingerprint: vec![9; 32], checkpoint, outcome };
            assert_eq!(KeyedReply::decode(&row), Some(reply));
            assert_eq!(KeyedReply::decode(&row.slice(..40)), None);
        }
        assert_eq!(KeyedReply::decode(&Bytes::from_static(&[2; 20])), None);
    }
}
