//! The body of a library. It sees no global but `redis`, and that only to register functions and to log.

use std::rc::Rc;

use crate::api::LibraryFunction;
use crate::machine::{LuaResult, LuaReturnValues, LuaVm, NativeArguments};
use crate::programs::LuaProgram;
use crate::redis::{self, refuse};
use crate::value::{LuaString, LuaValue, NativeFunction, TableId};
use crate::{globals, shebang};

static FUNCTIONS: &[NativeFunction] = &[("log", redis::log), ("register_function", register)];

#[derive(Default)]
struct FunctionRegistration {
    name: Option<LuaString>,
    callback: Option<LuaValue>,
    description: Option<LuaString>,
    flags: Vec<String>,
}

/// Runs the body, and then gives its functions the usual globals.
pub(crate) fn load(vm: &mut LuaVm<'_>, library: &LuaProgram) -> LuaResult<()> {
    let body = vm.main(Rc::clone(&library.code))?;
    vm.redis.is_loading = true;
    vm.call(&body, [])?;
    vm.redis.is_loading = false;
    if vm.redis.functions.is_empty() {
        return Err(refuse(vm, "No functions registered"));
    }
    vm.define(vm.globals, "redis", LuaValue::Nil)
}

pub(crate) fn library(vm: &mut LuaVm<'_>) -> LuaResult<TableId> {
    let table = redis::library(vm, FUNCTIONS)?;
    globals::guard(vm, table)?;
    Ok(table)
}

fn register(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    if !vm.redis.is_loading {
        let message = "redis.register_function can only be called on FUNCTION LOAD command";
        return Err(refuse(vm, message));
    }
    let given = match &it.values[..] {
        [LuaValue::Table(table)] => named(vm, *table)?,
        [_] => {
            let message = "calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments).";
            return Err(refuse(vm, message));
        }
        [name, callback] => FunctionRegistration {
            name: Some(text(vm, name, "first argument")?),
            callback: Some(function(vm, callback, "second argument")?),
            ..FunctionRegistration::default()
        },
        _ => return Err(refuse(vm, "wrong number of arguments to redis.register_function")),
    };
    let mut missing =
        |what| refuse(vm, &format!("redis.register_function must get a {what} argument"));
    let name = given.name.ok_or_else(|| missing("function name"))?;
    let callback = given.callback.ok_or_else(|| missing("callback"))?;
    vm.charge((1 + vm.redis.functions.len()) * (1 + name.len() / 4))?;
    if !shebang::is_name(&name) {
        return Err(vm.error_reply(shebang::NAME_INVALID));
    }
    if vm.redis.functions.iter().any(|(it, _)| it.name.as_bytes().eq_ignore_ascii_case(&name)) {
        return Err(refuse(vm, "Function already exists in the library"));
    }
    let description = given.description.map(|it| it.quote().into_owned());
    vm.meter.reserve(256 + name.len() + description.as_ref().map_or(0, String::len))?;
    let name = String::from_utf8_lossy(&name).into_owned();
    vm.redis.functions.push((LibraryFunction { name, description, flags: given.flags }, callback));
    Ok(Vec::new())
}

fn named(vm: &mut LuaVm<'_>, table: TableId) -> LuaResult<FunctionRegistration> {
    let (mut given, mut position) = (FunctionRegistration::default(), 0);
    while let Some((key, value)) = vm.pair(table, &mut position)? {
        match &*text(vm, &key, "named argument key given")? {
            b"function_name" => {
                given.name = Some(text(vm, &value, "function_name argument given")?);
            }
            b"callback" => given.callback = Some(function(vm, &value, "callback argument given")?),
            b"description" => {
                given.description = Some(text(vm, &value, "description argument given")?);
            }
            b"flags" => given.flags = flags(vm, &value)?,
            _ => return Err(refuse(vm, "unknown argument given to redis.register_function")),
        }
    }
    Ok(given)
}

/// Each flag once, in the order of [`shebang::FLAGS`].
fn flags(vm: &mut LuaVm<'_>, list: &LuaValue) -> LuaResult<Vec<String>> {
    let LuaValue::Table(list) = list else {
        let message =
            "flags argument to redis.register_function must be a table representing function flags";
        return Err(refuse(vm, message));
    };
    let given = vm.table(*list).array();
    vm.charge(10 * given.len())?;
    let is = |value: &LuaValue, flag: &str| matches!(value, LuaValue::Text(it) if it.eq_ignore_ascii_case(flag.as_bytes()));
    if !given.iter().all(|it| shebang::FLAGS.iter().any(|flag| is(it, flag))) {
        return Err(refuse(vm, "unknown flag given"));
    }
    let flags = shebang::FLAGS.into_iter().filter(|flag| given.iter().any(|it| is(it, flag)));
    Ok(flags.map(str::to_owned).collect())
}

fn text(vm: &mut LuaVm<'_>, value: &LuaValue, what: &str) -> LuaResult<LuaString> {
    vm.to_text(value)?
        .ok_or_else(|| refuse(vm, &format!("{what} to redis.register_function must be a string")))
}

fn function(vm: &mut LuaVm<'_>, value: &LuaValue, what: &str) -> LuaResult<LuaValue> {
    Some(value.clone())
        .filter(LuaValue::is_function)
        .ok_or_else(|| refuse(vm, &format!("{what} to redis.register_function must be a function")))
}
