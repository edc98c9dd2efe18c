//! Servers that are functions: the request is read whole, and this node runs the function.

use axum::http::header::HOST;
use axum::http::request::Parts;
use axum::http::{Request, Response, Uri};
use gateway::problem::BODY_TOO_LARGE;
use http_body_util::{BodyExt, LengthLimitError};
use http_cache::Body;
use outbound::Functions;
use tokio::time::timeout;

use crate::backend::{Backend, Failure, seconds};
use crate::bodies::{Upload, read_whole};

impl Backend {
    pub(crate) async fn call_function(
        &self,
        function: &str,
        head: &Parts,
        upload: Upload,
    ) -> Result<Response<Body>, Failure> {
        let reading = read_whole(upload.boxed_unsync(), Functions::BODY_BYTES_MAX);
        let body = match timeout(seconds(self.upstream.timeout_seconds), reading).await {
            Ok(Ok(body)) => body,
            Ok(Err(error)) if error.is::<LengthLimitError>() => {
                let limit = format!("A function takes {} bytes.", Functions::BODY_BYTES_MAX);
                return Err(Failure::Function(BODY_TOO_LARGE.because(limit)));
            }
            Ok(Err(_)) | Err(_) => return Err(Failure::Client),
        };
        let text = |name| head.headers.get(name).and_then(|it| it.to_str().ok());
        let url = Uri::builder()
            .scheme(text("x-forwarded-proto").unwrap_or("http"))
            .authority(text(HOST.as_str()).unwrap_or(&self.upstream.routes[0].host))
            .path_and_query(head.uri.path_and_query().map_or("/", |it| it.as_str()));
        let mut request = Request::new(body);
        *request.uri_mut() = url.build().map_err(|it| Failure::Malformed(it.to_string()))?;
        (*request.method_mut(), *request.headers_mut()) =
            (head.method.clone(), head.headers.clone());

        let call = self.node.functions.0.get().expect("the part of functions has set it");
        Ok(call(function, request).await.map_err(Failure::Function)?.map(http_cache::body))
    }
}
