//! Requests to notification services, and their answers as outcomes of a delivery.

use std::error::Error;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::SettingError;
use entity::Time;
use http_body_util::{BodyExt, Collected, Full, Limited};
use hyper::header::{CONTENT_TYPE, HeaderMap, RETRY_AFTER};
use hyper::{Request, StatusCode};
use hyper_util::client::legacy::connect::{CaptureConnection, capture_connection};
use outbound::{ConnectionPool, Egress, ForbiddenAddress, Guard, PoolOptions};
use rustls::pki_types::CertificateDer;
use serde::Deserialize;
use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::dependencies::SenderDependencies;
use crate::message::SendFailure;
use crate::settings::trusting;

/// Longest answer that is read, in bytes. Services say in a few words what is wrong.
const ANSWER_BYTES_MAX: usize = 16 << 10;

/// Longest wait that a service can request.
const RETRY_AFTER_MAX: Duration = Duration::from_hours(24);

/// Idle timeout of a connection. Apple recommends keeping connections for hours.
const IDLE_MAX: Duration = Duration::from_hours(1);

/// Idle timeout for connections to hosts that users choose, of which there may be many.
const GUARDED_IDLE_MAX: Duration = Duration::from_secs(90);

/// Ping interval of HTTP/2 connections.
const PING_PERIOD: Duration = Duration::from_secs(45);

/// HTTP client for push and message providers.
pub(crate) struct ProviderClient {
    client: ConnectionPool<Full<Bytes>>,
    ports: SenderDependencies,
}

pub(crate) struct ProviderResponse {
    pub(crate) status: StatusCode,
    pub(crate) retry_after: Option<Duration>,
    pub(crate) body: Bytes,
    connection: CaptureConnection,
}

impl ProviderClient {
    /// A client that trusts these authorities besides the public ones. With a guard, it connects only where that permits.
    pub(crate) fn new(
        ports: &SenderDependencies,
        roots: &[CertificateDer<'static>],
        guard: Option<Arc<Guard>>,
    ) -> Result<Self, SettingError> {
        let idle_max = if guard.is_some() { GUARDED_IDLE_MAX } else { IDLE_MAX };
        let (lookup, ping_period) = (Arc::clone(&ports.lookup), Some(PING_PERIOD));
        let options =
            PoolOptions { lookup, guard, idle_max, ping_period, ..PoolOptions::default() };
        let client = Egress { context: ports.context.clone(), tls: trusting(roots)? }.pool(options);
        Ok(Self { client, ports: ports.clone() })
    }

    /// Sends a request, and reads what is answered.
    pub(crate) async fn send(
        &self,
        mut request: Request<Full<Bytes>>,
    ) -> Result<ProviderResponse, SendFailure> {
        let connection = capture_connection(&mut request);
        let exchange = async {
            let (head, body) = self.client.request(request).await?.into_parts();
            // The status is enough if the body is missing.
            let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await;
            Ok::<_, hyper_util::client::legacy::Error>((
                head,
                body.map_or_default(Collected::to_bytes),
            ))
        };
        match timeout(self.ports.deadline, exchange).await {
            Ok(Ok((head, body))) => {
                let retry_after = retry_after(&head.headers, (self.ports.clock)().micros());
                Ok(ProviderResponse { status: head.status, retry_after, body, connection })
            }
            Ok(Err(error)) => Err(failure(&error)),
            Err(_elapsed) => {
                abandon(&connection);
                Err(SendFailure::later("no answer in time"))
            }
        }
    }
}

impl ProviderResponse {
    /// The next request gets another connection.
    pub(crate) fn abandon_connection(&self) {
        abandon(&self.connection);
    }

    /// A retryable failure: retry at the time that the service has named, or else after this delay.
    pub(crate) fn later(&self, otherwise: Option<Duration>) -> SendFailure {
        SendFailure::Later { why: self.to_string(), after: self.retry_after.or(otherwise) }
    }
}

impl fmt::Display for ProviderResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        /// Enough for a sentence.
        const CHARS_MAX: usize = 200;
        let text = String::from_utf8_lossy(&self.body);
        let text: String = text.chars().filter(|it| !it.is_control()).take(CHARS_MAX).collect();
        write!(f, "status {}: {text}", self.status.as_u16())
    }
}

fn abandon(connection: &CaptureConnection) {
    if let Some(connection) = connection.connection_metadata().as_ref() {
        connection.poison();
    }
}

fn failure(error: &(dyn Error + 'static)) -> SendFailure {
    if error.is::<ForbiddenAddress>() {
        return SendFailure::Refused(error.to_string());
    }
    // The root cause is the most informative one.
    error.source().map_or_else(|| SendFailure::later(error), failure)
}

/// Parses `Retry-After`: seconds, or a date.
fn retry_after(headers: &HeaderMap, now_micros: u64) -> Option<Duration> {
    let header = headers.get(RETRY_AFTER).and_then(|it| it.to_str().ok());
    outbound::retry_after(header, Time(now_micros)).map(|it| it.min(RETRY_AFTER_MAX))
}

impl fmt::Debug for ProviderClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Http")
    }
}

// Access tokens of OAuth 2.0 (RFC 6749): fetched when they are needed, and kept until shortly before they expire.

/// Time before its expiry at which an access token is replaced.
const MARGIN: Duration = Duration::from_mins(5);

/// An access token and its end. Locked while one is fetched, so that others wait for it.
#[derive(Default)]
pub(crate) struct AccessToken(Mutex<Option<(String, Time)>>);

/// A token endpoint's response.
#[derive(Deserialize)]
struct TokenResponse {
    access_token: String,
    expires_in: u32,
}

impl AccessToken {
    /// The cached token. If it is about to expire, the form that `grant` makes is posted to `url` for a new one.
    pub(crate) async fn get(
        &self,
        http: &ProviderClient,
        url: &str,
        now: Time,
        grant: impl FnOnce() -> Result<String, SendFailure>,
    ) -> Result<String, SendFailure> {
        let mut token = self.0.lock().await;
        if let Some((text, until)) = &*token
            && now + MARGIN < *until
        {
            return Ok(text.clone());
        }
        let request = Request::post(url)
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(Full::new(Bytes::from(grant()?)));
        let request = request.map_err(|error| SendFailure::Misconfigured(error.to_string()))?;
        let answer = http.send(request).await?;
        let Ok(granted) = serde_json::from_slice::<TokenResponse>(&answer.body) else {
            return Err(match answer.status.as_u16() {
                429 | 500.. => answer.later(None),
                // Errors do not quote the grant.
                400.. => SendFailure::Misconfigured(format!("no access token: {answer}")),
                // The body may have a token, which must not be logged.
                status => SendFailure::later(format!("no access token: status {status}")),
            });
        };
        let until = now + Duration::from_secs(granted.expires_in.into());
        *token = Some((granted.access_token.clone(), until));
        Ok(granted.access_token)
    }

    /// Forgets a token that was refused, unless another one has taken its place.
    pub(crate) async fn forget(&self, refused: &str) {
        self.0.lock().await.take_if(|it| it.0 == refused);
    }
}

/// Fields as a form. Empty ones are left out.
pub(crate) fn form(fields: &[(&str, &str)]) -> String {
    let given = fields.iter().filter(|it| !it.1.is_empty());
    form_urlencoded::Serializer::new(String::new()).extend_pairs(given).finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_say_how_long_to_wait() {
        // 1994-11-06T08:49:37Z
        const NOW: u64 = 784_111_777_000_000;
        let cases = [
            ("7", Some(7)),
            ("999999999", Some(86_400)),
            ("Sun, 06 Nov 1994 08:50:37 GMT", Some(60)),
            ("Sun, 06 Nov 1994 08:48:37 GMT", Some(0)),
            ("soon", None),
            ("-1", None),
        ];
        for (text, expected) in cases {
            let headers = [(RETRY_AFTER, text.parse().unwrap())].into_iter().collect();
            let found = retry_after(&headers, NOW).map(|it| it.as_secs());
            assert_eq!(found, expected, "{text}");
        }
    }
}
