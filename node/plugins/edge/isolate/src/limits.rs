//! Limits that hold for every script.

use std::time::Duration;

/// Largest body of a frame, and so the largest stored value. Longer HTTP bodies are streamed.
pub const BODY_BYTES_MAX: usize = 16 << 20;

/// Largest chunk of a stream from a script: the capacity of a pipe.
pub const CHUNK_BYTES_MAX: usize = 64 << 10;

/// Most responses to one call whose bodies are left unread. Each holds a connection, so a further one cancels the oldest.
pub const OPEN_BODIES_MAX: usize = 256;

/// Most calls that stream or run `waitUntil` in the background, for each call that may run. Each keeps its process.
pub const BACKGROUND_CALLS_PER_PLACE: usize = 16;

/// Longest JSON of the metadata of a stored value. Source: Workers KV.
pub const METADATA_BYTES_MAX: usize = 1_024;

/// Largest JSON head of a frame from a script: mostly a URL and headers.
pub const HEAD_BYTES_MAX: usize = 256 << 10;

/// Most host calls of one call. Source: the limit of subrequests in Workers.
pub const HOST_CALLS_MAX: usize = 1_000;

/// Most host calls of one call that run at once; others wait in the script. Bounds the bodies that the node holds.
pub const HOST_CALLS_IN_FLIGHT_MAX: usize = 8;

/// Longest key or prefix in a store. Source: Workers KV.
pub const KEY_BYTES_MAX: usize = 512;

/// Most keys in one page of a list. Source: Workers KV.
pub const LIST_KEYS_MAX: u32 = 1_000;

/// CPU time that loading a script may take even if its calls get less. Source: the startup limit of Workers.
pub const LOAD_CPU_MIN: Duration = Duration::from_secs(1);

/// Most log lines of one call. One more line says that the rest was dropped.
pub const LOG_LINES_MAX: usize = 256;

/// Most log text of one call.
pub const LOG_BYTES_MAX: usize = 64 << 10;

/// Longest log line or text of an exception. The rest is cut off.
pub const TEXT_BYTES_MAX: usize = 8 << 10;

/// Most calls that wait for a process of one script. Further calls are refused at once.
pub const WAITING_CALLS_MAX: usize = 1_024;
