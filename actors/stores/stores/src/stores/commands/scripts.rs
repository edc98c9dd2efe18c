//! Commands for Lua scripts. Their sources are rows, so `EVALSHA` works after a change of the leader.

use std::rc::Rc;

use lua::{Host, Program, Run, SourceKind, Stop};
use resp::{Protocol, Reply};

use crate::stores::blob::Blob;
use crate::stores::commands::dispatch::{
    Answer, Args, Command, Error, NO_PERMISSION, OUT_OF_MEMORY, WRITES,
};
use crate::stores::commands::keys::flush_mode;
use crate::stores::commands::table::find;
use crate::stores::partition::rows::{Chunks, Collection, Raw, Type};
use crate::stores::partition::tx::{CallSession, Interrupt, ROW_BYTES, Tx};

/// Most scripts of a partition. A random one makes room for a new one, and its users get `NOSCRIPT`.
const SCRIPTS_MAX: u64 = 10_000;

/// Most bytes of their sources. Scripts are never evicted for keys, so they get a share of a budget at most.
const SCRIPT_BYTES_MAX: u64 = 64 << 20;
const BUDGET_SHARE: u64 = 4;

const READ_ONLY: &str = "ERR Write commands are not allowed from read-only scripts.";

/// The reply to `SCRIPT KILL` and `FUNCTION KILL`, which run after the script has ended. It begins as that of Redis.
pub(super) const NOT_BUSY: &str = "NOTBUSY No scripts in execution right now. Scripts cannot be killed: one that exceeds its limit of steps is stopped and undone.";

impl Host for Tx<'_> {
    fn call(&mut self, words: &[&[u8]], protocol: Protocol) -> Reply {
        self.session.protocol = protocol;
        self.spend_bytes(words.iter().map(|it| it.len()).sum());
        Tx::call(self, words)
    }

    fn permits(&self, words: &[&[u8]]) -> Result<bool, &'static str> {
        find(words[0]).ok_or("ERR Invalid command passed to redis.acl_check_cmd()")?;
        let command =
            Command::of(words).or(Err("ERR Wrong number of args for redis.acl_check_cmd()"))?;
        Ok(!command.has(WRITES) || self.session.write_error != Some(NO_PERMISSION))
    }

    fn yield_point(&self) {
        self.view().yield_point();
    }

    fn memory_bytes_max(&self) -> usize {
        self.limits.script
    }
}

fn scripts(tx: &Tx<'_>) -> Collection {
    tx.head.scripts.as_deref().copied().unwrap_or(Collection::new(0, Type::Hash))
}

/// The program of a stored source, whose chunks are read only if it has to be compiled. That bypasses the counts of the
/// turn, so its outcome does not depend on what its thread has run before.
pub(super) fn program(
    tx: &Tx<'_>,
    kind: SourceKind,
    sha1: &str,
    source: &Blob,
) -> Result<Rc<Program>, String> {
    Program::cached(kind, sha1, || {
        let mut bytes = Vec::new();
        let chunk = |id: u64| tx.view().get::<Chunks>(&Raw::of(id)).map(|it| it.0);
        source.assemble(&mut bytes, chunk).expect("a row holds its chunks");
        bytes
    })
}

/// Compiles a script, and stores it unless it is there or the client only reads.
fn load(tx: &mut Tx<'_>, source: &[u8]) -> Result<Rc<Program>, Error> {
    tx.spend_bytes(source.len());
    let (sha1, mut scripts) = (lua::sha1_hex(source), scripts(tx));
    let script = Program::cached(SourceKind::Script, &sha1, || source.to_vec())?;
    if tx.check_writable().is_err() || tx.member(&scripts, sha1.as_bytes()).is_some() {
        return Ok(script);
    }
    let bytes_max = SCRIPT_BYTES_MAX.min(tx.budget_bytes() / BUDGET_SHARE);
    let bytes = (ROW_BYTES + source.len()) as u64;
    let room = bytes_max.checked_sub(bytes).ok_or(OUT_OF_MEMORY)?;
    if scripts.id == 0 {
        (scripts, tx.head.script_bytes) = (tx.create(Type::Hash), 0);
    }
    while scripts.count == SCRIPTS_MAX || tx.head.script_bytes > room {
        let evicted = tx.random_members(&scripts, 1).remove(0);
        tx.remove_member(&mut scripts, &evicted.name);
        tx.head.script_bytes -= (ROW_BYTES + evicted.element.value.bytes()) as u64;
    }
    tx.head.script_bytes += bytes;
    tx.put_member(&mut scripts, sha1.as_bytes(), source);
    tx.head.scripts = Some(Box::new(scripts));
    Ok(script)
}

/// Takes so many keys, and the arguments of a script or function.
pub(super) fn inputs<'a>(count: i64, args: &mut Args<'a>) -> Result<[&'a [&'a [u8]]; 2], Error> {
    let count = count.try_into().or(Err("ERR Number of keys can't be negative"))?;
    let keys =
        args.take_many(count).or(Err("ERR Number of keys can't be greater than number of args"))?;
    Ok([keys, args.rest()])
}

/// `EVAL` and `EVALSHA`, also read-only.
pub(super) fn eval(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (word, inputs) = (args.take()?, inputs(args.integer()?, args)?);
    let script = if args.name.starts_with("evalsha") {
        let sha1 = String::from_utf8_lossy(word).to_ascii_lowercase();
        let script = tx.member(&scripts(tx), sha1.as_bytes());
        let script = script.ok_or("NOSCRIPT No matching script. Please use EVAL.")?;
        program(tx, SourceKind::Script, &sha1, &script.value)?
    } else {
        load(tx, word)?
    };
    run(tx, args.name, (&script, None), inputs, script.flags.as_deref())
}

/// Runs a script or a function. `flags` are those that it declares, if it does.
pub(super) fn run(
    tx: &mut Tx<'_>,
    command: &str,
    (program, function): (&Program, Option<&str>),
    [keys, arguments]: [&[&[u8]]; 2],
    flags: Option<&[String]>,
) -> Answer {
    let has = |flag: &str| flags.is_some_and(|all| all.iter().any(|it| it == flag));
    let (is_read_only, writes) = (command.ends_with("_ro"), flags.is_some() && !has("no-writes"));
    if writes && is_read_only {
        return Err("ERR Can not execute a script with write flag using *_ro command.".into());
    }
    if has("no-cluster") && tx.id.count > 1 {
        return Err("ERR Can not run script on cluster, 'no-cluster' flag is set.".into());
    }
    if writes && tx.is_full && !has("allow-oom") {
        return Err(OUT_OF_MEMORY.into());
    }

    let outer = tx.session;
    let write_error = outer.write_error.or((is_read_only || has("no-writes")).then_some(READ_ONLY));
    tx.session = CallSession { write_error, is_script: true, is_retry: false, ..outer };
    let run = Run { program, function, keys, arguments, seed: tx.random() };
    // Its calls spend from the same steps meanwhile, so it may take twice the time before that is noticed.
    let (given, mut left) = (tx.steps, tx.steps);
    let result = lua::run(run, &mut left, tx);
    tx.spend(given - left);
    (tx.session, tx.blocked) = (outer, None);
    match result {
        Ok(reply) => Ok(reply),
        Err(Stop::Steps) => Interrupt::TooSlow.raise(),
        Err(Stop::Memory) => Interrupt::ScriptMemory.raise(),
    }
}

/// `SCRIPT`
pub(super) fn manage(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    match (args.option().as_deref(), args.left()) {
        (Some("load"), 1) => {
            let sha1 = load(tx, args.take()?)?.name.clone();
            if tx.member(&scripts(tx), sha1.as_bytes()).is_none() {
                tx.check_writable()?;
            }
            Ok(Reply::bulk(sha1))
        }
        (Some("exists"), 1..) => {
            let scripts = scripts(tx);
            Ok(Reply::array(
                args.rest()
                    .iter()
                    .map(|it| tx.member(&scripts, &it.to_ascii_lowercase()).is_some()),
            ))
        }
        (Some("flush"), _) => {
            flush_mode(args).or(Err("ERR SCRIPT FLUSH only support SYNC|ASYNC option"))?;
            tx.check_writable()?;
            tx.change().scripts.take().inspect(|it| tx.drop_collection(it));
            Ok(Reply::ok())
        }
        (Some("kill"), 0) => Err(NOT_BUSY.into()),
        _ => Err(args.subcommand_error()),
    }
}
