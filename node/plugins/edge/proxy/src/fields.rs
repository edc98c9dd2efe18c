//! Rewriting of JSON bodies. A body that cannot be rewritten does not pass: a rule may protect a field.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::body::Body as AxumBody;
use axum::http::header::{
    ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, RANGE, TRANSFER_ENCODING,
};
use axum::http::{HeaderMap, Response};
use edge::upstreams::api::{FieldAction, FieldRule, ProxyRoute};
use entity::{Problem, ProblemClass};
use futures::TryStreamExt;
use gateway::adapter::AdapterRequest;
use gateway::json::depth;
use gateway::problem::{BODY_INCOMPLETE, BODY_TOO_LARGE, MALFORMED_JSON, UNSUPPORTED_MEDIA_TYPE};
use hyper::body::Body as _;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Error, from_slice, from_str};
use tokio::time::timeout;

use crate::backend::read_whole;
use crate::http_cache::Body;

/// Longest body, in bytes: it is held in memory.
const BYTES_MAX: usize = 4 << 20;

/// Deepest nesting. Each level of arrays is read once more.
const DEPTH_MAX: usize = 32;

const STALLED: ProblemClass = ProblemClass { status: 408, code: "body_timeout" };

/// Applies the rules for requests, and asks for a response that can be rewritten.
pub(crate) async fn rewrite_request(
    route: &ProxyRoute,
    request: &mut AdapterRequest,
    body: AxumBody,
    pause_max: Duration,
) -> Result<AxumBody, Problem> {
    if !route.response_fields.is_empty() {
        request.head.headers.remove(ACCEPT_ENCODING);
        request.head.headers.remove(RANGE);
    }
    if route.request_fields.is_empty() {
        return Ok(body);
    }
    let (bytes, headers) = (read_steadily(body, pause_max).await?, &mut request.head.headers);
    if bytes.is_empty() {
        return Ok(AxumBody::empty());
    }
    // A server may read JSON whatever the type says.
    if !is_json(headers) || headers.contains_key(CONTENT_ENCODING) {
        return Err(UNSUPPORTED_MEDIA_TYPE.because("This route takes JSON that is not compressed."));
    }
    let text = rewrite(&bytes, &route.request_fields)
        .map_err(|why| MALFORMED_JSON.because(format!("The body is refused: {why}.")))?;
    headers.remove(TRANSFER_ENCODING);
    headers.insert(CONTENT_LENGTH, text.len().into());
    Ok(text.into())
}

/// Reads the body of a request for as long as it flows.
async fn read_steadily(body: AxumBody, pause_max: Duration) -> Result<Vec<u8>, Problem> {
    let announced = body.size_hint().lower();
    let (mut pieces, mut bytes) = (body.into_data_stream(), Vec::new());
    while announced.max(bytes.len() as u64) <= BYTES_MAX as u64 {
        match timeout(pause_max, pieces.try_next()).await {
            Ok(Ok(Some(piece))) => bytes.extend_from_slice(&piece),
            Ok(Ok(None)) => return Ok(bytes),
            Ok(Err(_)) => return Err(BODY_INCOMPLETE.because("The body has broken off.")),
            Err(_) => return Err(STALLED.because("The body has stalled. Nothing happened.")),
        }
    }
    Err(BODY_TOO_LARGE.because(format!("The body is longer than {BYTES_MAX} bytes.")))
}

/// Applies the rules for responses to one that is JSON.
pub(crate) async fn rewrite_response(
    route: &ProxyRoute,
    response: Response<Body>,
) -> Result<Response<Body>, String> {
    if !is_json(response.headers()) {
        return Ok(response);
    }
    let (mut head, body) = response.into_parts();
    let bytes = read_whole(body, BYTES_MAX).await.map_err(|it| it.to_string())?;
    for name in ["content-digest", "content-length", "content-md5", "digest", "etag", "repr-digest"]
    {
        head.headers.remove(name);
    }
    if bytes.is_empty() {
        return Ok(Response::from_parts(head, crate::http_cache::empty()));
    }
    let text = rewrite(&bytes, &route.response_fields)?;
    Ok(Response::from_parts(head, crate::http_cache::body(text)))
}

fn is_json(headers: &HeaderMap) -> bool {
    let types = headers.get_all(CONTENT_TYPE).iter().filter_map(|it| it.to_str().ok());
    let mut types = types.filter_map(|it| it.split(';').next()).map(|it| it.trim().to_lowercase());
    types.any(|it| it.ends_with("/json") || it.ends_with("+json"))
}

/// Applies rules to the fields of a JSON body.
///
/// # Errors
///
/// Why the body cannot be read or changed.
pub fn rewrite(body: &[u8], rules: &[FieldRule]) -> Result<String, String> {
    if depth(body) > DEPTH_MAX {
        return Err(format!("it is nested more than {DEPTH_MAX} deep"));
    }
    let rewritten = from_slice::<Box<RawValue>>(body).and_then(|value| {
        rules.iter().try_fold(value, |value, rule| apply(&value, &rule.field, &rule.action))
    });
    rewritten.map(|it| it.get().to_owned()).map_err(|error| error.to_string())
}

/// Values are kept as text, so that numbers of any size stay as they are.
fn apply(value: &RawValue, field: &str, action: &FieldAction) -> Result<Box<RawValue>, Error> {
    let text = value.get();
    if text.starts_with('[') {
        let items =
            from_str::<Vec<&RawValue>>(text)?.into_iter().map(|it| apply(it, field, action));
        return to_raw_value(&items.collect::<Result<Vec<_>, _>>()?);
    }
    if !text.starts_with('{') {
        let is_set = matches!(action, FieldAction::Set(_));
        let lost = || serde::de::Error::custom(format_args!("{field} has no object to be set in"));
        return if is_set { Err(lost()) } else { Ok(value.to_owned()) };
    }
    let mut object: BTreeMap<String, Box<RawValue>> = from_str(text)?;
    let (name, rest) = field.split_once('.').map_or((field, None), |it| (it.0, Some(it.1)));
    // Some servers read names in any letter case, Go's also `ſ` as `s`.
    let mut take = |name: &str| {
        let fold = |it: &str| it.to_lowercase().to_uppercase();
        let name = fold(name);
        object.extract_if(.., |it, _| fold(it) == name).collect::<Vec<_>>()
    };
    let mut found = take(name);
    match action {
        FieldAction::Set(_) if found.is_empty() => found.push((name.to_owned(), from_str("{}")?)),
        FieldAction::Rename(to) if rest.is_none() && !found.is_empty() => drop(take(to)),
        FieldAction::Remove | FieldAction::Set(_) | FieldAction::Rename(_) => {}
    }
    match (rest, action) {
        (Some(rest), _) => {
            for (name, inner) in found {
                object.insert(name, apply(&inner, rest, action)?);
            }
        }
        (None, FieldAction::Remove) => {}
        (None, FieldAction::Set(new)) => {
            drop(object.insert(name.to_owned(), from_str(new.text())?));
        }
        (None, FieldAction::Rename(to)) => {
            object.extend(found.into_iter().map(|it| (to.clone(), it.1)));
        }
    }
    to_raw_value(&object)
}
