//! Commands for the expiry of keys.

use resp::Reply;

use crate::stores::commands::dispatch::{Answer, Args, Error, shown};
use crate::stores::partition::keyspace::KeyspaceEntry;
use crate::stores::partition::tx::Tx;

/// How a command says a time.
#[derive(Clone, Copy)]
pub(super) struct ExpiryFormat {
    /// Milliseconds of its unit.
    unit_ms: i64,
    /// Whether it counts from now, and not from 1970.
    is_relative: bool,
}

impl ExpiryFormat {
    /// The clock of a command or an option, by its name.
    pub(super) fn of(name: &str) -> Self {
        let is_relative = !name.ends_with("at") && !name.ends_with("time");
        Self { unit_ms: if name.starts_with('p') { 1 } else { 1_000 }, is_relative }
    }

    /// Takes a time that is `least` or more, and yields it in milliseconds since 1970.
    pub(super) fn take(self, args: &mut Args<'_>, now: u64, least: i64) -> Result<u64, Error> {
        let base = if self.is_relative { now.cast_signed() } else { 0 };
        let time = Some(args.integer()?).filter(|it| *it >= least);
        let at = time.and_then(|it| it.checked_mul(self.unit_ms)?.checked_add(base));
        let at = at.ok_or_else(|| format!("ERR invalid expire time in '{}' command", args.name))?;
        Ok(at.try_into().unwrap_or(0))
    }
}

pub(super) fn expire(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let key = args.take()?;
    let at = ExpiryFormat::of(args.name).take(args, tx.now, i64::MIN)?;
    let [mut nx, mut xx, mut gt, mut lt] = [false; 4];
    for word in args.rest() {
        match &*word.to_ascii_lowercase() {
            b"nx" => nx = true,
            b"xx" => xx = true,
            b"gt" => gt = true,
            b"lt" => lt = true,
            _ => return Err(format!("ERR Unsupported option {}", shown(word)).into()),
        }
    }
    if nx && (xx || gt || lt) {
        return Err("ERR NX and XX, GT or LT options at the same time are not compatible".into());
    }
    if gt && lt {
        return Err("ERR GT and LT options at the same time are not compatible".into());
    }

    let entry = tx.entry(key);
    let is_refused = match entry.expires_at() {
        Some(old) => nx || gt && at <= old || lt && at >= old,
        None => xx || gt,
    };
    Ok((!is_refused && set_expiry(tx, entry, Some(at))).into())
}

pub(super) fn persist(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let entry = tx.entry(args.take()?);
    Ok((entry.expires_at().is_some() && set_expiry(tx, entry, None)).into())
}

/// Says whether the key is there.
pub(super) fn set_expiry(tx: &mut Tx<'_>, entry: KeyspaceEntry<'_>, at: Option<u64>) -> bool {
    let value = entry.record.as_ref().map(|it| it.value.clone());
    value.map(|value| tx.set(entry, value, at)).is_some()
}

pub(super) fn time_to_live(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let Some(record) = tx.entry(args.take()?).record else { return Ok(Reply::Integer(-2)) };
    let Some(at) = record.expires_at else { return Ok(Reply::Integer(-1)) };
    let clock = ExpiryFormat::of(args.name);
    let (time, unit) = (
        at.saturating_sub(if clock.is_relative { tx.now } else { 0 }),
        clock.unit_ms.unsigned_abs(),
    );
    Ok(((time + unit / 2) / unit).into())
}
