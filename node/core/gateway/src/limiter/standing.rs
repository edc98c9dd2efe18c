//! Rate limit headers of responses: `RateLimit-Policy` and `RateLimit` (draft-ietf-httpapi-ratelimit-headers-11),
//! and the older `X-RateLimit-Limit`, `-Remaining` and `-Reset`.

use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use base::limits::meter::RateLimitVerdict;
use entity::Time;
use tasks::Shared;

use super::rules::CompiledRule;

const POLICY: HeaderName = HeaderName::from_static("ratelimit-policy");
const RATE_LIMIT: HeaderName = HeaderName::from_static("ratelimit");
const LIMIT: HeaderName = HeaderName::from_static("x-ratelimit-limit");
const REMAINING: HeaderName = HeaderName::from_static("x-ratelimit-remaining");
const RESET: HeaderName = HeaderName::from_static("x-ratelimit-reset");

/// How a client stands under one rule.
#[derive(Debug)]
pub(super) struct QuotaStatus {
    rule: Arc<CompiledRule>,
    remaining: u64,
    reset_seconds: u64,
    is_refused: bool,
}

/// How a client stands under all rules that were applied. Clones share state.
#[derive(Clone, Debug, Default)]
pub(super) struct QuotaStatuses(Option<Arc<Shared<Vec<QuotaStatus>>>>);

impl QuotaStatus {
    /// The standing after a verdict.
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
    /// Standings that the response will report in its headers.
    pub(super) fn reported() -> Self {
        Self(Some(Arc::new(Shared::new(Vec::new()))))
    }

    /// Records a standing, if the response reports them.
    pub(super) fn note(&self, standing: impl FnOnce() -> QuotaStatus) {
        if let Some(all) = &self.0 {
            all.with(|it| it.push(standing()));
        }
    }

    /// Writes the headers.
    pub(super) fn write(&self, headers: &mut HeaderMap, now: Time) {
        let Some(all) = &self.0 else { return };
        all.with(|all| {
            // A client that keeps to the tightest one keeps to all.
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
        let comma = if standing.is_empty() { "" } else { ", " };
        let name = &rule.rule.name;
        write!(standing, "{comma}\"{name}\";r={remaining};t={reset_seconds}")
            .expect("a string takes any text");
    }
    headers.insert(POLICY, policy);
    headers.insert(RATE_LIMIT, HeaderValue::from_str(&standing).expect("names are ASCII"));
    headers.insert(LIMIT, HeaderValue::from(tightest.rule.rule.limit));
    headers.insert(REMAINING, HeaderValue::from(tightest.remaining));
    // In whole seconds since 1970, and not before the time has come.
    let reset = (now + Duration::from_secs(tightest.reset_seconds)).micros().div_ceil(1_000_000);
    headers.insert(RESET, HeaderValue::from(reset));
    if tightest.is_refused {
        headers.insert(header::RETRY_AFTER, HeaderValue::from(tightest.reset_seconds));
    }
}

/// Whole seconds until something has certainly come: at least one.
pub(super) fn seconds(wait: Duration) -> u64 {
    (wait.as_secs() + u64::from(wait.subsec_nanos() > 0)).max(1)
}
