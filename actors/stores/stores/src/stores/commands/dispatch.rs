//! Commands as values, and the one way by which a call of a client or of a script runs.

use resp::Reply;
use resp::number::parse_integer;

use super::args::{Answer, Args, Error};
pub use super::args::{database, subcommand_error};
use super::table::find;
use crate::stores::partition::tx::Tx;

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

/// Steps of a call, and of each of its words.
const CALL_STEPS: (u64, u64) = (200, 10);

/// Most bytes of a client's word in an error.
const SHOWN_BYTES_MAX: usize = 128;

pub(super) type Handler = fn(&mut Tx<'_>, &mut Args<'_>) -> Answer;

/// A command.
#[derive(Debug)]
pub struct Command {
    /// In small letters.
    pub name: &'static str,
    /// How many words its calls have; if negative, how many at least.
    pub arity: i8,
    pub(super) flags: u8,
    /// Which words are keys.
    pub keys: Keys,
    /// None: the connection answers it.
    pub(super) run: Option<Handler>,
}

/// Positions of the keys among the words of a call.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Keys {
    /// First, last and step. A negative last one counts from the end; a first one of 0 means none.
    Range(u8, i8, u8),
    /// As many as the word at this index says, behind it.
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

impl Command {
    /// Finds the command of a call, and checks the number of its words.
    ///
    /// # Errors
    ///
    /// The error for the client.
    pub fn of(words: &[&[u8]]) -> Result<&'static Self, String> {
        let Some(command) = find(words[0]) else {
            let arguments = words[1..].iter().take(3).map(|it| ["'", &shown(it), "' "].concat());
            let (name, arguments) = (shown(words[0]), arguments.collect::<String>());
            return Err(format!(
                "ERR unknown command '{name}', with args beginning with: {arguments}"
            ));
        };
        let count = usize::from(command.arity.unsigned_abs());
        let fits = words.len() == count || command.arity < 0 && words.len() > count;
        fits.then_some(command).ok_or_else(|| arity_error(command.name))
    }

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
            Keys::Range(0, ..) => Vec::new(),
            Keys::Range(first, last, step) => {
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
            Keys::Counted(at) => counted(at.into()).collect(),
            Keys::StoredCounted => counted(2).chain([words[1]]).collect(),
            Keys::Streams => {
                let streams = behind(b"streams", if self.has(WRITES) { 4 } else { 1 });
                streams[..streams.len() / 2].to_vec()
            }
            Keys::Radius => {
                let stores =
                    |word: &[u8]| matches!(&*word.to_ascii_lowercase(), b"store" | b"storedist");
                let target = words.windows(2).skip(5).rfind(|it| stores(it[0]));
                [words[1]].into_iter().chain(target.map(|it| it[1])).collect()
            }
            Keys::Sort => sort_keys(words),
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
    /// Runs a call.
    pub fn call(&mut self, words: &[&[u8]]) -> Reply {
        self.spend(CALL_STEPS.0 + CALL_STEPS.1 * words.len() as u64);
        let answer = self.admit(words).and_then(|(command, run)| {
            self.publish_changes("", &[]);
            self.session.is_reading = !command.may_write();
            let answer = run(self, &mut Args::new(command.name, words));
            self.publish_changes(command.name, words);
            answer
        });
        answer.unwrap_or_else(|Error(text)| Reply::Error(text.into_owned()))
    }

    fn admit(&self, words: &[&[u8]]) -> Result<(&'static Command, Handler), Error> {
        let is_script = self.session.is_script;
        let command = match Command::of(words) {
            Err(_) if is_script && find(words[0]).is_none() => {
                Err("ERR Unknown Redis command called from script")?
            }
            Err(_) if is_script => {
                Err("ERR Wrong number of args calling Redis command from script")?
            }
            found => found?,
        };
        let is_partial = command.has(ALL_PARTITIONS) && self.id.count > 1;
        let run = command.run.filter(|_| !is_script || !command.has(NO_SCRIPT) && !is_partial);
        let run = run.ok_or("ERR This Redis command is not allowed from script")?;
        if command.has(WRITES) {
            self.check_writable()?;
        }
        if command.has(GROWS) && self.is_full {
            return Err(OUT_OF_MEMORY.into());
        }
        let is_foreign = |key: &&[u8]| self.id.of_key(key) != self.id;
        if is_script && self.id.count > 1 && command.keys_of(words).iter().any(is_foreign) {
            return Err("ERR Script attempted to access a non local key in a cluster node".into());
        }
        Ok((command, run))
    }

    pub(super) fn check_writable(&self) -> Result<(), Error> {
        self.session.write_error.map_or(Ok(()), |it| Err(it.into()))
    }
}
