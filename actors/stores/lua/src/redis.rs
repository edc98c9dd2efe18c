//! The library `redis`.

use resp::number::format_double;
use resp::{RespReply, RespVersion};

use crate::api::{LibraryFunction, ScriptHost, sha1_hex};
use crate::machine::{LuaFault, LuaResult, LuaReturnValues, LuaVm, NativeArguments, one};
use crate::meter::STEP_BYTES;
use crate::value::{LuaValue, NativeFunction, TableId};
use crate::{convert, globals};

/// Cost of a command, besides its words and its reply.
const COMMAND_STEPS: usize = 80;
/// Cost of formatting a number for a command.
const NUMBER_STEPS: usize = 30;

const CONSTANTS: [(&str, i64); 10] = [
    ("LOG_DEBUG", 0),
    ("LOG_VERBOSE", 1),
    ("LOG_NOTICE", 2),
    ("LOG_WARNING", 3),
    ("REDIS_VERSION_NUM", 0x07_04_00),
    ("REPL_NONE", 0),
    ("REPL_AOF", 1),
    ("REPL_REPLICA", 2),
    ("REPL_SLAVE", 2),
    ("REPL_ALL", 3),
];

pub(crate) static FUNCTIONS: &[NativeFunction] = &[
    ("acl_check_cmd", |vm, it| {
        match with_call(vm, it, |host, words| host.permits(words))?.flatten() {
            Ok(is_permitted) => one(is_permitted),
            Err(text) => Err(vm.error_reply(text)),
        }
    }),
    // This and `debug` act only under a debugger, and there is none.
    ("breakpoint", |_, _| one(false)),
    ("call", |vm, it| match command(vm, it)? {
        RespReply::Error(text) => Err(vm.error_reply(&text)),
        reply => one(convert::from_reply(vm, reply)?),
    }),
    ("debug", |_, _| Ok(Vec::new())),
    ("error_reply", error_reply),
    ("log", log),
    ("pcall", |vm, it| {
        let reply = command(vm, it)?;
        one(convert::from_reply(vm, reply)?)
    }),
    ("replicate_commands", |_, _| one(true)),
    ("set_repl", set_replication),
    ("setresp", set_protocol),
    ("sha1hex", sha1),
    ("status_reply", |vm, it| match &it.values[..] {
        [text @ LuaValue::Text(_)] => one(vm.tagged("ok", text.clone())?),
        _ => misused(vm),
    }),
];

#[derive(Default)]
pub(crate) struct RedisLibraryState {
    /// The protocol that `redis.setresp` has chosen.
    pub(crate) protocol: RespVersion,
    /// The body of a library is running.
    pub(crate) is_loading: bool,
    /// The functions that the library has registered, with their callbacks.
    pub(crate) functions: Vec<(LibraryFunction, LuaValue)>,
}

pub(crate) fn library(
    vm: &mut LuaVm<'_>,
    functions: &'static [NativeFunction],
) -> LuaResult<TableId> {
    let table = globals::library(vm, functions)?;
    CONSTANTS.iter().try_for_each(|(name, value)| vm.define(table, name, *value))?;
    vm.define(table, "REDIS_VERSION", vm.string("7.4.0")?)?;
    Ok(table)
}

fn command(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaResult<RespReply> {
    let protocol = vm.redis.protocol;
    let reply = with_call(vm, it, |host, words| host.call(words, protocol))?;
    Ok(reply.unwrap_or_else(|text| RespReply::Error(text.to_owned())))
}

/// Hands the arguments to the host as the words of a call, or returns the error for them.
fn with_call<T>(
    vm: &mut LuaVm<'_>,
    it: &NativeArguments,
    ask: impl FnOnce(&mut dyn ScriptHost, &[&[u8]]) -> T,
) -> LuaResult<Result<T, &'static str>> {
    let refusal = |text| Ok(Err(text));
    if it.values.is_empty() {
        return refusal("ERR Please specify at least one argument for this redis lib call");
    }
    let mut texts = Vec::with_capacity(it.values.len());
    for value in &it.values {
        texts.push(match value {
            LuaValue::Text(text) => text.clone(),
            LuaValue::Number(it) => {
                vm.charge(NUMBER_STEPS)?;
                // Adding zero turns -0 into 0.
                vm.text(format_double(it + 0.0))?
            }
            _ => return refusal("ERR Lua redis lib command arguments must be strings or integers"),
        });
    }
    let words: Vec<&[u8]> = texts.iter().map(|it| &**it).collect();
    vm.charge(COMMAND_STEPS + words.iter().map(|it| 2 + it.len() / STEP_BYTES).sum::<usize>())?;
    Ok(Ok(ask(vm.host, &words)))
}

/// A message of one word gets the code `ERR`.
fn error_reply(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let [LuaValue::Text(text)] = &it.values[..] else { return misused(vm) };
    let text = text.quote();
    vm.charge(10 + text.len() / 2)?;
    let text = text.strip_prefix('-').unwrap_or(&text);
    let (code, message) = text.split_once(' ').unwrap_or(("ERR", text));
    let text = vm.string(format!("{code} {}", message.trim_matches(['\r', '\n'])))?;
    one(vm.tagged("err", text)?)
}

fn misused(vm: &mut LuaVm<'_>) -> LuaReturnValues {
    one(vm.tagged("err", vm.string("ERR wrong number or type of arguments")?)?)
}

/// Checks its arguments, and writes nothing.
pub(crate) fn log(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    match vm.to_number(&it.get(0)).map(|it| it as i64) {
        _ if it.values.len() < 2 => Err(refuse(vm, "redis.log() requires two arguments or more.")),
        None => Err(refuse(vm, "First argument must be a number (log level).")),
        Some(0..=3) => Ok(Vec::new()),
        Some(_) => Err(refuse(vm, "Invalid log level.")),
    }
}

/// Checks its argument. Every write is replicated.
fn set_replication(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    const INVALID: &str =
        "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.";
    match vm.to_number(&it.get(0)).map(|it| it as i64) {
        _ if it.values.len() != 1 => Err(refuse(vm, "redis.set_repl() requires one argument.")),
        None | Some(0..=3) => Ok(Vec::new()),
        Some(_) => Err(refuse(vm, INVALID)),
    }
}

fn set_protocol(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    vm.redis.protocol = match vm.to_number(&it.get(0)).map(|it| it as i64) {
        _ if it.values.len() != 1 => {
            return Err(refuse(vm, "redis.setresp() requires one argument."));
        }
        Some(2) => RespVersion::Resp2,
        Some(3) => RespVersion::Resp3,
        _ => return Err(refuse(vm, "RESP version must be 2 or 3.")),
    };
    Ok(Vec::new())
}

fn sha1(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let [value] = &it.values[..] else { return Err(refuse(vm, "wrong number of arguments")) };
    let text = vm.to_text(value)?;
    let bytes = text.as_deref().unwrap_or_default();
    vm.charge(100 + bytes.len() / 4)?;
    one(vm.string(sha1_hex(bytes))?)
}

pub(crate) fn refuse(vm: &mut LuaVm<'_>, message: &str) -> LuaFault {
    vm.error_reply(&format!("ERR {message}"))
}
