//! The client of a request as rules identify it, and the rate limit headers of its responses.

use std::fmt::Write;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use base::limits::api::{CounterId, Part, SetLimit};
use base::limits::meter::RateLimitVerdict;
use base::limits::network::Network;
use entity::digest::sha256;
use entity::{Id, Time};
use tasks::Shared;

use super::rules::CompiledRule;
use crate::admission::LimitTarget;
use crate::authentication::bearer_text;
use crate::cookie;
use crate::delegation::named_user;
use crate::peer::ForwardedClient;

/// Path of the route that registers accounts.
const REGISTRATION: &str = "/v2/accounts";

/// Client of a request or of a WebSocket connection.
#[derive(Clone, Debug)]
pub struct RequestClient {
    pub(crate) address: IpAddr,
    pub(crate) is_relayed: bool,
    pub(crate) is_secure: bool,
    pub(crate) token: Option<Arc<str>>,
    /// The external id of the user on whose behalf it asks to act.
    pub(crate) acts_for: Option<Arc<str>>,
    pub(super) quotas: QuotaStatuses,
}

/// The attributes of a request that are known so far.
#[derive(Clone, Copy, Debug)]
pub(super) struct LimitedRequest<'a> {
    pub(super) target: LimitTarget<'a>,
    pub(super) account: Option<Id>,
}

impl RequestClient {
    /// The client that has sent these headers from an address.
    pub(crate) fn new(peer: &ForwardedClient, headers: &HeaderMap) -> Self {
        let token = bearer_text(headers).ok().flatten().or_else(|| cookie::token(headers));
        Self {
            token: token.map(Into::into),
            acts_for: named_user(headers),
            quotas: QuotaStatuses::reported(),
            ..Self::of_peer(peer)
        }
    }

    /// The client of a connection that is no HTTP request and has sent no token yet. It gets no rate limit headers.
    pub fn of_socket(address: IpAddr) -> Self {
        Self {
            address,
            is_relayed: false,
            is_secure: false,
            token: None,
            acts_for: None,
            quotas: QuotaStatuses::default(),
        }
    }

    /// As [`RequestClient::of_socket`], for a connection that began with an HTTP request.
    pub fn of_peer(peer: &ForwardedClient) -> Self {
        let ForwardedClient { address, is_secure, is_relayed, .. } = *peer;
        Self { is_relayed, is_secure, ..Self::of_socket(address) }
    }

    /// Whether the exempt networks of rules apply to a request. A registration that a proxy on this machine forwards is
    /// never exempt: otherwise a proxy that is missing in `trusted_proxies` would turn the limit off.
    pub(super) fn may_be_exempt(&self, target: LimitTarget<'_>) -> bool {
        !(self.is_relayed && self.address.is_loopback() && target.path == REGISTRATION)
    }

    /// The client of a line of a bulk request. It gets no rate limit headers.
    pub(crate) fn without_headers(&self) -> Self {
        Self { quotas: QuotaStatuses::default(), ..self.clone() }
    }

    /// The client with a token that is not in the usual headers.
    pub(crate) fn with_token(&self, token: &str) -> Self {
        Self { token: Some(token.into()), ..self.clone() }
    }

    /// Replaces the client's token. An empty one means none.
    pub fn identify(&mut self, token: &str) {
        self.token = Some(token).filter(|it| !it.is_empty()).map(Into::into);
    }
}

impl LimitedRequest<'_> {
    /// The request's counter under a rule; `None` if it lacks an attribute by which the rule counts.
    pub(super) fn counter(&self, visitor: &RequestClient, rule: &SetLimit) -> Option<CounterId> {
        let mut subject = Vec::with_capacity(192);
        add(&mut subject, rule.name.as_str().as_bytes());
        for part in &rule.by {
            match part {
                Part::Address => {
                    add(&mut subject, &Network::of_client(visitor.address).bytes());
                }
                Part::Account => add(&mut subject, &self.account?.0.to_be_bytes()),
                Part::Token => add(&mut subject, visitor.token.as_ref()?.as_bytes()),
                Part::Route => {
                    add(&mut subject, self.target.method.as_bytes());
                    add(&mut subject, crate::prefix::stable(self.target.path).as_bytes());
                }
                // Handles are case-insensitive.
                Part::Handle => {
                    add(&mut subject, self.target.handle?.to_ascii_lowercase().as_bytes());
                }
            }
        }
        let digest = sha256(&subject);
        let id = digest.first_chunk().expect("a digest has 32 bytes");
        Some(CounterId(Id(u128::from_be_bytes(*id))))
    }
}

/// Appends a length-prefixed part, so that different subjects never have the same bytes.
fn add(subject: &mut Vec<u8>, part: &[u8]) {
    subject.extend_from_slice(&(part.len() as u64).to_be_bytes());
    subject.extend_from_slice(part);
}

// Rate limit headers of responses: `RateLimit-Policy` and `RateLimit` (draft-ietf-httpapi-ratelimit-headers-11),
// and the older `X-RateLimit-Limit`, `-Remaining` and `-Reset`.

const POLICY: HeaderName = HeaderName::from_static("ratelimit-policy");
const RATE_LIMIT: HeaderName = HeaderName::from_static("ratelimit");
const LIMIT: HeaderName = HeaderName::from_static("x-ratelimit-limit");
const REMAINING: HeaderName = HeaderName::from_static("x-ratelimit-remaining");
const RESET: HeaderName = HeaderName::from_static("x-ratelimit-reset");

/// A client's quota under one rule.
#[derive(Debug)]
pub(super) struct QuotaStatus {
    rule: Arc<CompiledRule>,
    remaining: u64,
    reset_seconds: u64,
    is_refused: bool,
}

/// A client's quotas under all applied rules. Clones share state.
#[derive(Clone, Debug, Default)]
pub(super) struct QuotaStatuses(Option<Arc<Shared<Vec<QuotaStatus>>>>);

impl QuotaStatus {
    pub(super) fn of(rule: &Arc<CompiledRule>, verdict: &RateLimitVerdict) -> Self {
        let remaining = verdict.remaining.min(rule.rule.limit.into());
        let reset_seconds = seconds(verdict.reset.max(verdict.retry_after));
        Self { rule: Arc::clone(rule), remaining, reset_seconds, is_refused: false }
    }

    /// The client is not counted.
    pub(super) fn untouched(rule: &Arc<CompiledRule>) -> Self {
        let remaining = rule.quota.capacity().min(rule.rule.limit.into());
        let reset_seconds = seconds(rule.quota.window());
        Self { rule: Arc::clone(rule), remaining, reset_seconds, is_refused: false }
    }

    /// The client is refused, and may come back later.
    pub(super) fn refused(rule: &Arc<CompiledRule>, reset_seconds: u64) -> Self {
        Self { rule: Arc::clone(rule), remaining: 0, reset_seconds, is_refused: true }
    }
}

impl QuotaStatuses {
    /// Statuses that the response will report in its headers.
    pub(super) fn reported() -> Self {
        Self(Some(Arc::new(Shared::new(Vec::new()))))
    }

    /// Records a status, if the response reports them.
    pub(super) fn note(&self, standing: impl FnOnce() -> QuotaStatus) {
        if let Some(all) = &self.0 {
            all.with(|it| it.push(standing()));
        }
    }

    pub(super) fn write(&self, headers: &mut HeaderMap, now: Time) {
        let Some(all) = &self.0 else { return };
        all.with(|all| {
            // A client that obeys the tightest quota obeys all.
            let tightest = all.iter().min_by_key(|it| (!it.is_refused, it.remaining));
            if let Some(tightest) = tightest {
                write(all, tightest, headers, now);
            }
        });
    }
}

fn write(all: &[QuotaStatus], tightest: &QuotaStatus, headers: &mut HeaderMap, now: Time) {
    let policy = if let [only] = all {
        only.rule.policy.clone()
    } else {
        let policies = all.iter().map(|it| it.rule.policy.as_bytes());
        let policies = policies.collect::<Vec<_>>().join(&b", "[..]);
        HeaderValue::from_bytes(&policies).expect("each was one")
    };
    let mut standing = String::with_capacity(48 * all.len());
    for QuotaStatus { rule, remaining, reset_seconds, .. } in all {
        if !standing.is_empty() {
            standing.push_str(", ");
        }
        standing.push_str(&rule.standing_prefix);
        write!(standing, "{remaining};t={reset_seconds}").expect("a string takes any text");
    }
    headers.insert(POLICY, policy);
    headers.insert(RATE_LIMIT, HeaderValue::from_str(&standing).expect("names are ASCII"));
    headers.insert(LIMIT, tightest.rule.limit.clone());
    headers.insert(REMAINING, HeaderValue::from(tightest.remaining));
    // Unix time in seconds, rounded up.
    let reset = (now + Duration::from_secs(tightest.reset_seconds)).micros().div_ceil(1_000_000);
    headers.insert(RESET, HeaderValue::from(reset));
    if tightest.is_refused {
        headers.insert(header::RETRY_AFTER, HeaderValue::from(tightest.reset_seconds));
    }
}

/// A wait in whole seconds, rounded up to at least one.
pub(super) fn seconds(wait: Duration) -> u64 {
    (wait.as_secs() + u64::from(wait.subsec_nanos() > 0)).max(1)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn subjects_are_told_apart_by_what_the_rule_names() {
        let rule = |by: &str| {
            let text = format!(r#"{{"name": "a", "limit": 1, "by": [{by}]}}"#);
            serde_json::from_str::<SetLimit>(&text).expect("a rule")
        };
        let visitor = |address: &str, token: &str| {
            let mut visitor = RequestClient::of_socket(address.parse().expect("an address"));
            visitor.identify(token);
            visitor
        };
        let asked = |path, account: u128, handle| LimitedRequest {
            target: LimitTarget { method: "GET", path, handle },
            account: Some(Id(account)).filter(|it| it.0 > 0),
        };
        let all = [
            (visitor("1.1.1.1", "s"), asked("/a", 1, Some("ann"))),
            (visitor("1.1.1.2", "s"), asked("/a", 1, Some("Ann"))),
            (visitor("1.1.1.1", "t"), asked("/a", 2, Some("ben"))),
            (visitor("1.1.1.1", "t"), asked("/b", 2, Some("ben"))),
            (visitor("1.1.1.1", ""), asked("/b", 0, None)),
        ];
        // How many counters there are, and how many requests have none.
        let cases = [
            ("", 1, 0),
            ("\"address\"", 2, 0),
            ("\"account\"", 2, 1),
            ("\"token\"", 2, 1),
            ("\"route\"", 2, 0),
            ("\"handle\"", 2, 1),
            ("\"handle\", \"address\"", 3, 1),
            ("\"address\", \"route\"", 3, 0),
        ];
        for (by, counters, without) in cases {
            let found: Vec<_> = all.iter().map(|(who, it)| it.counter(who, &rule(by))).collect();
            let different: BTreeSet<_> = found.iter().flatten().collect();
            let missing = found.iter().filter(|it| it.is_none()).count();
            assert_eq!((different.len(), missing), (counters, without), "{by}");
        }
    }
}
