//! HTTP messages to and from a function. Headers are UTF-8, as on Workers; other bytes are read as Latin-1.

use bytes::Bytes;
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_LENGTH};
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response};
use isolate::BODY_BYTES_MAX;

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

/// The response to a `HEAD` may say how long the body would be.
pub(crate) fn from_function(
    response: isolate::Response,
    is_head: bool,
) -> Result<Response<Bytes>, String> {
    let length = response.headers.iter().find(|it| is_head && CONTENT_LENGTH == *it.0);
    let length = length.and_then(|it| it.1.parse::<u64>().ok());
    let mut made = Response::new(response.body.into());
    *made.status_mut() = response.status.try_into().map_err(|_range| "The status is invalid.")?;
    *made.headers_mut() = header_map(response.headers)?;
    made.headers_mut().extend(length.map(|it| (CONTENT_LENGTH, it.into())));
    Ok(made)
}

/// The request of a `fetch`. It asks for a response that is not compressed.
pub(crate) fn to_web(request: isolate::Request) -> Result<Request<Bytes>, String> {
    let made = Request::builder().method(&*request.method).uri(request.url);
    let mut made = made.body(Bytes::from(request.body)).map_err(|it| it.to_string())?;
    *made.headers_mut() = header_map(request.headers)?;
    made.headers_mut().remove(ACCEPT_ENCODING);
    Ok(made)
}

/// Some servers compress unasked.
pub(crate) fn from_web(response: Response<Bytes>) -> Result<isolate::Response, String> {
    let (mut head, mut body) = response.into_parts();
    if !body.is_empty()
        && let Some(coding) = head.headers.remove(CONTENT_ENCODING)
    {
        let plain = web_pages::decompress(coding.to_str().ok(), &body, BODY_BYTES_MAX + 1);
        let plain = plain
            .filter(|it| it.len() <= BODY_BYTES_MAX)
            .ok_or("the response cannot be decompressed")?;
        body = plain.into_owned().into();
        head.headers.remove(CONTENT_LENGTH);
    }
    Ok(isolate::Response {
        status: head.status.as_u16(),
        headers: pairs(&head.headers),
        body: body.into(),
    })
}

fn pairs(headers: &HeaderMap) -> Vec<(String, String)> {
    let text = |it: &HeaderValue| {
        let latin = |_| it.as_bytes().iter().copied().map(char::from).collect();
        str::from_utf8(it.as_bytes()).map_or_else(latin, str::to_owned)
    };
    headers.iter().map(|(name, value)| (name.to_string(), text(value))).collect()
}

fn header_map(pairs: Vec<(String, String)>) -> Result<HeaderMap, String> {
    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        let invalid = || format!("The header {name:?} is invalid.");
        let value = HeaderValue::try_from(value);
        let (name, value) = HeaderName::try_from(&name).ok().zip(value.ok()).ok_or_else(invalid)?;
        if !FRAMING.contains(&name.as_str()) {
            headers.try_append(name, value).map_err(|_full| "There are too many headers.")?;
        }
    }
    Ok(headers)
}
