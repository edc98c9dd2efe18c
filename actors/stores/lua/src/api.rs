//! Contract of the interpreter.

use std::rc::Rc;

use resp::{RespReply, RespVersion};
use sha1::{Digest, Sha1};

use crate::machine::{LuaFault, LuaResult, LuaVm};
use crate::programs::LuaProgram;
use crate::value::LuaValue;
use crate::{convert, functions};

/// The server that runs a script and executes its calls.
pub trait ScriptHost {
    /// Runs a command for `redis.call` and `redis.pcall`. `words` is not empty; `protocol` is that of `redis.setresp`.
    ///
    /// It may unwind. No script can catch that, and the payload reaches the caller of [`run`] as it is.
    fn call(&mut self, words: &[&[u8]], protocol: RespVersion) -> RespReply;

    /// Returns whether the client may run a command, for `redis.acl_check_cmd`. `words` is not empty.
    ///
    /// Fails with the error for the script, with its code, if the words are no call of a command.
    fn permits(&self, words: &[&[u8]]) -> Result<bool, &'static str>;

    /// Is called now and then during a long run. It may unwind, like [`ScriptHost::call`].
    fn yield_point(&self);

    /// Most memory of a run, in bytes.
    fn memory_bytes_max(&self) -> usize {
        crate::MEMORY_BYTES_MAX
    }
}

#[derive(Clone, Copy)]
pub struct ScriptInvocation<'a> {
    /// A script or a library.
    pub program: &'a LuaProgram,
    /// The registered name of the function to call, if the program is a library.
    pub function: Option<&'a str>,
    pub keys: &'a [&'a [u8]],
    /// `ARGV`
    pub arguments: &'a [&'a [u8]],
    /// The seed of `math.random`.
    pub seed: u64,
}

/// A budget is spent. The caller undoes all that the run has done.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum BudgetExceeded {
    /// Instructions, and steps of library functions.
    Steps,
    Memory,
}

/// A function of a library.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LibraryFunction {
    pub name: String,
    /// The description that it was registered with.
    pub description: Option<String>,
    /// Its flags, such as `no-writes`.
    pub flags: Vec<String>,
}

/// Runs a script or a function, and takes its steps from `steps`. An error in it is a [`RespReply::Error`]. A step is about
/// as long as an instruction.
pub fn run(
    run: ScriptInvocation<'_>,
    steps: &mut u64,
    host: &mut dyn ScriptHost,
) -> Result<RespReply, BudgetExceeded> {
    let name = run.function.unwrap_or(&run.program.name);
    let mut vm = LuaVm::new(*steps, run.seed, host);
    let reply = match evaluate(&mut vm, run).and_then(|it| convert::to_reply(&mut vm, &it)) {
        Ok(reply) => Ok(reply),
        Err(LuaFault::Stop(stop)) => Err(stop),
        Err(LuaFault::Error(error)) => {
            let text = convert::error_text(&vm, &error);
            Ok(RespReply::Error(match vm.position(1) {
                Some(position) => format!("{text} script: {name}, on @{position}."),
                None => text,
            }))
        }
    };
    *steps = vm.meter.steps_left();
    reply
}

/// Runs the body of a library for `FUNCTION LOAD`, and returns the functions that it registers. Takes its steps from `steps`.
///
/// Fails with the error for the client, with its code.
pub fn load_library(
    library: &LuaProgram,
    steps: &mut u64,
    host: &mut dyn ScriptHost,
) -> Result<Vec<LibraryFunction>, String> {
    let mut vm = LuaVm::new(*steps, 0, host);
    let loaded = functions::load(&mut vm, library).map_err(|fault| match fault {
        LuaFault::Error(error) if vm.position(1).is_none() => convert::error_text(&vm, &error),
        LuaFault::Error(error) => {
            format!("ERR Error registering functions: {}", convert::error_text(&vm, &error))
        }
        LuaFault::Stop(BudgetExceeded::Steps) => "ERR FUNCTION LOAD timeout".to_owned(),
        LuaFault::Stop(BudgetExceeded::Memory) => "ERR FUNCTION LOAD ran out of memory".to_owned(),
    });
    *steps = vm.meter.steps_left();
    loaded.map(|()| vm.redis.functions.into_iter().map(|(function, _)| function).collect())
}

/// The name of a script: its SHA-1 in small hexadecimal digits.
pub fn sha1_hex(source: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(&Sha1::digest(source))
}

fn evaluate(vm: &mut LuaVm<'_>, run: ScriptInvocation<'_>) -> LuaResult<LuaValue> {
    let Some(name) = run.function else {
        let (keys, arguments) = (vm.strings(run.keys)?, vm.strings(run.arguments)?);
        vm.define(vm.globals, "KEYS", keys)?;
        vm.define(vm.globals, "ARGV", arguments)?;
        let main = vm.main(Rc::clone(&run.program.code))?;
        return vm.call_for_one(&main, []);
    };
    functions::load(vm, run.program)?;
    let found = vm.redis.functions.iter().find(|(function, _)| function.name == name);
    let callback = found.map(|(_, callback)| callback.clone());
    let callback = callback.ok_or_else(|| vm.error_reply("ERR Function not found"))?;
    let inputs = [vm.strings(run.keys)?, vm.strings(run.arguments)?];
    vm.call_for_one(&callback, inputs)
}
