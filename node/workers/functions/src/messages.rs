//! HTTP messages to and from a function. A character of a header is one byte, as the Fetch standard has it.

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response};

/// Headers that frame a message. The node sets them itself.
const FRAMING: [&str; 8] = [
    "connection",
    "content-length",
    "expect",
    "host",
    "keep-alive",
    "te",
    "transfer-encoding",
    "upgrade",
];

pub(crate) fn to_function(request: Request<Bytes>) -> isolate::Request {
    let (head, body) = request.into_parts();
    let (method, url) = (head.method.to_string(), head.uri.to_string());
    isolate::Request { method, url, headers: pairs(&head.headers), body: body.into() }
}

pub(crate) fn from_function(response: isolate::Response) -> Result<Response<Bytes>, String> {
    let mut made = Response::new(response.body.into());
    *made.status_mut() = response.status.try_into().map_err(|_range| "The status is invalid.")?;
    *made.headers_mut() = header_map(response.headers)?;
    Ok(made)
}

/// The request of a `fetch`. It asks for a response that is not compressed, because the function gets the bytes as they come.
pub(crate) fn to_web(request: isolate::Request) -> Result<Request<Bytes>, String> {
    let made = Request::builder().method(&*request.method).uri(request.url);
    let mut made = made.body(Bytes::from(request.body)).map_err(|it| it.to_string())?;
    *made.headers_mut() = header_map(request.headers)?;
    made.headers_mut().remove(http::header::ACCEPT_ENCODING);
    Ok(made)
}

pub(crate) fn from_web(response: Response<Bytes>) -> isolate::Response {
    let (head, body) = response.into_parts();
    isolate::Response {
        status: head.status.as_u16(),
        headers: pairs(&head.headers),
        body: body.into(),
    }
}

fn pairs(headers: &HeaderMap) -> Vec<(String, String)> {
    let text = |it: &HeaderValue| it.as_bytes().iter().copied().map(char::from).collect();
    headers.iter().map(|(name, value)| (name.to_string(), text(value))).collect()
}

fn header_map(pairs: Vec<(String, String)>) -> Result<HeaderMap, String> {
    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        let invalid = || format!("The header {name:?} is invalid.");
        let bytes = value.chars().map(u8::try_from).collect::<Result<Vec<_>, _>>();
        let value = HeaderValue::try_from(bytes.unwrap_or_else(|_| value.into_bytes()));
        let (name, value) = HeaderName::try_from(&name).ok().zip(value.ok()).ok_or_else(invalid)?;
        if !FRAMING.contains(&name.as_str()) {
            headers.try_append(name, value).map_err(|_full| "There are too many headers.")?;
        }
    }
    Ok(headers)
}
