//! Lua 5.1 as Redis 7 runs it: scripts and functions. A run is a pure function of its input and of the replies to its calls.
//!
//! Lua's own compiler turns the source into bytecode, and an interpreter of ours runs that. Lua's interpreter cannot be
//! held to a budget: one of its instructions may copy megabytes or walk a chain of colliding keys without the hook
//! seeing it, and its tables are ordered by addresses. Here all work is counted, and `pairs` follows insertion.

#![expect(
    clippy::cast_possible_truncation,
    clippy::cast_possible_wrap,
    clippy::cast_precision_loss,
    clippy::cast_sign_loss,
    clippy::float_cmp,
    reason = "Lua's only number is the double, which serves as index, count and bit field"
)]
#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "an operation takes one or two of Lua's types, and treats all others alike"
)]

pub mod api;
mod base;
mod collector;
mod compile;
mod convert;
mod coroutines;
mod execute;
mod functions;
mod globals;
mod json;
mod machine;
mod math;
mod meter;
mod msgpack;
mod number;
mod pattern;
mod programs;
mod redis;
mod search;
mod shebang;
mod strings;
mod structs;
mod table;
mod tables;
#[cfg(test)]
mod tests;
mod value;

pub use api::{
    BudgetExceeded, LibraryFunction, ScriptHost, ScriptInvocation, load_library, run, sha1_hex,
};
pub use meter::MEMORY_BYTES_MAX;
pub use programs::{LuaProgram, SourceKind};
