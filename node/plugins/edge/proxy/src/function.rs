//! Servers that are functions: this node runs the function, and bodies stream both ways.

use axum::http::header::HOST;
use axum::http::request::Parts;
use axum::http::{Request, Response, Uri};
use http_body_util::BodyExt;
use tokio::time::timeout;

use crate::backend::{ForwardFailure, UpstreamBackend, seconds};
use crate::bodies::ProxyRequestBody;
use crate::headers::REAL_IP;
use crate::http_cache::Body;

impl UpstreamBackend {
    pub(crate) async fn call_function(
        &self,
        function: &str,
        head: &Parts,
        upload: ProxyRequestBody,
    ) -> Result<Response<Body>, ForwardFailure> {
        let text = |name| head.headers.get(name).and_then(|it| it.to_str().ok());
        let url = Uri::builder()
            .scheme(text("x-forwarded-proto").unwrap_or("http"))
            .authority(text(HOST.as_str()).unwrap_or(&self.upstream.routes[0].host))
            .path_and_query(head.uri.path_and_query().map_or("/", |it| it.as_str()));
        let mut request = Request::new(upload.clone().boxed_unsync());
        *request.uri_mut() = url.build().map_err(|it| ForwardFailure::Malformed(it.to_string()))?;
        (*request.method_mut(), *request.headers_mut()) =
            (head.method.clone(), head.headers.clone());
        // Code that was written for Workers trusts these headers.
        request.headers_mut().remove("cf-ipcountry");
        if let Some(address) = head.headers.get(REAL_IP) {
            request.headers_mut().insert("cf-connecting-ip", address.clone());
        }

        let call = self.node.functions.0.get().expect("the part of functions has set it");
        let mut response = call(function, request);
        // The function has a timeout of its own. That of the upstream limits the pauses of the client.
        loop {
            let before = upload.progress().at;
            let result = timeout(seconds(self.upstream.timeout_seconds), &mut response).await;
            let progress = upload.progress();
            match result {
                Ok(Err(_)) if progress.is_broken => return Err(ForwardFailure::Client),
                Ok(result) => return result.map_err(ForwardFailure::Function),
                Err(_) if progress.is_starved && progress.at == before => {
                    return Err(ForwardFailure::Client);
                }
                Err(_) => {}
            }
        }
    }
}
