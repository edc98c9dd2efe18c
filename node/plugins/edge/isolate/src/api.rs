//! The contract of the crate. Serialisation is for the heads of frames, so it skips bodies.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use serde::{Deserialize, Serialize};

/// A script, with its environment and limits.
#[derive(Clone, Debug)]
pub struct Script {
    /// One ES module without imports, whose default export has the handlers.
    pub source: String,
    /// The properties of `env`.
    pub bindings: Vec<(String, EnvBinding)>,
    /// Size of the JavaScript heap of one process.
    pub memory_bytes: usize,
    /// CPU time of one call since its request or response last moved.
    pub cpu_max: Duration,
    /// Duration of one call since its request or response last moved, and of the wait for a process before it.
    /// It does not run while the reader of a streamed response waits for a chunk.
    pub wall_max: Duration,
    /// Most calls at once, each in a process, besides those in the [background](crate::BACKGROUND_CALLS_PER_PLACE).
    pub processes_max: usize,
}

/// A property of `env`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum EnvBinding {
    Text(String),
    /// A Workers KV namespace.
    Store,
    /// A Queues producer.
    Queue,
}

/// The chunks of a body. An error ends them early; dropping them cancels their source.
pub type BodyChunks = BoxStream<'static, Result<Vec<u8>, String>>;

/// The body of a request or a response.
pub enum ScriptBody {
    /// At most [`BODY_BYTES_MAX`](crate::BODY_BYTES_MAX) bytes, which travel with the head.
    Whole(Vec<u8>),
    /// Any number of bytes, which are produced no faster than they are read.
    Stream {
        chunks: BodyChunks,
        /// The length in bytes, if it is known.
        length: Option<u64>,
    },
}

impl Default for ScriptBody {
    fn default() -> Self {
        Self::Whole(Vec::new())
    }
}

impl fmt::Debug for ScriptBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Whole(bytes) => write!(f, "{} bytes", bytes.len()),
            Self::Stream { .. } => f.write_str("a stream"),
        }
    }
}

/// An HTTP request, to a script or from it.
#[derive(Debug, Serialize, Deserialize)]
pub struct ScriptHttpRequest {
    pub method: String,
    /// The absolute URL.
    pub url: String,
    /// Names and values. A name may repeat.
    pub headers: Vec<(String, String)>,
    /// The body, in the encoding that the headers name.
    #[serde(skip)]
    pub body: ScriptBody,
}

/// An HTTP response, from a script or to it.
#[derive(Debug, Serialize, Deserialize)]
pub struct ScriptHttpResponse {
    /// From a script, 200 to 599.
    pub status: u16,
    /// The reason phrase. A script may leave it empty.
    #[serde(default)]
    pub reason: String,
    /// Names and values. A name may repeat.
    pub headers: Vec<(String, String)>,
    /// The body, in the encoding that the headers name.
    #[serde(skip)]
    pub body: ScriptBody,
}

/// An invocation of a handler.
#[derive(Debug, Serialize)]
pub enum ScriptCall {
    /// Runs `fetch`.
    Fetch(ScriptHttpRequest),
    /// Runs `scheduled`.
    Scheduled {
        /// The expression that is due.
        cron: String,
        /// The Unix time at which it is due.
        at_ms: u64,
    },
    /// Runs `queue` with a batch of one. A retry or an exception fails the call, unless the message was acknowledged before.
    Queue {
        queue: String,
        id: String,
        /// Deliveries so far, including this one.
        attempts: u32,
        /// The Unix time at which the message was sent.
        at_ms: u64,
        /// The body of the message.
        #[serde(skip)]
        json: String,
    },
}

/// A request of a script to the node. Its binding is one of the script's, and of the right kind.
#[derive(Debug, Deserialize)]
pub enum HostCall {
    /// Sends a request without following redirects. The reply is [`HostReply::Response`].
    Fetch(ScriptHttpRequest),
    /// Reads a value. The reply is [`HostReply::Value`].
    Get {
        /// The name of the store in `env`.
        binding: String,
        /// 1 to [`KEY_BYTES_MAX`](crate::KEY_BYTES_MAX) bytes.
        key: String,
    },
    /// Writes a value. The reply is [`HostReply::Done`].
    Put {
        /// The name of the store in `env`.
        binding: String,
        /// 1 to [`KEY_BYTES_MAX`](crate::KEY_BYTES_MAX) bytes.
        key: String,
        /// At most [`BODY_BYTES_MAX`](crate::BODY_BYTES_MAX) bytes.
        #[serde(skip)]
        value: Vec<u8>,
        /// JSON on one line, at most [`METADATA_BYTES_MAX`](crate::METADATA_BYTES_MAX) bytes.
        metadata: Option<String>,
        /// The time until the value expires.
        ttl_seconds: Option<u64>,
    },
    /// Deletes a value. The reply is [`HostReply::Done`].
    Delete {
        /// The name of the store in `env`.
        binding: String,
        /// 1 to [`KEY_BYTES_MAX`](crate::KEY_BYTES_MAX) bytes.
        key: String,
    },
    /// Lists a page of keys. The reply is [`HostReply::Keys`].
    List {
        /// The name of the store in `env`.
        binding: String,
        /// At most [`KEY_BYTES_MAX`](crate::KEY_BYTES_MAX) bytes.
        prefix: String,
        /// The cursor of the previous page, or anything else that fits [`HEAD_BYTES_MAX`](crate::HEAD_BYTES_MAX).
        cursor: Option<String>,
        /// 1 to [`LIST_KEYS_MAX`](crate::LIST_KEYS_MAX).
        limit: u32,
    },
    /// Sends a message to a queue. The reply is [`HostReply::Done`].
    Send {
        /// The name of the queue in `env`.
        binding: String,
        /// Valid JSON of at most [`BODY_BYTES_MAX`](crate::BODY_BYTES_MAX) bytes.
        #[serde(skip)]
        json: String,
        /// The time until the message is delivered.
        delay_seconds: u64,
    },
}

/// The result of a [`HostCall`].
#[derive(Debug)]
pub enum HostReply {
    Response(ScriptHttpResponse),
    /// The value of a key, if it has one, and the JSON of its metadata.
    Value(Option<(Vec<u8>, Option<String>)>),
    Keys {
        /// The keys, in order.
        keys: Vec<KvListEntry>,
        /// The start of the next page, if there is one.
        cursor: Option<String>,
    },
    /// The change is made.
    Done,
}

/// A key of a store.
#[derive(Debug, Serialize)]
pub struct KvListEntry {
    pub name: String,
    /// The Unix time at which it expires, in seconds.
    pub expiration: Option<u64>,
    /// The JSON of its metadata.
    pub metadata: Option<String>,
}

/// Runs the host calls of a script. An error becomes a rejected promise; a future is dropped when its call ends.
pub type IsolateHost =
    Arc<dyn Fn(HostCall) -> BoxFuture<'static, Result<HostReply, String>> + Send + Sync>;

/// The reason why a call has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScriptFailure {
    /// The script has thrown, requested a retry, or awaits a promise that cannot settle.
    #[error("{0}")]
    Exception(String),
    /// The call has passed [`Script::cpu_max`].
    #[error("the script exceeded its CPU time limit")]
    Cpu,
    /// The heap has reached [`Script::memory_bytes`].
    #[error("the script exceeded its memory limit")]
    Memory,
    /// The call has passed [`Script::wall_max`].
    #[error("the script exceeded its time limit")]
    Timeout,
    /// The response is a stream, and others fill the [background](crate::BACKGROUND_CALLS_PER_PLACE). None of it was sent.
    #[error("the script exceeded its limit of open streams")]
    Streams,
    /// No process became free. The call has not started.
    #[error("all processes of the script are busy")]
    Busy,
    /// The process did not start, has ended, or has violated the protocol.
    #[error("the process of the script crashed: {0}")]
    Crashed(String),
}

/// A line of `console` output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsoleLine {
    /// One of `debug`, `log`, `info`, `warn` and `error`.
    pub level: String,
    /// At most [`TEXT_BYTES_MAX`](crate::TEXT_BYTES_MAX) bytes, which may include line breaks.
    pub text: String,
}

/// The handlers that a script exports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub struct ExportedHandlers {
    /// It handles [`ScriptCall::Fetch`].
    pub fetch: bool,
    /// It handles [`ScriptCall::Scheduled`].
    pub scheduled: bool,
    /// It handles [`ScriptCall::Queue`].
    pub queue: bool,
}
