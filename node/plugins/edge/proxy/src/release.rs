//! Releases: which version of an upstream gets a request, and the verdict on a canary.

use std::sync::Arc;
use std::time::Duration;

use axum::http::HeaderMap;
use cluster::request::Answer;
use edge::upstreams::api::{AbortCanary, AbortReason, Balancing, ClientKey, IDENTITY_HEADERS};
use entity::operation::Request;
use entity::{Caller, Command, Data, Release};

use crate::backend::UpstreamBackend;
use crate::balancer::{BalancingStrategy, CanarySample, CanaryVerdict, hash};
use crate::follower::catalog;
use crate::routes::has;

/// Coprime to 100: a hundred requests in a row get each percentile once, well mixed.
const STRIDE: u64 = 61;

/// Where a request goes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReleaseChoice {
    pub(crate) selection: BalancingStrategy,
    pub(crate) is_canary: bool,
    pub(crate) is_mirrored: bool,
}

impl UpstreamBackend {
    /// Decides by the headers that the server will see.
    pub(crate) fn choose(&self, headers: &HeaderMap) -> ReleaseChoice {
        let key = |key: &ClientKey| {
            let named = match key {
                ClientKey::Address => None,
                ClientKey::User => IDENTITY_HEADERS.iter().find_map(|it| headers.get(*it)),
                ClientKey::Header(name) => headers.get(name),
            };
            hash(named.or(headers.get("x-real-ip")).map_or(&[], |it| it.as_bytes()))
        };
        let (release, selection) = (&self.upstream.release, self.selection(key));
        if release.canary.is_none() && release.mirror.is_none() {
            return ReleaseChoice { selection, is_canary: false, is_mirrored: false };
        }
        let turn = self.trial.with(|it| {
            it.requests += 1;
            it.requests % 100 * STRIDE
        });
        let is_within = |number: u64, percent: u32| number % 100 < percent.into();
        let is_canary = release.canary.as_ref().is_some_and(|it| {
            it.header.as_ref().is_some_and(|it| has(headers, it))
                || is_within(it.sticky.as_ref().map_or(turn, key), it.percent)
        });
        let is_mirrored = release.mirror.as_ref().is_some_and(|it| is_within(turn, it.percent));
        ReleaseChoice { selection, is_canary, is_mirrored }
    }

    pub(crate) fn selection(&self, key: impl Fn(&ClientKey) -> u64) -> BalancingStrategy {
        match &self.upstream.balancing {
            Balancing::RoundRobin => BalancingStrategy::RoundRobin,
            Balancing::LeastConnections => BalancingStrategy::LeastConnections,
            Balancing::Hash(by) => BalancingStrategy::Hash(key(by)),
        }
    }

    /// Counts a request, and has the canary removed if it is worse. If that fails, the next verdict tries again.
    pub(crate) fn judge(self: &Arc<Self>, is_canary: bool, is_error: bool, took: Duration) {
        let Some(canary) = &self.upstream.release.canary else { return };
        let sample =
            CanarySample { is_canary, is_error, is_slow: took.as_millis() > canary.slow_ms.into() };
        let reason =
            match self.trial.with(|it| it.analysis.observe(sample, canary.tolerance_percent)) {
                None => return,
                Some(CanaryVerdict::Errors) => AbortReason::Errors,
                Some(CanaryVerdict::Latency) => AbortReason::Latency,
            };
        let abort =
            AbortCanary { name: self.upstream.name.clone(), revision: self.revision, reason };
        let request =
            Request { to: catalog(), tag: AbortCanary::TAG, body: abort.encoded(Release::NEWEST) };
        let client = self.node.client.clone();
        self.node.client.supervisor().spawn("proxy.canaries", async move {
            let is_done =
                matches!(client.command(Caller::Anyone, None, request).await, Answer::Outcome(_));
            tracing::warn!(upstream = abort.name, ?reason, is_done, "rolling back a canary");
        });
    }
}
