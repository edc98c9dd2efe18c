//! Commands for Lua scripts and functions. Their sources are rows, so `EVALSHA` works after a change of the leader.

use std::collections::BTreeSet;
use std::rc::Rc;

use lua::{BudgetExceeded, LibraryFunction, LuaProgram, ScriptHost, ScriptInvocation, SourceKind};
use resp::request::{ARGUMENT_BYTES_MAX, RespCall, split_call};
use resp::{RespReply, RespVersion};

use crate::stores::blob::ChunkedBytes;
use crate::stores::commands::dispatch::{
    Args, OUT_OF_MEMORY, RedisCommandError, RespResult, shown,
};
use crate::stores::commands::keys::flush_mode;
use crate::stores::partition::rows::{Chunks, Collection, CollectionType, RawRowKey};
use crate::stores::partition::tx::{CallSession, ROW_BYTES, TurnInterrupt, Tx};

/// Most scripts of a partition. A random one makes room for a new one, and its users get `NOSCRIPT`.
const SCRIPTS_MAX: u64 = 10_000;

/// Most bytes of their sources. Scripts are never evicted for keys, so they get a share of a budget at most.
const SCRIPT_BYTES_MAX: u64 = 64 << 20;
const BUDGET_SHARE: u64 = 4;

const READ_ONLY: &str = "ERR Write commands are not allowed from read-only scripts.";

/// The reply to `SCRIPT KILL` and `FUNCTION KILL`, which run after the script has ended. It begins as that of Redis.
pub(super) const NOT_BUSY: &str = "NOTBUSY No scripts in execution right now. Scripts cannot be killed: one that exceeds its limit of steps is stopped and undone.";

impl ScriptHost for Tx<'_> {
    fn call(&mut self, words: &[&[u8]], protocol: RespVersion) -> RespReply {
        self.session.protocol = protocol;
        self.spend_bytes(words.iter().map(|it| it.len()).sum());
        Tx::call(self, words)
    }

    fn permits(&self, words: &[&[u8]]) -> Result<bool, &'static str> {
        self.is_permitted(words)
    }

    fn yield_point(&self) {
        self.view().yield_point();
    }

    fn memory_bytes_max(&self) -> usize {
        self.limits.script
    }
}

fn scripts(tx: &Tx<'_>) -> Collection {
    tx.head.scripts.as_deref().copied().unwrap_or(Collection::new(0, CollectionType::Hash))
}

/// The program of a stored source, whose chunks are read only if it has to be compiled. That bypasses the counts of the
/// turn, so its outcome does not depend on what its thread has run before.
pub(super) fn program(
    tx: &Tx<'_>,
    kind: SourceKind,
    sha1: &str,
    source: &ChunkedBytes,
) -> Result<Rc<LuaProgram>, String> {
    LuaProgram::cached(kind, sha1, || {
        let mut bytes = Vec::new();
        let chunk = |id: u64| tx.view().get::<Chunks>(&RawRowKey::of(id)).map(|it| it.0);
        source.assemble(&mut bytes, chunk).expect("a row holds its chunks");
        bytes
    })
}

/// Compiles a script, and stores it unless it is there or the client only reads.
fn load(tx: &mut Tx<'_>, source: &[u8]) -> Result<Rc<LuaProgram>, RedisCommandError> {
    tx.spend_bytes(source.len());
    let (sha1, mut scripts) = (lua::sha1_hex(source), scripts(tx));
    let script = LuaProgram::cached(SourceKind::Script, &sha1, || source.to_vec())?;
    if tx.check_writable().is_err() || tx.member(&scripts, sha1.as_bytes()).is_some() {
        return Ok(script);
    }
    let bytes_max = SCRIPT_BYTES_MAX.min(tx.budget_bytes() / BUDGET_SHARE);
    let bytes = (ROW_BYTES + source.len()) as u64;
    let room = bytes_max.checked_sub(bytes).ok_or(OUT_OF_MEMORY)?;
    if scripts.id == 0 {
        (scripts, tx.head.script_bytes) = (tx.create(CollectionType::Hash), 0);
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

/// Takes this many keys, and the arguments of a script or function.
pub(super) fn inputs<'a>(
    count: i64,
    args: &mut Args<'a>,
) -> Result<[&'a [&'a [u8]]; 2], RedisCommandError> {
    let count = count.try_into().or(Err("ERR Number of keys can't be negative"))?;
    let keys =
        args.take_many(count).or(Err("ERR Number of keys can't be greater than number of args"))?;
    Ok([keys, args.rest()])
}

/// `EVAL` and `EVALSHA`, also read-only.
pub(super) fn eval(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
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
fn run(
    tx: &mut Tx<'_>,
    command: &str,
    (program, function): (&LuaProgram, Option<&str>),
    [keys, arguments]: [&[&[u8]]; 2],
    flags: Option<&[String]>,
) -> RespResult {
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
    let run = ScriptInvocation { program, function, keys, arguments, seed: tx.random() };
    // The script's calls spend from the same steps meanwhile, so it may take twice the time before it is stopped.
    let (given, mut left) = (tx.steps, tx.steps);
    let result = lua::run(run, &mut left, tx);
    tx.spend(given - left);
    (tx.session, tx.blocked) = (outer, None);
    match result {
        Ok(reply) => Ok(reply),
        Err(BudgetExceeded::Steps) => TurnInterrupt::TooSlow.raise(),
        Err(BudgetExceeded::Memory) => TurnInterrupt::ScriptMemory.raise(),
    }
}

/// `SCRIPT`
pub(super) fn manage(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    match (args.option().as_deref(), args.left()) {
        (Some("load"), 1) => {
            let sha1 = load(tx, args.take()?)?.name.clone();
            if tx.member(&scripts(tx), sha1.as_bytes()).is_none() {
                tx.check_writable()?;
            }
            Ok(RespReply::bulk(sha1))
        }
        (Some("exists"), 1..) => {
            let scripts = scripts(tx);
            Ok(RespReply::array(
                args.rest()
                    .iter()
                    .map(|it| tx.member(&scripts, &it.to_ascii_lowercase()).is_some()),
            ))
        }
        (Some("flush"), _) => {
            flush_mode(args).or(Err("ERR SCRIPT FLUSH only support SYNC|ASYNC option"))?;
            tx.check_writable()?;
            tx.change().scripts.take().inspect(|it| tx.drop_collection(it));
            Ok(RespReply::ok())
        }
        (Some("kill"), 0) => Err(NOT_BUSY.into()),
        _ => Err(args.subcommand_error()),
    }
}

// Commands for libraries of Lua functions. One hash has the source of each library, and for each function a list of words:
// its library, its name, its flags, and the SHA-1 of the source.

/// Prefixes of the fields of libraries and of functions.
const LIBRARY: &[u8] = b"library:";
const FUNCTION: &[u8] = b"function:";

/// Prefix of the word with the SHA-1. Older rows lack that word.
const SHA1: &str = "sha1=";

/// Most steps of the body of a library: about half a second, as in Redis.
const LOAD_STEPS_MAX: u64 = 50_000_000;

struct ParsedLibrary<'a> {
    name: String,
    source: &'a [u8],
    sha1: String,
    functions: Vec<LibraryFunction>,
}

/// Treatment of the stored libraries when others are added.
#[derive(Clone, Copy, Eq, PartialEq)]
enum LibraryRestorePolicy {
    /// Keeps all of them.
    Append,
    /// Replaces the libraries of the same names.
    Replace,
    /// Removes all of them.
    Flush,
}

fn functions(tx: &Tx<'_>) -> Collection {
    tx.head.functions.as_deref().copied().unwrap_or(Collection::new(0, CollectionType::Hash))
}

/// Names of functions are the same in any case.
fn function_field(name: &[u8]) -> Vec<u8> {
    [FUNCTION, &name.to_ascii_lowercase()].concat()
}

fn field(tx: &mut Tx<'_>, name: &[u8]) -> Option<Vec<u8>> {
    tx.member(&functions(tx), name).map(|it| tx.load(&it.value))
}

fn parse<'a>(tx: &mut Tx<'_>, source: &'a [u8]) -> Result<ParsedLibrary<'a>, RedisCommandError> {
    let (sha1, mut steps) = (lua::sha1_hex(source), LOAD_STEPS_MAX);
    let program = LuaProgram::cached(SourceKind::Library, &sha1, || source.to_vec())?;
    let functions = lua::load_library(&program, &mut steps, tx);
    tx.spend(LOAD_STEPS_MAX - steps);
    Ok(ParsedLibrary { name: program.name.clone(), source, sha1, functions: functions? })
}

/// The sources of the libraries whose names match a pattern.
fn sources(tx: &mut Tx<'_>, pattern: &[u8]) -> Vec<Vec<u8>> {
    let (mut members, pattern) = (tx.members(&functions(tx)), pattern.to_ascii_lowercase());
    members.retain(|it| {
        it.name
            .strip_prefix(LIBRARY)
            .is_some_and(|it| tx.matches(&pattern, &it.to_ascii_lowercase()))
    });
    members.iter().map(|it| tx.load(&it.element.value)).collect()
}

/// `FCALL`, also read-only.
pub(super) fn call_function(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let function = field(tx, &function_field(args.take()?)).ok_or("ERR Function not found")?;
    let inputs = inputs(args.integer().or(Err("ERR Bad number of keys provided"))?, args)?;
    let words = split_call(&mut &function[..]).expect("stored as a call");
    let library = tx.member(&functions(tx), &[LIBRARY, words[0]].concat());
    let source = library.expect("a function goes with its library").value;
    let texts: Vec<_> =
        words[1..].iter().map(|it| String::from_utf8_lossy(it).into_owned()).collect();
    let sha1 = texts.last().and_then(|it| it.strip_prefix(SHA1));
    let sha1 = sha1.map_or_else(|| lua::sha1_hex(&tx.load(&source)), str::to_owned);
    let library = program(tx, SourceKind::Library, &sha1, &source)?;
    run(tx, args.name, (&library, Some(&texts[0])), inputs, Some(&texts[1..]))
}

/// `FUNCTION`
pub(super) fn manage_functions(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let subcommand = args.option().unwrap_or_default();
    if matches!(&*subcommand, "delete" | "flush" | "load" | "restore") {
        tx.check_writable()?;
    }
    match (&*subcommand, args.left()) {
        ("load" | "restore", 1..) if tx.is_full => Err(OUT_OF_MEMORY.into()),
        ("load", 1..) => load_library(tx, args),
        ("restore", 1 | 2) => restore(tx, args),
        ("dump", 0) => Ok(rdb::payload::of_libraries(&sources(tx, b"*")).into()),
        ("delete", 1) => {
            let name = args.take()?;
            field(tx, &[LIBRARY, name].concat()).ok_or("ERR Library not found")?;
            tx.head.functions = Some(Box::new(without(tx, name)));
            Ok(RespReply::ok())
        }
        ("flush", 0 | 1) => {
            flush_mode(args).or(Err("ERR FUNCTION FLUSH only supports SYNC|ASYNC option"))?;
            flush(tx);
            Ok(RespReply::ok())
        }
        ("list", _) => list(tx, args),
        ("stats", 0) => Ok(statistics(tx)),
        ("kill", 0) => Err(NOT_BUSY.into()),
        ("flush" | "restore", 2..) => Err(format!("ERR unknown subcommand or wrong number of arguments for '{subcommand}'. Try FUNCTION HELP.").into()),
        _ => Err(args.subcommand_error()),
    }
}

fn load_library(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (source, options) = args.rest().split_last().expect("the caller has counted");
    if let Some(option) = options.iter().find(|it| !it.eq_ignore_ascii_case(b"replace")) {
        return Err(format!("ERR Unknown option given: {}", shown(option)).into());
    }
    let library = parse(tx, source)?;
    let reply = RespReply::bulk(&library.name);
    add(
        tx,
        &[library],
        if options.is_empty() {
            LibraryRestorePolicy::Append
        } else {
            LibraryRestorePolicy::Replace
        },
    )?;
    Ok(reply)
}

fn restore(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let payload = args.take()?;
    let policy = match args.option().as_deref() {
        None | Some("append") => LibraryRestorePolicy::Append,
        Some("replace") => LibraryRestorePolicy::Replace,
        Some("flush") => LibraryRestorePolicy::Flush,
        Some(_) => {
            Err("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")?
        }
    };
    let sources = match rdb::payload::libraries(payload, ARGUMENT_BYTES_MAX) {
        Err(rdb::RdbError::Checksum | rdb::RdbError::Version(_)) => {
            Err("ERR DUMP payload version or checksum are wrong")?
        }
        sources => sources.map_err(|error| format!("ERR {error}"))?,
    };
    let libraries: Vec<_> = sources.iter().map(|it| parse(tx, it)).collect::<Result<_, _>>()?;
    // Here Redis puts no quotes around a name.
    add(tx, &libraries, policy).map_err(|RedisCommandError(text)| text.replace('\'', ""))?;
    Ok(RespReply::ok())
}

/// Stores all libraries, or none if a name is taken.
fn add(
    tx: &mut Tx<'_>,
    libraries: &[ParsedLibrary<'_>],
    policy: LibraryRestorePolicy,
) -> Result<(), RedisCommandError> {
    let mut fields = BTreeSet::new();
    for ParsedLibrary { name, .. } in libraries {
        let key = [LIBRARY, name.as_bytes()].concat();
        if policy == LibraryRestorePolicy::Append && field(tx, &key).is_some()
            || !fields.insert(key)
        {
            return Err(format!("ERR Library '{name}' already exists").into());
        }
    }
    let stays =
        |function: Vec<u8>| !libraries.iter().any(|it| is_of(&function, it.name.as_bytes()));
    for LibraryFunction { name, .. } in libraries.iter().flat_map(|it| &it.functions) {
        let key = function_field(name.as_bytes());
        if policy != LibraryRestorePolicy::Flush && field(tx, &key).is_some_and(stays)
            || !fields.insert(key)
        {
            return Err(format!("ERR Function {name} already exists").into());
        }
    }

    if policy == LibraryRestorePolicy::Flush {
        flush(tx);
    }
    for ParsedLibrary { name, source, sha1, functions } in libraries {
        let (mut all, sha1) = (without(tx, name.as_bytes()), [SHA1, sha1].concat());
        tx.put_member(&mut all, &[LIBRARY, name.as_bytes()].concat(), source);
        for function in functions {
            let words: Vec<_> =
                [name, &function.name].into_iter().chain(&function.flags).chain([&sha1]).collect();
            let key = function_field(function.name.as_bytes());
            tx.put_member(&mut all, &key, &RespCall::of(&words).into_bytes());
        }
        tx.head.functions = Some(Box::new(all));
    }
    Ok(())
}

fn flush(tx: &mut Tx<'_>) {
    tx.change().functions.take().inspect(|it| tx.drop_collection(it));
}

fn statistics(tx: &mut Tx<'_>) -> RespReply {
    let members = tx.members(&functions(tx));
    let count = |prefix| members.iter().filter(|it| it.name.starts_with(prefix)).count().into();
    let counts = RespReply::fields([
        ("libraries_count", count(LIBRARY)),
        ("functions_count", count(FUNCTION)),
    ]);
    RespReply::fields([
        ("running_script", RespReply::Null),
        ("engines", RespReply::fields([("LUA", counts)])),
    ])
}

fn is_of(mut function: &[u8], library: &[u8]) -> bool {
    split_call(&mut function).is_some_and(|it| it[0] == library)
}

/// Removes a library with its functions, and returns the hash.
fn without(tx: &mut Tx<'_>, library: &[u8]) -> Collection {
    let mut all = Some(functions(tx))
        .filter(|it| it.id != 0)
        .unwrap_or_else(|| tx.create(CollectionType::Hash));
    for member in tx.members(&all) {
        let is_its_function =
            member.name.starts_with(FUNCTION) && is_of(&tx.load(&member.element.value), library);
        if is_its_function || member.name.strip_prefix(LIBRARY) == Some(library) {
            tx.remove_member(&mut all, &member.name);
        }
    }
    all
}

fn list(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (mut pattern, mut with_code) = (None, false);
    while args.left() > 0 {
        if pattern.is_none() && args.flag("libraryname") {
            pattern = Some(args.take().or(Err("ERR library name argument was not given"))?);
        } else if !with_code && args.flag("withcode") {
            with_code = true;
        } else {
            return Err(format!("ERR Unknown argument {}", shown(args.take()?)).into());
        }
    }
    let mut found = Vec::new();
    for source in sources(tx, pattern.unwrap_or(b"*")) {
        let ParsedLibrary { name, functions, .. } = parse(tx, &source)?;
        let functions = RespReply::array(functions.into_iter().map(|it| {
            let flags = RespReply::Set(it.flags.into_iter().map(RespReply::Status).collect());
            RespReply::fields([
                ("name", RespReply::bulk(it.name)),
                ("description", it.description.map(RespReply::bulk).into()),
                ("flags", flags),
            ])
        }));
        let fields = [
            ("library_name", RespReply::bulk(name)),
            ("engine", "LUA".into()),
            ("functions", functions),
        ];
        found.push(RespReply::fields(
            fields.into_iter().chain(with_code.then(|| ("library_code", source.into()))),
        ));
    }
    Ok(RespReply::Array(found))
}
