//! Read consistency: the request headers that let replicas answer, and the matching response headers.

use std::time::Duration;

use axum::http::{HeaderMap, HeaderName, HeaderValue};
use entity::{Problem, ProblemClass};
use runtime::reads::{Consistency, FRESH_AGE_MAX, ReadSession, SessionStamp};
use serde_json::{Value, json};

use crate::Gateway;

/// `strong`, `session` or `eventual`.
const LEVEL: HeaderName = HeaderName::from_static("roost-consistency");

/// The token of a session, in requests and responses.
const SESSION: HeaderName = HeaderName::from_static("roost-session");

/// The staleness bound of an eventual read, in milliseconds.
const AGE_MAX: HeaderName = HeaderName::from_static("roost-max-age-ms");

/// The actual staleness of the response, in milliseconds.
const AGE: HeaderName = HeaderName::from_static("roost-age-ms");

/// A consistency header is invalid, or does not fit the level.
pub(crate) const CONSISTENCY_INVALID: ProblemClass =
    ProblemClass { status: 400, code: "consistency_invalid" };

/// The session token is forged, of another cluster, or from before a restore.
pub(crate) const SESSION_TOKEN_INVALID: ProblemClass =
    ProblemClass { status: 400, code: "session_token_invalid" };

/// A request that has chosen less than strong consistency.
pub(crate) struct RequestedConsistency {
    pub(crate) reads: ReadSession,
    consistency: Consistency,
}

impl RequestedConsistency {
    /// Parses the consistency headers. `None` means strong consistency.
    pub(crate) fn of(gateway: &Gateway, headers: &HeaderMap) -> Result<Option<Self>, Problem> {
        let [level, token, bound] = [LEVEL, SESSION, AGE_MAX].map(|it| only(headers, &it));
        let consistency = match (level?.unwrap_or("strong"), token?, bound?) {
            ("strong", None, None) => return Ok(None),
            ("session", token, None) => {
                Consistency::Session(token.map(|it| stamp(gateway, it)).transpose()?)
            }
            ("eventual", None, bound) => {
                let allowed = Duration::from_secs(gateway.stale_read_seconds).max(FRESH_AGE_MAX);
                let bound = bound.map(millis).transpose()?;
                Consistency::Eventual(Some(bound.map_or(allowed, |it| it.min(allowed))))
            }
            _ => {
                return Err(CONSISTENCY_INVALID.because(
                    "Roost-Consistency is strong, session or eventual. Roost-Session goes with session only, and \
                     Roost-Max-Age-Ms with eventual.",
                ));
            }
        };
        Ok(Some(Self { reads: ReadSession::new(gateway.client.node(), consistency), consistency }))
    }

    /// Adds the next token of the session, or the age of the answer.
    pub(crate) fn write_headers(&self, gateway: &Gateway, status: u16, headers: &mut HeaderMap) {
        let (name, value) = match self.consistency {
            Consistency::Session(_) => {
                let SessionStamp { life, micros } = self.reads.stamp();
                let stamp = format!("{life:x}.{micros:x}");
                let signature = gateway.driver.signer.sign(&signed(gateway, &stamp));
                (SESSION, format!("{stamp}.{signature}"))
            }
            Consistency::Eventual(_) if status >= 500 => return,
            Consistency::Eventual(_) => {
                (AGE, self.reads.age().as_micros().div_ceil(1_000).to_string())
            }
        };
        headers.insert(name, HeaderValue::try_from(value).expect("it is ASCII"));
    }
}

fn only<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Result<Option<&'a str>, Problem> {
    let mut values = headers.get_all(name).iter().map(HeaderValue::to_str);
    let first = values.next().transpose().ok().filter(|_| values.next().is_none());
    first.ok_or_else(|| CONSISTENCY_INVALID.because(format!("Send {name} once, in ASCII.")))
}

fn millis(text: &str) -> Result<Duration, Problem> {
    let refused =
        |_| CONSISTENCY_INVALID.because("Roost-Max-Age-Ms is a whole number of milliseconds.");
    text.parse().map(Duration::from_millis).map_err(refused)
}

/// The signed text of a token. A restored cluster may have the secret of the old one, but not its incarnation.
fn signed(gateway: &Gateway, stamp: &str) -> String {
    let metadata = gateway.client.router().metadata();
    format!("session {} {} {stamp}", metadata.cluster.name, metadata.incarnation())
}

fn stamp(gateway: &Gateway, token: &str) -> Result<SessionStamp, Problem> {
    let read = || {
        let (stamp, signature) = token.rsplit_once('.')?;
        let (life, micros) = stamp.split_once('.')?;
        let [life, micros] = [life, micros].map(|it| u64::from_str_radix(it, 16).ok());
        let is_ours = gateway.driver.signer.is_signed(&signed(gateway, stamp), signature);
        is_ours.then_some(SessionStamp { life: life?, micros: micros? })
    };
    read().ok_or_else(|| {
        SESSION_TOKEN_INVALID.because(
            "Roost-Session is no token of this cluster, or is from before a restore. Begin a new session without it.",
        )
    })
}

/// The headers of requests, for the `OpenAPI` document.
pub(crate) fn description() -> Value {
    json!({
        "Roost-Consistency": "`strong` (the default), `session` or `eventual`: whether a replica may answer a `GET`.",
        "Roost-Session": "With `session`: the value of this header in the last response.",
        "Roost-Max-Age-Ms": "With `eventual`: how old the answer may be. The response has its age in `Roost-Age-Ms`.",
    })
}
