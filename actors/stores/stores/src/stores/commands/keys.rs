//! Commands for keys of any type, and for their expiry.

use entity::Table;
use entity::transaction::ScanOrder;
use resp::RespReply;

use crate::stores::batch::KeyReadySignal;
use crate::stores::commands::dispatch::{
    Args, NO_KEY, RedisCommandError, RespResult, SYNTAX, shown,
};
use crate::stores::partition::keyspace::KeyspaceEntry;
use crate::stores::partition::rows::{
    Collection, CollectionType, Consumers, Elements, Groups, ID_BYTES, KeyContents, MeteredRow,
    Pending, RawRowKey,
};
use crate::stores::partition::tx::{Tx, row_bytes};
use crate::stores::store::Eviction;
use crate::stores::types::DATABASES;

const SAME_OBJECT: &str = "ERR source and destination objects are the same";

pub(super) fn delete(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let deleted = args.rest().iter().filter(|key| {
        let entry = tx.entry(key);
        tx.delete(entry)
    });
    Ok(deleted.count().into())
}

pub(super) fn exists(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    Ok(args.rest().iter().filter(|key| tx.live_value(key).is_some()).count().into())
}

pub(super) fn type_of(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let value = tx.live_value(args.take()?);
    Ok(RespReply::Status(value.map_or("none", |it| it.type_name()).to_owned()))
}

pub(super) fn rename(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (from, to, keeps) = (args.take()?, args.take()?, args.name == "renamenx");
    let source = tx.entry(from);
    source.record.as_ref().ok_or(NO_KEY)?;
    let target = tx.entry(to);
    let is_moved = from != to && !(keeps && target.record.is_some());
    if is_moved && let Some(record) = tx.take(source) {
        tx.set(target, record.value, record.expires_at);
    }
    Ok(if keeps { is_moved.into() } else { RespReply::ok() })
}

pub(super) fn move_key(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, database) = (args.take()?, args.database(tx.id.count)?);
    if database == tx.session.database {
        return Err(SAME_OBJECT.into());
    }
    let (source, target) = (tx.entry(key), in_database(tx, database, |tx| tx.entry(key)));
    let moved = target.record.is_none().then(|| tx.take(source)).flatten();
    let set =
        moved.map(|it| in_database(tx, database, |tx| tx.set(target, it.value, it.expires_at)));
    Ok(set.is_some().into())
}

pub(super) fn copy(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (from, to) = (args.take()?, args.take()?);
    let (mut database, mut replaces) = (tx.session.database, false);
    while let Some(option) = args.option() {
        match &*option {
            "db" => database = args.database(tx.id.count)?,
            "replace" => replaces = true,
            _ => return Err(SYNTAX.into()),
        }
    }
    if from == to && database == tx.session.database {
        return Err(SAME_OBJECT.into());
    }
    let (source, target) = (tx.entry(from), in_database(tx, database, |tx| tx.entry(to)));
    let Some(mut record) = source.record.filter(|_| replaces || target.record.is_none()) else {
        return Ok(false.into());
    };
    if let KeyContents::Collection(collection) = &mut record.value {
        let copy = Collection { id: tx.next_id(), ..**collection };
        copy_rows::<Elements>(tx, collection.elements(), copy.id);
        for copy_rows in [copy_rows::<Groups>, copy_rows::<Consumers>, copy_rows::<Pending>] {
            copy_rows(tx, RawRowKey::of(collection.id).prefixed(), copy.id);
        }
        tx.schedule_holes(&copy);
        **collection = copy;
    }
    in_database(tx, database, |tx| tx.set(target, record.value, record.expires_at));
    Ok(true.into())
}

fn copy_rows<T: Table<Key = RawRowKey, Row: MeteredRow>>(
    tx: &mut Tx<'_>,
    from: (RawRowKey, RawRowKey),
    to: u64,
) {
    for (key, row) in tx.scan::<T>(from, ScanOrder::Up, usize::MAX) {
        tx.insert::<T>(&RawRowKey::of(to).with(&key.0[ID_BYTES..]), &row);
    }
}

fn in_database<'a, T>(tx: &mut Tx<'a>, database: u8, work: impl FnOnce(&mut Tx<'a>) -> T) -> T {
    let selected = std::mem::replace(&mut tx.session.database, database);
    let result = work(tx);
    tx.session.database = selected;
    result
}

pub(super) fn random_key(tx: &mut Tx<'_>, _: &mut Args<'_>) -> RespResult {
    while tx.head.database(tx.session.database).keys > 0 {
        let sample = tx.sample_keys(tx.space(), 8);
        let (key, record) = &sample[tx.random_below(sample.len())];
        if tx.entry(record.name(key)).record.is_some() {
            return Ok(RespReply::bulk(record.name(key)));
        }
    }
    Ok(RespReply::Null)
}

/// `MEMORY USAGE`: an estimate from the first rows of a collection.
pub(super) fn memory(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    fn bytes(key: &RawRowKey, row: &impl MeteredRow) -> u64 {
        let chunks = row.content().1.into_iter().flatten().flat_map(|it| &it.chunks);
        row_bytes(key, row) as u64 + chunks.map(|it| u64::from(it.bytes)).sum::<u64>()
    }
    if !args.flag("usage") || args.left() == 0 {
        return Err(args.subcommand_error());
    }
    let key = args.take()?;
    let samples = if args.flag("samples") { args.at_least(0, SYNTAX)? } else { 5 };
    args.end()?;
    let entry = tx.entry(key);
    let elements = entry.collection().map_or(0, |it| {
        let limit = if samples == 0 { usize::MAX } else { samples };
        let rows = tx.scan::<Elements>(it.elements(), ScanOrder::Up, limit);
        let mean =
            rows.iter().map(|(key, row)| bytes(key, row)).sum::<u64>() / rows.len().max(1) as u64;
        mean * it.count * if it.kind == CollectionType::SortedSet { 2 } else { 1 }
    });
    Ok(entry.record.map(|it| bytes(&RawRowKey(key.to_vec()), &it) + elements).into())
}

/// `OBJECT`
pub(super) fn object(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let subcommand = args.option().unwrap_or_default();
    if !matches!((&*subcommand, args.left()), ("encoding" | "freq" | "idletime" | "refcount", 1)) {
        return Err(args.subcommand_error());
    }
    // This lookup does not count as a use of the key.
    tx.session.is_reading = false;
    let Some(record) = tx.entry(args.take()?).record else { return Ok(RespReply::Null) };
    match &*subcommand {
        "refcount" => Ok(RespReply::Integer(1)),
        "freq" if tx.head.budget.is_some_and(|it| it.eviction == Eviction::Lfu) => {
            Ok(RespReply::Integer(tx.uses(&record).into()))
        }
        "freq" => {
            Err("ERR An LFU maxmemory policy is not selected, access frequency not tracked.".into())
        }
        "idletime" => Err("ERR a store does not record the time of every read".into()),
        _ => Err("ERR a store has none of the encodings of Redis".into()),
    }
}

pub(super) fn count(tx: &mut Tx<'_>, _: &mut Args<'_>) -> RespResult {
    Ok(tx.head.database(tx.session.database).keys.into())
}

pub(super) fn flush(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    flush_mode(args)?;
    tx.wait_for_locks();
    let selected = tx.session.database;
    (0..DATABASES)
        .filter(|it| args.name == "flushall" || *it == selected)
        .for_each(|it| tx.flush(it));
    Ok(RespReply::ok())
}

/// Takes the option of a flush. Either is at once to clients, and frees the space later.
pub(super) fn flush_mode(args: &mut Args<'_>) -> Result<(), RedisCommandError> {
    if !args.flag("async") {
        args.flag("sync");
    }
    args.end()
}

pub(super) fn swap_databases(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (one, other) = (args.database(tx.id.count)?, args.database(tx.id.count)?);
    if one.min(other) == 0 && one != other {
        return Err(
            "ERR database 0 cannot be swapped: the versions of its keys must not fall".into()
        );
    }
    tx.change().database_mut(one.max(other));
    tx.head.databases.swap(one.into(), other.into());
    tx.signal(KeyReadySignal::ALL);
    tx.outgoing.invalidates_all = true;
    Ok(RespReply::ok())
}

/// The unit and origin of a command's time argument.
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

    /// Takes a time that is `least` or more, and returns it in milliseconds since 1970.
    pub(super) fn take(
        self,
        args: &mut Args<'_>,
        now: u64,
        least: i64,
    ) -> Result<u64, RedisCommandError> {
        let base = if self.is_relative { now.cast_signed() } else { 0 };
        let time = Some(args.integer()?).filter(|it| *it >= least);
        let at = time.and_then(|it| it.checked_mul(self.unit_ms)?.checked_add(base));
        let at = at.ok_or_else(|| format!("ERR invalid expire time in '{}' command", args.name))?;
        Ok(at.try_into().unwrap_or(0))
    }
}

pub(super) fn expire(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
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

pub(super) fn persist(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let entry = tx.entry(args.take()?);
    Ok((entry.expires_at().is_some() && set_expiry(tx, entry, None)).into())
}

/// Returns whether the key is there.
pub(super) fn set_expiry(tx: &mut Tx<'_>, entry: KeyspaceEntry<'_>, at: Option<u64>) -> bool {
    let value = entry.record.as_ref().map(|it| it.value.clone());
    value.map(|value| tx.set(entry, value, at)).is_some()
}

pub(super) fn time_to_live(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let Some(record) = tx.entry(args.take()?).record else { return Ok(RespReply::Integer(-2)) };
    let Some(at) = record.expires_at else { return Ok(RespReply::Integer(-1)) };
    let clock = ExpiryFormat::of(args.name);
    let (time, unit) = (
        at.saturating_sub(if clock.is_relative { tx.now } else { 0 }),
        clock.unit_ms.unsigned_abs(),
    );
    Ok(((time + unit / 2) / unit).into())
}
