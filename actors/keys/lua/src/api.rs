//! Contract of the interpreter.

use std::fmt::Write;

use resp::{Protocol, Reply};
use sha1::{Digest, Sha1};

use crate::machine::{Fault, Machine, Outcome};
use crate::value::Value;
use crate::{compile, convert, functions, shebang};

/// What a script is part of.
pub trait Host {
    /// Runs a command for `redis.call` and `redis.pcall`. `words` is not empty; `protocol` is that of `redis.setresp`.
    ///
    /// It may unwind. No script can catch that, and the payload reaches the caller of [`run`] as it is.
    fn call(&mut self, words: &[&[u8]], protocol: Protocol) -> Reply;

    /// Is called now and then during a long run. It may unwind, like [`Host::call`].
    fn yield_point(&self) {}
}

/// What is run.
#[derive(Clone, Copy, Debug)]
pub enum Program<'a> {
    /// A script of `EVAL`.
    Script {
        /// Its source, with its shebang if it has one.
        source: &'a [u8],
        /// [`sha1_hex`] of the source.
        sha1: &'a str,
    },
    /// A function of `FCALL`.
    Function {
        /// The source of its library, with the shebang.
        source: &'a [u8],
        /// Its name, as it is registered.
        name: &'a str,
    },
}

/// One run.
#[derive(Clone, Copy, Debug)]
pub struct Run<'a> {
    /// What is run.
    pub program: Program<'a>,
    /// `KEYS`
    pub keys: &'a [&'a [u8]],
    /// `ARGV`
    pub arguments: &'a [&'a [u8]],
    /// The protocol of the client. The result is the same for both: as in Redis, `redis.setresp` decides what becomes of
    /// `true` and `false`.
    pub protocol: Protocol,
    /// What `math.random` begins with.
    pub seed: u64,
}

/// A budget is spent. The caller undoes all that the run has done.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Stop {
    /// Instructions, and steps of library functions.
    Steps,
    /// Memory.
    Memory,
}

/// A library of functions.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Library {
    /// The name in its shebang.
    pub name: String,
    /// What it registers, in that order.
    pub functions: Vec<Function>,
}

/// A function of a library.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Function {
    /// Its name.
    pub name: String,
    /// What it says of itself.
    pub description: Option<String>,
    /// Its flags, such as `no-writes`.
    pub flags: Vec<String>,
}

/// Runs a script or a function, and takes its steps from `steps`. An error in it is a [`Reply::Error`]. A step is about
/// as long as an instruction.
///
/// # Errors
///
/// [`Stop`]
pub fn run(run: Run<'_>, steps: &mut u64, host: &mut dyn Host) -> Result<Reply, Stop> {
    let (chunk, name) = match run.program {
        Program::Script { sha1, .. } => (SCRIPT, sha1),
        Program::Function { name, .. } => (LIBRARY, name),
    };
    let mut vm = Machine::new(chunk, *steps, run.seed, Some(host));
    let reply = match evaluate(&mut vm, run).and_then(|it| convert::to_reply(&mut vm, &it)) {
        Ok(reply) => Ok(reply),
        Err(Fault::Stop(stop)) => Err(stop),
        Err(Fault::Error(error)) => {
            let text = convert::error_text(&vm, &error);
            Ok(Reply::Error(match vm.line(1) {
                Some(line) => format!("{text} script: {name}, on @{chunk}:{line}."),
                None => text,
            }))
        }
    };
    *steps = vm.meter.steps_left();
    reply
}

/// Compiles a script, and yields the flags of its shebang. None if it has no shebang.
///
/// # Errors
///
/// The error for the client, with its code.
pub fn check_script(source: &[u8]) -> Result<Option<Vec<String>>, String> {
    let (flags, body) = shebang::script(source)?;
    compile::cached(&sha1_hex(source), SCRIPT, body)
        .map_err(|error| format!("{SCRIPT_INVALID}: {error}"))?;
    Ok(flags)
}

/// The flags of a script that has passed [`check_script`], without compiling it. None if it has no shebang.
pub fn script_flags(source: &[u8]) -> Option<Vec<String>> {
    shebang::script(source).ok()?.0
}

/// Runs the body of a library for `FUNCTION LOAD`, and takes its steps from `steps`.
///
/// # Errors
///
/// The error for the client, with its code.
pub fn load_library(source: &[u8], steps: &mut u64) -> Result<Library, String> {
    let mut vm = Machine::new(LIBRARY, *steps, 0, None);
    let name = register(&mut vm, source).map_err(|fault| match fault {
        Fault::Error(error) if vm.line(1).is_none() => convert::error_text(&vm, &error),
        Fault::Error(error) => {
            format!("ERR Error registering functions: {}", convert::error_text(&vm, &error))
        }
        Fault::Stop(Stop::Steps) => "ERR FUNCTION LOAD timeout".to_owned(),
        Fault::Stop(Stop::Memory) => "ERR FUNCTION LOAD ran out of memory".to_owned(),
    });
    *steps = vm.meter.steps_left();
    let functions = vm.redis.functions.into_iter().map(|(function, _)| function).collect();
    Ok(Library { name: name?, functions })
}

/// The name of a script: its SHA-1 in small hexadecimal digits.
pub fn sha1_hex(source: &[u8]) -> String {
    Sha1::digest(source).iter().fold(String::with_capacity(40), |mut hex, byte| {
        write!(hex, "{byte:02x}").expect("a string takes all text");
        hex
    })
}

/// What errors call the source of a script.
const SCRIPT: &str = "user_script";
/// What errors call the source of a library.
const LIBRARY: &str = "user_function";
const SCRIPT_INVALID: &str = "ERR Error compiling script (new function)";

fn evaluate(vm: &mut Machine<'_>, run: Run<'_>) -> Outcome<Value> {
    let (keys, arguments) = (vm.strings(run.keys)?, vm.strings(run.arguments)?);
    match run.program {
        Program::Script { source, sha1 } => {
            let (_, body) = shebang::script(source).map_err(|error| vm.error_reply(&error))?;
            vm.meter.charge(compile::steps(body))?;
            let code = compile::cached(sha1, SCRIPT, body)
                .map_err(|error| vm.error_reply(&format!("{SCRIPT_INVALID}: {error}")))?;
            vm.define(vm.globals, "KEYS", keys)?;
            vm.define(vm.globals, "ARGV", arguments)?;
            let main = vm.main(code)?;
            vm.call_for_one(&main, [])
        }
        Program::Function { source, name } => {
            register(vm, source)?;
            let found = vm.redis.functions.iter().find(|(function, _)| function.name == name);
            let callback = found.map(|(_, callback)| callback.clone());
            let callback = callback.ok_or_else(|| vm.error_reply("ERR Function not found"))?;
            vm.call_for_one(&callback, [keys, arguments])
        }
    }
}

/// Runs the body of a library, and yields its name.
fn register(vm: &mut Machine<'_>, source: &[u8]) -> Outcome<String> {
    let (name, body) = shebang::library(source).map_err(|error| vm.error_reply(&error))?;
    vm.meter.charge(compile::steps(body))?;
    let code = compile::cached(&sha1_hex(source), LIBRARY, body)
        .map_err(|error| vm.error_reply(&format!("ERR Error compiling function: {error}")))?;
    let main = vm.main(code)?;
    functions::load(vm, &main)?;
    Ok(name)
}
