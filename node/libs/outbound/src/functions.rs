//! The way from the reverse proxy to the functions of a node, which another part runs.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use entity::Problem;
use futures::future::BoxFuture;
use hyper::{Request, Response};

/// Has a function, named `NAME` or `NAME:VERSION`, answer a request with an absolute URL.
pub type CallFunction = Box<
    dyn Fn(&str, Request<Bytes>) -> BoxFuture<'static, Result<Response<Bytes>, Problem>>
        + Send
        + Sync,
>;

/// It is set by the part that runs functions. Clones share it.
#[derive(Clone, Default)]
pub struct Functions(pub Arc<OnceLock<CallFunction>>);

impl Functions {
    /// Longest body of a request or a response, in bytes.
    pub const BODY_BYTES_MAX: usize = 16 << 20;
}
