//! The globals of a script.
//!
//! - [`globals`]: which there are; each is made at its first use
//! - [`arguments`]: what a function of a library is given
//! - [`base`], [`math`], [`tables`], [`strings`], [`format`](mod@format), [`search`], [`pattern`]: Lua's own libraries
//! - [`redis`], [`convert`], [`functions`]: commands, their replies, and the registration of functions
//! - [`json`], [`json_decoder`], [`msgpack`], [`structs`]: `cjson`, `cmsgpack` and `struct`

pub(crate) mod arguments;
mod base;
pub(crate) mod convert;
mod format;
pub(crate) mod functions;
pub(crate) mod globals;
pub(crate) mod json;
mod json_decoder;
mod math;
mod msgpack;
mod pattern;
pub(crate) mod redis;
pub(crate) mod search;
mod strings;
mod structs;
mod tables;
