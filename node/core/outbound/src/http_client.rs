//! The HTTP client of activities and workers, which tells a failure that is worth a retry from a permanent one.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use entity::Time;
use entity::activity::Failure;
use hyper::header::{CONTENT_TYPE, HeaderName, HeaderValue, RETRY_AFTER};
use hyper::{HeaderMap, Method, Request, Response, Uri};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::client::{Egress, FetchError, WebClient, retry_after};

/// Default for the longest body of a response, in bytes. Hundreds of attempts may read one at once.
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// Longest delay that a `Retry-After` can ask for.
const RETRY_AFTER_MAX: Duration = Duration::from_hours(24);

/// Most bytes of a response that an error quotes.
const QUOTED_BYTES_MAX: usize = 500;

/// A segment of a path, or a value of a query, counts as a secret by itself from this length on, in bytes.
const SECRET_BYTES_MIN: usize = 12;

/// Sends HTTP requests from activities and workers. Clones share connections, and redirects are not followed.
///
/// It reaches private addresses too, so take URLs from the configuration and not from users. It has no time limit of its
/// own: the timeout of the attempt ends a request. Its errors leave out the URL, which may have a secret.
#[derive(Clone)]
pub struct HttpClient {
    web: WebClient,
    /// The time of day, for a `Retry-After` with a date.
    now: Arc<dyn Fn() -> Time + Send + Sync>,
    headers: HeaderMap,
    response_bytes_max: usize,
}

impl HttpClient {
    /// A client with connections of its own. `now` tells the time of day.
    pub fn new(egress: &Egress, now: impl Fn() -> Time + Send + Sync + 'static) -> Self {
        Self {
            web: egress.client(None),
            now: Arc::new(now),
            headers: HeaderMap::new(),
            response_bytes_max: RESPONSE_BYTES_MAX,
        }
    }

    /// A clone that sends a header, such as `authorization`, with each request. An invalid one is a permanent failure.
    pub fn with_header(&self, name: &str, value: &str) -> Result<Self, Failure> {
        let (name, mut value) = header(name, value)?;
        value.set_sensitive(true);
        let mut client = self.clone();
        client.headers.insert(name, value);
        Ok(client)
    }

    /// A clone that reads bodies of up to this many bytes, and not 1 MiB.
    #[must_use]
    pub fn with_response_bytes_max(&self, response_bytes_max: usize) -> Self {
        Self { response_bytes_max, ..self.clone() }
    }

    /// Parses a URL. The error says what was expected.
    pub fn parse_url(url: &str) -> Result<Uri, &'static str> {
        // A user name and a password would be dropped without notice.
        let is_usable = |url: &Uri| {
            matches!(url.scheme_str(), Some("http" | "https"))
                && url
                    .authority()
                    .is_some_and(|it| !it.host().is_empty() && !it.as_str().contains('@'))
        };
        url.parse()
            .ok()
            .filter(is_usable)
            .ok_or("expected an http or https URL without a user name")
    }

    /// Sends any request, and returns the response, whatever its status.
    pub async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, FetchError> {
        let (response, is_truncated) = self.fetch(request).await?;
        (!is_truncated).then_some(response).ok_or(FetchError::Size)
    }

    /// Posts JSON with the header `Idempotency-Key: key`, and reads the JSON of a 2xx response. An empty body counts as
    /// `null`, and the output `()` takes any body.
    ///
    /// # Errors
    ///
    /// [`Failure::Permanent`] for an invalid request, and for a 4xx other than 408, 409, 425 and 429. All else may have had an
    /// effect or may pass, and is [`Failure::Retry`], with the delay of `Retry-After`. A server answers 409 while an earlier
    /// request with the same key is still in progress.
    pub async fn post_json<Output: DeserializeOwned>(
        &self,
        url: &str,
        body: &(impl Serialize + ?Sized),
        key: impl AsRef<str>,
    ) -> Result<Output, Failure> {
        let json = serde_json::to_string(body);
        let json =
            json.map_err(|it| Failure::Permanent(format!("the request has no JSON: {it}")))?;
        let read = |json: &[u8]| {
            let unit = (size_of::<Output>() == 0).then(|| serde_json::from_slice(b"null").ok());
            unit.flatten().map_or_else(|| serde_json::from_slice(json), Ok)
        };
        self.post_json_text(url, json, key.as_ref(), read).await
    }

    /// As [`HttpClient::post_json`], for a body that is JSON already, and with a function that reads the response.
    pub async fn post_json_text<Output>(
        &self,
        url: &str,
        json: String,
        key: &str,
        read: impl FnOnce(&[u8]) -> serde_json::Result<Output>,
    ) -> Result<Output, Failure> {
        let url = Self::parse_url(url).map_err(|why| Failure::Permanent(why.to_owned()))?;
        let body = self.post(&url, json, key).await?;
        read(if body.is_empty() { b"null" } else { &body }).map_err(|error| {
            let error = quote(&error.to_string(), &url);
            Failure::retry(format_args!(
                "the request has succeeded, and its response is unreadable: {error}"
            ))
        })
    }

    /// Returns the body of a 2xx response.
    async fn post(&self, url: &Uri, json: String, key: &str) -> Result<Bytes, Failure> {
        let mut request = Request::new(Bytes::from(json));
        (*request.method_mut(), *request.uri_mut()) = (Method::POST, url.clone());
        request.headers_mut().extend([
            (CONTENT_TYPE, HeaderValue::from_static("application/json")),
            header("idempotency-key", key)?,
        ]);
        let (response, is_truncated) = self.fetch(request).await?;

        let status = response.status();
        if status.is_success() {
            return if is_truncated {
                Err(FetchError::Size.into())
            } else {
                Ok(response.into_body())
            };
        }
        let body = quote(&String::from_utf8_lossy(response.body()), url);
        let error = if body.is_empty() { status.to_string() } else { format!("{status}: {body}") };
        if status.is_client_error() && !matches!(status.as_u16(), 408 | 409 | 425 | 429) {
            return Err(Failure::Permanent(error));
        }
        let delay = response.headers().get(RETRY_AFTER).and_then(|it| it.to_str().ok());
        let after = retry_after(delay, (self.now)()).map(|it| it.min(RETRY_AFTER_MAX));
        Err(Failure::Retry { error, after })
    }

    /// Also returns whether the body was truncated.
    async fn fetch(
        &self,
        mut request: Request<Bytes>,
    ) -> Result<(Response<Bytes>, bool), FetchError> {
        request.headers_mut().extend(self.headers.clone());
        self.web.fetch_start(request, self.response_bytes_max, Duration::MAX).await
    }
}

impl fmt::Debug for HttpClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HttpClient(..)")
    }
}

fn header(name: &str, value: &str) -> Result<(HeaderName, HeaderValue), Failure> {
    let invalid =
        || Failure::Permanent(format!("the header {name:?} has an invalid name or value"));
    name.parse().ok().zip(value.parse().ok()).ok_or_else(invalid)
}

/// The beginning of a text of the server, for an error. Servers often repeat the URL, so its secrets are masked.
fn quote(text: &str, url: &Uri) -> String {
    let whole = [url.path(), url.query().unwrap_or_default()];
    let pieces = whole.into_iter().flat_map(|it| it.split(['/', '&', '=']));
    let secrets = whole.into_iter().filter(|it| it.len() > 1);
    let secrets = secrets.chain(pieces.filter(|it| it.len() >= SECRET_BYTES_MIN));
    let text = secrets.fold(text.trim().to_owned(), |text, it| text.replace(it, "***"));
    text[..text.floor_char_boundary(QUOTED_BYTES_MAX)].to_owned()
}
