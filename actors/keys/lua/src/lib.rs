//! Lua 5.1 as Redis 7 runs it: scripts and functions. A run is a pure function of its input and of the replies to its calls.
//!
//! Lua's own compiler turns the source into bytecode, and an interpreter of ours runs that. Lua's interpreter cannot be
//! held to a budget: one of its instructions may copy megabytes or walk a chain of colliding keys without the hook
//! seeing it, and its tables are ordered by addresses. Here all work is counted, and `pairs` follows insertion.
//!
//! - [`api`]: the contract
//! - `shebang`: the first line of a script or a library
//! - `compile`: bytecode, and its cache
//! - `meter`: the budgets, and bytes that count against them
//! - `value`, `number`, `table`: what scripts compute with
//! - `machine`: the state of a run, calls and errors
//! - `execute`, `operators`: instructions
//! - `library`: the globals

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
mod compile;
mod execute;
mod library;
mod machine;
mod meter;
mod number;
mod operators;
mod shebang;
mod table;
#[cfg(test)]
mod tests;
mod value;

pub use api::{
    Function, Host, Library, Program, Run, Stop, check_script, load_library, run, script_flags,
    sha1_hex,
};
