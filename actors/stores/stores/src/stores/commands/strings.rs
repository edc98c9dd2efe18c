//! Commands for strings and counters.

use std::ops::Range;

use resp::RespReply;
use resp::number::{parse_double, parse_integer, trim_zeros};
use resp::request::ARGUMENT_BYTES_MAX;

use crate::stores::blob::ChunkedBytes;
use crate::stores::commands::dispatch::{
    Args, NOT_FLOAT, NOT_INTEGER, RedisCommandError, RespResult, SYNTAX, size, span,
};
use crate::stores::commands::keys::{ExpiryFormat, set_expiry};
use crate::stores::partition::keyspace::{KeyspaceEntry, WRONG_TYPE};
use crate::stores::partition::rows::KeyContents;
use crate::stores::partition::tx::Tx;

/// Decimals of the sum of two floats.
const DECIMALS: usize = 17;

/// The options of `SET` and `GETEX`.
#[derive(Default)]
struct SetStringOptions {
    /// Whether the key has to be there, or not.
    must_exist: Option<bool>,
    gets: bool,
    /// The option that says the expiry, and its time.
    expiry: Option<(String, Option<u64>)>,
}

/// A string whose parts are being read or changed; an empty one if its key is not there. Changes end with [`OpenString::save`].
pub(super) struct OpenString<'k> {
    entry: KeyspaceEntry<'k>,
    pub(super) it: KeyContents,
}

impl<'k> OpenString<'k> {
    pub(super) fn open(tx: &mut Tx<'_>, key: &'k [u8]) -> Result<Self, RedisCommandError> {
        let entry = tx.entry(key);
        let it = entry
            .record
            .as_ref()
            .map_or(KeyContents::String(ChunkedBytes::default()), |it| it.value.clone());
        it.string_bytes().ok_or(WRONG_TYPE)?;
        Ok(Self { entry, it })
    }

    pub(super) fn is_new(&self) -> bool {
        self.entry.record.is_none()
    }

    pub(super) fn bytes(&self) -> usize {
        self.it.string_bytes().expect("checked when it was opened")
    }

    pub(super) fn save(self, tx: &mut Tx<'_>) {
        let expires_at = self.entry.expires_at();
        tx.set(self.entry, self.it, expires_at);
    }
}

pub(super) fn read(
    tx: &mut Tx<'_>,
    entry: &KeyspaceEntry<'_>,
) -> Result<Option<Vec<u8>>, RedisCommandError> {
    Ok(entry.record.as_ref().map(|it| tx.string(&it.value).ok_or(WRONG_TYPE)).transpose()?)
}

/// A string as the whole reply of a call.
fn show(tx: &mut Tx<'_>, entry: &KeyspaceEntry<'_>) -> RespResult {
    match entry.record.as_ref().map(|it| &it.value) {
        Some(KeyContents::String(blob)) => Ok(tx.pass_on(blob)),
        Some(KeyContents::Collection(_)) | None => read(tx, entry).map(RespReply::from),
    }
}

pub(super) fn write(
    tx: &mut Tx<'_>,
    entry: KeyspaceEntry<'_>,
    bytes: &[u8],
    expires_at: Option<u64>,
) {
    let value = KeyContents::String(tx.store(bytes));
    tx.set(entry, value, expires_at);
}

/// Changes a string, and keeps its expiry.
fn update(tx: &mut Tx<'_>, entry: KeyspaceEntry<'_>, bytes: &[u8]) {
    let expires_at = entry.expires_at();
    write(tx, entry, bytes, expires_at);
}

/// Refuses a length that no string may grow to.
pub(super) fn check_length(bytes: usize) -> Result<(), RedisCommandError> {
    if bytes > ARGUMENT_BYTES_MAX {
        let error = "ERR string exceeds maximum allowed size (proto-max-bulk-len)";
        return Err(format!("{error} of {} MiB", ARGUMENT_BYTES_MAX >> 20).into());
    }
    Ok(())
}

fn options(args: &mut Args<'_>, now: u64) -> Result<SetStringOptions, RedisCommandError> {
    let (mut options, is_set) = (SetStringOptions::default(), args.name == "set");
    while let Some(option) = args.option() {
        let is_new = options.expiry.as_ref().is_none_or(|it| it.0 == option);
        match (&*option, is_set) {
            ("nx" | "xx", true) if options.must_exist != Some(option == "nx") => {
                options.must_exist = Some(option == "xx");
            }
            ("get", true) => options.gets = true,
            ("keepttl", true) | ("persist", false) if is_new => {
                options.expiry = Some((option, None));
            }
            ("ex" | "px" | "exat" | "pxat", _) if is_new => {
                let at = ExpiryFormat::of(&option).take(args, now, 1)?;
                options.expiry = Some((option, Some(at)));
            }
            _ => return Err(SYNTAX.into()),
        }
    }
    Ok(options)
}

pub(super) fn get(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let entry = tx.entry(args.take()?);
    show(tx, &entry)
}

pub(super) fn get_many(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    Ok(RespReply::array(args.rest().iter().map(|key| {
        let entry = tx.entry(key);
        read(tx, &entry).ok().flatten()
    })))
}

pub(super) fn get_and_expire(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let key = args.take()?;
    let options = options(args, tx.now)?;
    let entry = tx.entry(key);
    let value = show(tx, &entry)?;
    if let Some((_, at)) = options.expiry.filter(|it| it.1 != entry.expires_at()) {
        set_expiry(tx, entry, at);
    }
    Ok(value)
}

pub(super) fn get_and_delete(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let entry = tx.entry(args.take()?);
    let value = show(tx, &entry)?;
    tx.delete(entry);
    Ok(value)
}

/// `SET`, `SETNX` and `GETSET`.
pub(super) fn set(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, value) = (args.take()?, args.take()?);
    let options = match args.name {
        "setnx" => SetStringOptions { must_exist: Some(false), ..SetStringOptions::default() },
        "getset" => SetStringOptions { gets: true, ..SetStringOptions::default() },
        _ => options(args, tx.now)?,
    };
    let entry = tx.entry(key);
    let old = if options.gets { read(tx, &entry)? } else { None };
    let is_set = options.must_exist.is_none_or(|it| it == entry.record.is_some());
    if is_set {
        let expires_at = options.expiry.and_then(|(_, at)| at.or(entry.expires_at()));
        write(tx, entry, value, expires_at);
    }
    Ok(match args.name {
        "setnx" => is_set.into(),
        _ if is_set && !options.gets => RespReply::ok(),
        _ => old.into(),
    })
}

pub(super) fn set_expiring(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let key = args.take()?;
    let (at, value) = (ExpiryFormat::of(args.name).take(args, tx.now, 1)?, args.take()?);
    let entry = tx.entry(key);
    write(tx, entry, value, Some(at));
    Ok(RespReply::ok())
}

pub(super) fn set_many(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (pairs, keeps) = (args.pairs()?, args.name == "msetnx");
    if keeps && pairs.iter().any(|[key, _]| tx.entry(key).record.is_some()) {
        return Ok(false.into());
    }
    for [key, value] in pairs {
        let entry = tx.entry(key);
        write(tx, entry, value, None);
    }
    Ok(if keeps { true.into() } else { RespReply::ok() })
}

pub(super) fn length(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    Ok(OpenString::open(tx, args.take()?)?.bytes().into())
}

pub(super) fn get_range(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, start, stop) = (args.take()?, args.integer()?, args.integer()?);
    let string = OpenString::open(tx, key)?;
    let range =
        if is_reversed(start, stop) { 0..0 } else { substring(string.bytes(), start, stop) };
    tx.reserve(range.len());
    Ok(tx.read_range(&string.it, range).into())
}

/// Whether two indexes from the end are in the wrong order, even if both are before the beginning.
pub(super) fn is_reversed(start: i64, stop: i64) -> bool {
    stop < start && start < 0
}

/// A range of this many bytes or bits. Unlike in a list, an end before the beginning means the first one.
pub(super) fn substring(count: usize, start: i64, stop: i64) -> Range<usize> {
    let count = count as u64;
    let (start, count) = span(start, stop.max(-count.cast_signed()), count);
    size(start)..size(start + count)
}

/// `SETRANGE` and `APPEND`.
pub(super) fn set_range(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let key = args.take()?;
    let offset = (args.name == "setrange").then(|| args.integer()).transpose()?;
    let offset = offset.map(usize::try_from).transpose().or(Err("ERR offset is out of range"))?;
    let (piece, mut string) = (args.take()?, OpenString::open(tx, key)?);
    if offset.is_some() && piece.is_empty() {
        return Ok(string.bytes().into());
    }
    let start = offset.unwrap_or(string.bytes());
    let length = string.bytes().max(start + piece.len());
    check_length(length)?;
    tx.write_range(&mut string.it, start, piece);
    string.save(tx);
    Ok(length.into())
}

/// `INCR`, `DECR`, `INCRBY` and `DECRBY`.
pub(super) fn increment(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let key = args.take()?;
    let by = if args.left() > 0 { args.integer()? } else { 1 };
    let by = if args.name.starts_with("decr") { by.checked_neg() } else { Some(by) };
    let (by, entry) = (by.ok_or("ERR decrement would overflow")?, tx.entry(key));
    let sum = add_integer(read(tx, &entry)?, by, NOT_INTEGER)?;
    update(tx, entry, sum.to_string().as_bytes());
    Ok(sum.into())
}

pub(super) fn increment_float(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let entry = tx.entry(args.take()?);
    let sum = add_float(read(tx, &entry)?, args.take()?, NOT_FLOAT)?;
    update(tx, entry, sum.as_bytes());
    Ok(RespReply::bulk(sum))
}

pub(super) fn add_integer(
    old: Option<Vec<u8>>,
    by: i64,
    error: &'static str,
) -> Result<i64, RedisCommandError> {
    let old = old.map_or(Some(0), |it| parse_integer(&it)).ok_or(error)?;
    Ok(old.checked_add(by).ok_or("ERR increment or decrement would overflow")?)
}

/// Adds in decimal where that is possible. Redis has wider floats, so its users expect 0.1 and 0.2 to make 0.3.
pub(super) fn add_float(
    old: Option<Vec<u8>>,
    by: &[u8],
    error: &'static str,
) -> Result<String, RedisCommandError> {
    let old = old.unwrap_or_else(|| b"0".to_vec());
    let rounded = parse_double(&old).ok_or(error)? + parse_double(by).ok_or(NOT_FLOAT)?;
    if !rounded.is_finite() {
        return Err("ERR increment would produce NaN or Infinity".into());
    }
    let fixed = |text: &[u8]| {
        let has_exponent = text.iter().any(|it| it.eq_ignore_ascii_case(&b'e'));
        let plain =
            if has_exponent { parse_double(text)?.to_string().into() } else { text.to_vec() };
        let plain = str::from_utf8(&plain).ok()?;
        let (whole, fraction) = plain.split_once('.').unwrap_or((plain, ""));
        format!("{whole}{fraction:0<DECIMALS$.DECIMALS$}").parse::<i128>().ok()
    };
    let Some(sum) = fixed(&old).zip(fixed(by)).and_then(|(old, by)| old.checked_add(by)) else {
        return Ok(rounded.to_string());
    };
    let mut text = format!("{}{:018}", if sum < 0 { "-" } else { "" }, sum.unsigned_abs());
    text.insert(text.len() - DECIMALS, '.');
    Ok(trim_zeros(&text).to_owned())
}

pub(super) fn lcs(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let keys = args.take_many(2)?;
    let ([mut is_length, mut is_indexes, mut with_lengths], mut least) = ([false; 3], 0);
    while let Some(option) = args.option() {
        match &*option {
            "len" => is_length = true,
            "idx" => is_indexes = true,
            "withmatchlen" => with_lengths = true,
            "minmatchlen" => least = args.integer()?.try_into().unwrap_or(0),
            _ => return Err(SYNTAX.into()),
        }
    }
    if is_length && is_indexes {
        return Err("ERR If you want both the length and indexes, please just use IDX.".into());
    }
    let mut load = |key| {
        let entry = tx.entry(key);
        read(tx, &entry)
            .map(Option::unwrap_or_default)
            .or(Err("ERR The specified keys must contain string values"))
    };
    let (one, other) = (load(keys[0])?, load(keys[1])?);
    tx.spend((one.len() as u64 + 1) * (other.len() as u64 + 1));
    tx.reserve(size_of::<u16>() * (one.len() + 1) * (other.len() + 1));
    let pairs = common(&one, &other);

    if !is_indexes {
        let bytes: Vec<u8> = pairs.iter().rev().map(|it| one[it.0]).collect();
        return Ok(if is_length { bytes.len().into() } else { bytes.into() });
    }
    let runs = pairs.chunk_by(|later, earlier| *later == (earlier.0 + 1, earlier.1 + 1));
    let found = runs.filter(|it| it.len() >= least).map(|run| {
        let (start, end) = (run[run.len() - 1], run[0]);
        let ranges = [RespReply::array([start.0, end.0]), RespReply::array([start.1, end.1])];
        RespReply::array(ranges.into_iter().chain(with_lengths.then(|| run.len().into())))
    });
    Ok(RespReply::fields([("matches", RespReply::array(found)), ("len", pairs.len().into())]))
}

/// The indexes of the common bytes in both strings, the last ones first.
fn common(one: &[u8], other: &[u8]) -> Vec<(usize, usize)> {
    // The steps of a unit bound the product of the lengths, so the shorter one fits into 16 bits.
    let mut lengths = vec![0_u16; (one.len() + 1) * (other.len() + 1)];
    let at = |row: usize, column: usize| row * (other.len() + 1) + column;
    for (row, byte) in one.iter().enumerate() {
        for (column, against) in other.iter().enumerate() {
            let skipping = lengths[at(row, column + 1)].max(lengths[at(row + 1, column)]);
            lengths[at(row + 1, column + 1)] =
                if byte == against { lengths[at(row, column)] + 1 } else { skipping };
        }
    }
    let (mut row, mut column, mut pairs) = (one.len(), other.len(), Vec::new());
    while row > 0 && column > 0 {
        if one[row - 1] == other[column - 1] {
            (row, column) = (row - 1, column - 1);
            pairs.push((row, column));
        } else if lengths[at(row - 1, column)] > lengths[at(row, column - 1)] {
            row -= 1;
        } else {
            column -= 1;
        }
    }
    pairs
}
