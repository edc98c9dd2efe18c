//! The way from the reverse proxy to the functions of a node, which another part runs.

use std::error::Error;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use entity::Problem;
use futures::future::BoxFuture;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::{Request, Response};

type Body = UnsyncBoxBody<Bytes, Box<dyn Error + Send + Sync>>;

/// Has a function, named `NAME` or `NAME:VERSION`, answer a request with an absolute URL.
pub type CallFunction = Box<
    dyn Fn(&str, Request<Body>) -> BoxFuture<'static, Result<Response<Body>, Problem>>
        + Send
        + Sync,
>;

/// It is set by the part that runs functions. Clones share it.
#[derive(Clone, Default)]
pub struct FunctionInvoker(pub Arc<OnceLock<CallFunction>>);
