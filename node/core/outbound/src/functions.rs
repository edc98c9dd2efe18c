//! Interface through which the reverse proxy invokes a node's functions, which another part runs.

use std::error::Error;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use entity::Problem;
use futures::future::BoxFuture;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::{Request, Response};

type InvokerBody = UnsyncBoxBody<Bytes, Box<dyn Error + Send + Sync>>;

/// Invokes a function, named `NAME` or `NAME:VERSION`, with a request that has an absolute URL.
pub type CallFunction = Box<
    dyn Fn(&str, Request<InvokerBody>) -> BoxFuture<'static, Result<Response<InvokerBody>, Problem>>
        + Send
        + Sync,
>;

/// Handle to the function runtime, set by the part that runs functions. Clones share it.
#[derive(Clone, Default)]
pub struct FunctionInvoker(pub Arc<OnceLock<CallFunction>>);
