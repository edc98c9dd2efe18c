//! Runs JavaScript written for Cloudflare Workers on the `QuickJS` engine, in confined child processes.
//!
//! The web APIs are written here, on libraries for URLs, encodings, compression and cryptography, because they have to
//! behave as those of workerd and do all I/O through the pipes to the node. Those of LLRT open sockets of their own.

mod api;
mod limits;
mod native;
mod permit;
mod pool;
mod process;
mod wire;
mod worker;

pub use api::{
    BodyChunks, ConsoleLine, EnvBinding, ExportedHandlers, HostCall, HostReply, IsolateHost,
    KvListEntry, Script, ScriptBody, ScriptCall, ScriptFailure, ScriptHttpRequest,
    ScriptHttpResponse,
};
pub use limits::{
    BACKGROUND_CALLS_PER_PLACE, BODY_BYTES_MAX, CHUNK_BYTES_MAX, HEAD_BYTES_MAX,
    HOST_CALLS_IN_FLIGHT_MAX, HOST_CALLS_MAX, KEY_BYTES_MAX, LIST_KEYS_MAX, LOAD_CPU_MIN,
    LOG_BYTES_MAX, LOG_LINES_MAX, METADATA_BYTES_MAX, OPEN_BODIES_MAX, TEXT_BYTES_MAX,
    WAITING_CALLS_MAX,
};
pub use pool::IsolatePool;
pub use worker::{WORKER_ARGUMENT, serve};
