//! Commands as values: their flags, keys, arguments and errors.

use std::borrow::Cow;

use entity::transaction::ScanOrder;
use resp::RespReply;
use resp::number::{parse_double, parse_integer};

use crate::stores::partition::tx::Tx;
use crate::stores::types::DATABASES;

/// It changes keys or is seen by others: read-only keys and scripts may not call it.
pub const WRITES: u8 = 1;
/// It needs room: a full store refuses it.
pub const GROWS: u8 = 2 | WRITES;
/// It may change something, so it is not sent as a query.
pub const MAY_WRITE: u8 = 4;
/// It may block.
pub const BLOCKS: u8 = 8;
/// Scripts may not call it.
pub const NO_SCRIPT: u8 = 16;
/// It concerns every partition.
pub const ALL_PARTITIONS: u8 = 32;
/// It concerns channels, which the hub of a store has.
pub const CHANNELS: u8 = 64;

/// The error for a write with a read-only access key.
pub const NO_PERMISSION: &str = "NOPERM this access key can only read";

/// The error for a write to a full store or disk.
pub const OUT_OF_MEMORY: &str = "OOM command not allowed when used memory > 'maxmemory'.";

/// Most bytes of a client's word in an error.
const SHOWN_BYTES_MAX: usize = 128;

pub(super) type RedisCommandHandler = fn(&mut Tx<'_>, &mut Args<'_>) -> RespResult;

#[derive(Debug)]
pub struct RedisCommandSpec {
    /// In small letters.
    pub name: &'static str,
    /// How many words its calls have; if negative, how many at least.
    pub arity: i8,
    pub(super) flags: u8,
    /// The positions of its keys.
    pub keys: KeyPositions,
    /// None: the connection answers it.
    pub(super) run: Option<RedisCommandHandler>,
}

/// Positions of the keys among the words of a call.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum KeyPositions {
    /// First, last and step. A negative last one counts from the end; a first one of 0 means none.
    Range(u8, i8, u8),
    /// The word at this index is their count, and they follow it.
    Counted(u8),
    /// The first word, and as many as the second one says.
    StoredCounted,
    /// The first half of those behind `STREAMS`.
    Streams,
    /// The first word, and the one behind `STORE`.
    Sort,
    /// The first word, and the one behind the last `STORE` or `STOREDIST`.
    Radius,
}

impl RedisCommandSpec {
    /// Whether it has a flag.
    pub fn has(&self, flag: u8) -> bool {
        self.flags & flag == flag
    }

    /// Whether it is sent as a command, and not as a query.
    pub fn may_write(&self) -> bool {
        self.has(WRITES) || self.has(MAY_WRITE)
    }

    /// Whether a partition runs it, and not the connection.
    pub fn is_stored(&self) -> bool {
        self.run.is_some()
    }

    /// The keys of a call.
    pub fn keys_of<'a>(&self, words: &[&'a [u8]]) -> Vec<&'a [u8]> {
        let counted = |at: usize| {
            let count = words.get(at).and_then(|it| usize::try_from(parse_integer(it)?).ok());
            words.iter().skip(at + 1).take(count.unwrap_or(0)).copied()
        };
        let behind = |option: &[u8], from: usize| {
            let at = words.iter().skip(from).position(|it| it.eq_ignore_ascii_case(option));
            at.map_or(&[][..], |at| &words[from + at + 1..])
        };
        match self.keys {
            KeyPositions::Range(0, ..) => Vec::new(),
            KeyPositions::Range(first, last, step) => {
                let end = usize::try_from(last)
                    .unwrap_or_else(|_| words.len() - usize::from(last.unsigned_abs()));
                words
                    .iter()
                    .take(end + 1)
                    .skip(first.into())
                    .step_by(step.into())
                    .copied()
                    .collect()
            }
            KeyPositions::Counted(at) => counted(at.into()).collect(),
            KeyPositions::StoredCounted => counted(2).chain([words[1]]).collect(),
            KeyPositions::Streams => {
                let streams = behind(b"streams", if self.has(WRITES) { 4 } else { 1 });
                streams[..streams.len() / 2].to_vec()
            }
            KeyPositions::Radius => {
                let stores =
                    |word: &[u8]| matches!(&*word.to_ascii_lowercase(), b"store" | b"storedist");
                let target = words.windows(2).skip(5).rfind(|it| stores(it[0]));
                [words[1]].into_iter().chain(target.map(|it| it[1])).collect()
            }
            KeyPositions::Sort => sort_keys(words),
        }
    }
}

/// The source of `SORT`, and its target. The last `STORE` counts.
fn sort_keys<'a>(words: &[&'a [u8]]) -> Vec<&'a [u8]> {
    let (mut options, mut target) = (words[2..].iter(), None);
    while let Some(option) = options.next() {
        match &*option.to_ascii_lowercase() {
            b"store" => target = options.next(),
            b"by" | b"get" => _ = options.next(),
            _ => {}
        }
    }
    words[1..2].iter().chain(target).copied().collect()
}

/// The error for a call with too few or too many words.
pub fn arity_error(name: &str) -> String {
    format!("ERR wrong number of arguments for '{name}' command")
}

/// A client's word for an error.
pub fn shown(word: &[u8]) -> String {
    String::from_utf8_lossy(&word[..word.len().min(SHOWN_BYTES_MAX)]).into_owned()
}

impl Tx<'_> {
    pub(super) fn check_writable(&self) -> Result<(), RedisCommandError> {
        self.session.write_error.map_or(Ok(()), |it| Err(it.into()))
    }
}

pub(crate) const SYNTAX: &str = "ERR syntax error";
pub(crate) const NOT_INTEGER: &str = "ERR value is not an integer or out of range";
pub(crate) const NOT_FLOAT: &str = "ERR value is not a valid float";
pub(crate) const NO_KEY: &str = "ERR no such key";

/// Longer than every option, in bytes.
const OPTION_BYTES_MAX: usize = 32;

/// The subcommands that are served, for errors.
const SUBCOMMANDS: [(&str, &str); 12] = [
    (
        "CLIENT",
        "CACHING, GETNAME, GETREDIR, ID, INFO, LIST, REPLY, SETINFO, SETNAME, TRACKING, TRACKINGINFO",
    ),
    (
        "CLUSTER",
        "COUNTKEYSINSLOT, GETKEYSINSLOT, INFO, KEYSLOT, MYID, MYSHARDID, NODES, SHARDS, SLOTS",
    ),
    ("COMMAND", "COUNT, GETKEYS, INFO, LIST"),
    ("CONFIG", "GET, RESETSTAT, SET"),
    ("FUNCTION", "DELETE, DUMP, FLUSH, KILL, LIST, LOAD, RESTORE, STATS"),
    ("MEMORY", "USAGE"),
    ("OBJECT", "ENCODING, FREQ, IDLETIME, REFCOUNT"),
    ("PUBSUB", "CHANNELS, NUMPAT, NUMSUB, SHARDCHANNELS, SHARDNUMSUB"),
    ("SCRIPT", "EXISTS, FLUSH, KILL, LOAD"),
    ("SLOWLOG", "GET, LEN, RESET"),
    ("XGROUP", "CREATE, CREATECONSUMER, DELCONSUMER, DESTROY, SETID"),
    ("XINFO", "CONSUMERS, GROUPS, STREAM"),
];

/// The error of a command: its code and its message.
#[derive(Debug)]
pub(crate) struct RedisCommandError(pub(crate) Cow<'static, str>);

/// The result of a command.
pub(crate) type RespResult = Result<RespReply, RedisCommandError>;

/// The words of a call, which are taken one after the other.
pub(crate) struct Args<'a> {
    /// The command, in small letters.
    pub(crate) name: &'static str,
    words: &'a [&'a [u8]],
    /// Index of the next word.
    pub(crate) at: usize,
}

impl From<&'static str> for RedisCommandError {
    fn from(text: &'static str) -> Self {
        Self(text.into())
    }
}

impl From<String> for RedisCommandError {
    fn from(text: String) -> Self {
        Self(text.into())
    }
}

impl<'a> Args<'a> {
    pub(crate) fn new(name: &'static str, words: &'a [&'a [u8]]) -> Self {
        Self { name, words, at: 1 }
    }

    /// How many are left.
    pub(crate) fn left(&self) -> usize {
        self.words.len() - self.at
    }

    pub(crate) fn take(&mut self) -> Result<&'a [u8], RedisCommandError> {
        Ok(self.take_many(1)?[0])
    }

    pub(crate) fn take_many(&mut self, count: usize) -> Result<&'a [&'a [u8]], RedisCommandError> {
        let words = self.words[self.at..].get(..count).ok_or(SYNTAX)?;
        self.at += count;
        Ok(words)
    }

    pub(crate) fn rest(&mut self) -> &'a [&'a [u8]] {
        &self.words[std::mem::replace(&mut self.at, self.words.len())..]
    }

    /// All that are left, without taking them.
    pub(crate) fn peek(&self) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        self.words[self.at..].iter().copied()
    }

    /// All that are left, which have to be one pair or more.
    pub(crate) fn pairs(&mut self) -> Result<&'a [[&'a [u8]; 2]], RedisCommandError> {
        match self.rest().as_chunks() {
            (pairs @ [_, ..], []) => Ok(pairs),
            _ => Err(self.arity_error()),
        }
    }

    /// The next word in small letters, if there is one.
    pub(crate) fn option(&mut self) -> Option<String> {
        let word = self.take().ok()?;
        Some(
            String::from_utf8_lossy(&word[..word.len().min(OPTION_BYTES_MAX)]).to_ascii_lowercase(),
        )
    }

    /// Takes the next word if it is this option.
    pub(crate) fn flag(&mut self, option: &str) -> bool {
        let is_next =
            self.words.get(self.at).is_some_and(|it| it.eq_ignore_ascii_case(option.as_bytes()));
        self.at += usize::from(is_next);
        is_next
    }

    /// Takes one of two options: the first means [`ScanOrder::Up`].
    pub(crate) fn end_of(&mut self, up: &str, down: &str) -> Result<ScanOrder, RedisCommandError> {
        if self.flag(up) {
            return Ok(ScanOrder::Up);
        }
        Ok(self.flag(down).then_some(ScanOrder::Down).ok_or(SYNTAX)?)
    }

    pub(crate) fn integer(&mut self) -> Result<i64, RedisCommandError> {
        self.integer_or(NOT_INTEGER)
    }

    pub(crate) fn integer_or(&mut self, error: &'static str) -> Result<i64, RedisCommandError> {
        Ok(parse_integer(self.take()?).ok_or(error)?)
    }

    /// An integer that is `least` or more.
    pub(crate) fn at_least(
        &mut self,
        least: usize,
        error: &'static str,
    ) -> Result<usize, RedisCommandError> {
        let number = usize::try_from(self.integer_or(error)?).ok();
        Ok(number.filter(|it| *it >= least).ok_or(error)?)
    }

    /// The count of a pop, if there is one.
    pub(crate) fn pop_count(&mut self) -> Result<Option<usize>, RedisCommandError> {
        let count = (self.left() > 0)
            .then(|| self.at_least(0, "ERR value is out of range, must be positive"));
        count.transpose()
    }

    /// The count of a random choice, if there is one.
    pub(crate) fn random_count(&mut self) -> Result<Option<i64>, RedisCommandError> {
        match (self.left() > 0).then(|| self.integer()).transpose()? {
            Some(count) if count < -i64::MAX / 2 => Err("ERR value is out of range".into()),
            count => Ok(count),
        }
    }

    /// Arguments of `LMPOP` and `ZMPOP`: the keys, one of two ends, and the count.
    pub(crate) fn multi_pop(
        &mut self,
        up: &str,
        down: &str,
    ) -> Result<(&'a [&'a [u8]], ScanOrder, usize), RedisCommandError> {
        let count = self.at_least(1, "ERR numkeys should be greater than 0")?;
        let (keys, end) = (self.take_many(count)?, self.end_of(up, down)?);
        let count = if self.flag("count") {
            self.at_least(1, "ERR count should be greater than 0")?
        } else {
            1
        };
        self.end().map(|()| (keys, end, count))
    }

    pub(crate) fn double(&mut self) -> Result<f64, RedisCommandError> {
        Ok(parse_double(self.take()?).ok_or(NOT_FLOAT)?)
    }

    /// A timeout in seconds, as milliseconds.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it saturates")]
    pub(crate) fn timeout_ms(&mut self) -> Result<u64, RedisCommandError> {
        match parse_double(self.take()?).filter(|it| *it < 1e15) {
            Some(seconds) if seconds < 0.0 => Err("ERR timeout is negative".into()),
            Some(seconds) => Ok((seconds * 1_000.0).ceil() as u64),
            None => Err("ERR timeout is not a float or out of range".into()),
        }
    }

    /// The number of a database, in a store of this many partitions.
    pub(crate) fn database(&mut self, partitions: u8) -> Result<u8, RedisCommandError> {
        Ok(database(self.take()?, partitions)?)
    }

    /// Refuses further words.
    pub(crate) fn end(&self) -> Result<(), RedisCommandError> {
        if self.left() == 0 { Ok(()) } else { Err(SYNTAX.into()) }
    }

    pub(crate) fn arity_error(&self) -> RedisCommandError {
        arity_error(self.name).into()
    }

    /// The error for a subcommand that is unknown or has the wrong number of arguments.
    pub(crate) fn subcommand_error(&self) -> RedisCommandError {
        subcommand_error(self.words).into()
    }
}

/// The number of a database, in a store of this many partitions.
pub fn database(word: &[u8], partitions: u8) -> Result<u8, &'static str> {
    let number = u8::try_from(parse_integer(word).ok_or(NOT_INTEGER)?).ok();
    match number.filter(|it| *it < DATABASES).ok_or("ERR DB index is out of range")? {
        1.. if partitions > 1 => Err("ERR SELECT is not allowed in cluster mode"),
        number => Ok(number),
    }
}

/// The error for a call whose subcommand is unknown or has the wrong number of arguments.
pub fn subcommand_error(words: &[&[u8]]) -> String {
    let name = shown(words[0]).to_uppercase();
    let subcommand = shown(words.get(1).copied().unwrap_or_default());
    let served = SUBCOMMANDS.iter().find(|it| it.0 == name).map_or("none", |it| it.1);
    let is = |it: &str| subcommand.eq_ignore_ascii_case(it);
    if is("help") && words.len() > 2 || served.split(", ").any(is) {
        return arity_error(&format!("{name}|{subcommand}").to_lowercase());
    }
    format!("ERR unknown subcommand '{subcommand}'. {name} has {served}.")
}

/// The first index and the count of a range of this many elements. Negative indexes count from the end.
pub(crate) fn span(start: i64, stop: i64, count: u64) -> (u64, u64) {
    let index = |it: i64| i128::from(it) + if it < 0 { i128::from(count) } else { 0 };
    let within = |it: i128| u64::try_from(it.clamp(0, count.into())).expect("clamped to a count");
    let (start, end) = (within(index(start)), within(index(stop) + 1));
    (start, end.saturating_sub(start))
}

/// A count as a size in memory.
pub(crate) fn size(count: u64) -> usize {
    count.try_into().unwrap_or(usize::MAX)
}
