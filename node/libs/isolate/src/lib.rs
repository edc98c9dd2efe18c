//! Runs JavaScript written for Cloudflare Workers on the `QuickJS` engine, in confined child processes.
//!
//! - `api`: scripts, calls, host calls and failures
//! - `limits`: the bounds of a call
//! - `pool`: the processes of one script
//! - `process`: the node's end of one process, which trusts nothing that it reads
//! - `watchdog`: the node's own check of CPU time
//! - `wire`: the frames on the pipes
//! - `worker`: the child process
//! - `native`: the functions that the web APIs in `js/` are built on

mod api;
mod limits;
mod native;
mod pool;
mod process;
mod watchdog;
mod wire;
mod worker;

pub use api::{
    Binding, Call, Failure, Handlers, Host, HostCall, HostReply, LogLine, Request, Response, Script,
};
pub use limits::{
    BODY_BYTES_MAX, HEAD_BYTES_MAX, HOST_CALLS_IN_FLIGHT_MAX, HOST_CALLS_MAX, KEY_BYTES_MAX,
    LIST_KEYS_MAX, LOAD_CPU_MIN, LOG_BYTES_MAX, LOG_LINES_MAX, TEXT_BYTES_MAX, WAITING_CALLS_MAX,
};
pub use pool::Pool;
pub use worker::{WORKER_ARGUMENT, serve};
