//! The subcommands of `CLUSTER` that concern keys. Slots have no index, so the keys of one are found among those of its partition.

use resp::RespReply;
use resp::number::parse_integer;

use crate::stores::commands::dispatch::{Args, RespResult};
use crate::stores::partition::tx::Tx;
use crate::stores::slot::{SLOTS, slot_of};

/// The error for `CLUSTER` in a single store.
pub const NO_CLUSTER: &str = "ERR This instance has cluster support disabled";

/// Whether a partition runs this subcommand of `CLUSTER`.
pub fn reads_keys(subcommand: &[u8]) -> bool {
    [&b"countkeysinslot"[..], b"getkeysinslot"].iter().any(|it| subcommand.eq_ignore_ascii_case(it))
}

/// The slot that a word names.
pub fn parse_slot(word: &[u8]) -> Option<u16> {
    u16::try_from(parse_integer(word)?).ok().filter(|it| *it < SLOTS)
}

pub(super) fn cluster(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    const INVALID: &str = "ERR Invalid slot or number of keys";
    match (args.option().as_deref(), args.left()) {
        (Some("keyslot" | "countkeysinslot" | "getkeysinslot"), _) if tx.id.count == 1 => {
            Err(NO_CLUSTER.into())
        }
        (Some("keyslot"), 1) => Ok(RespReply::Integer(slot_of(args.take()?).into())),
        (Some("countkeysinslot"), 1) => {
            Ok(keys_in(tx, parse_slot(args.take()?).ok_or("ERR Invalid slot")?).count().into())
        }
        (Some("getkeysinslot"), 2) => {
            let slot = parse_slot(args.take()?).ok_or(INVALID)?;
            Ok(RespReply::array(keys_in(tx, slot).take(args.at_least(0, INVALID)?)))
        }
        _ if tx.session.is_script => {
            Err("ERR This Redis command is not allowed from script".into())
        }
        _ => Err(args.subcommand_error()),
    }
}

fn keys_in(tx: &mut Tx<'_>, slot: u16) -> impl Iterator<Item = Vec<u8>> {
    let (mut keys, now) = (tx.keys_from(b"", b""), tx.now);
    std::iter::from_fn(move || keys.next(tx))
        .filter(move |(key, record)| !record.has_expired(now) && slot_of(record.name(key)) == slot)
        .map(|(key, record)| record.name(&key).to_vec())
}
