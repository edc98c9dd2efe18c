//! Rate limit decisions: checks a request against all rules that match it.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use axum::http::HeaderMap;
use base::limits::api::{CounterId, Mode, Part, SetLimit};
use base::limits::rule::MEMBER_RULES;
use entity::{Caller, Problem, Time};
use prometheus::IntCounterVec;
use runtime::client::Client;
use tasks::{Moment, Shared};
use tokio::time::sleep;

use super::client::{LimitedRequest, QuotaStatus, RequestClient, seconds};
use super::rules::{ActiveRules, CompiledRule, FREE, RouteAlias, counters};
use super::table::CounterCache;
use super::upkeep::{TASKS, keep, learn_rules};
use crate::admission::LimitTarget;
use crate::ports::Ports;
use crate::problem::TOO_MANY_REQUESTS;

/// Jitter for clients that are refused at the same time: their wait is extended by up to one part in this many.
const SPREAD_PART: u64 = 4;

/// The rate limiter. Clones share state.
#[derive(Clone)]
pub(crate) struct RateLimiter(pub(super) Arc<LimiterState>);

pub(super) struct LimiterState {
    pub(super) client: Client,
    ports: Ports,
    /// A monotonic instant and its wall-clock time.
    born: (Moment, Time),
    pub(super) settings: Vec<SetLimit>,
    pub(super) requests: IntCounterVec,
    pub(super) rules: Shared<Arc<ActiveRules>>,
    pub(super) table: Shared<CounterCache>,
    /// Whether the background work runs.
    pub(super) is_kept: AtomicBool,
    /// Time of the last request, in Unix microseconds.
    pub(super) asked_at: AtomicU64,
}

/// The set of rules to apply.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LimitScope {
    /// Rules that need only address and route.
    Arrival,
    /// Rules that need account, token or input.
    Input,
    /// All: for commands and lines that are no HTTP requests of their own.
    All,
}

/// An admitted request. It counts as running until this is dropped.
#[derive(Debug)]
pub(crate) struct RateLimitPermit {
    /// None while there are no counters.
    limiter: Option<RateLimiter>,
    counters: Vec<CounterId>,
}

impl Drop for RateLimitPermit {
    fn drop(&mut self) {
        if let Some(limiter) = &self.limiter {
            let now = limiter.now();
            limiter.0.table.with(|table| {
                self.counters.iter().for_each(|id| table.end(*id, now));
            });
        }
    }
}

impl RateLimiter {
    /// Starts with the configured rules, until those of operators are loaded.
    pub(crate) fn new(client: Client, ports: Ports, settings: Vec<SetLimit>) -> Self {
        let born = (client.router().peers().context().now(), ports.clock.now());
        let requests = counters();
        let rules = Shared::new(Arc::new(ActiveRules::new(
            &settings,
            Vec::new(),
            Arc::default(),
            &requests,
        )));
        let (table, is_kept, asked_at) = Default::default();
        let inner = LimiterState {
            client,
            ports,
            born,
            settings,
            requests,
            rules,
            table,
            is_kept,
            asked_at,
        };
        Self(Arc::new(inner))
    }

    /// Sets the route aliases, before the first request, and starts loading the rules of operators.
    pub(super) fn set_aliases(&self, aliases: Vec<RouteAlias>) {
        let rules =
            ActiveRules::new(&self.0.settings, Vec::new(), aliases.into(), &self.0.requests);
        self.0.rules.with(|it| *it = Arc::new(rules));
        self.0.client.supervisor().spawn(TASKS, learn_rules(self.clone()));
    }

    pub(crate) fn metric(&self) -> IntCounterVec {
        self.0.requests.clone()
    }

    /// Checks a request of which only the address and route are known. No rule counts one that `is_free`.
    pub(crate) fn arrive(
        &self,
        visitor: &RequestClient,
        target: LimitTarget<'_>,
        is_free: bool,
    ) -> impl Future<Output = Result<RateLimitPermit, Problem>> + use<> {
        // It is then treated as a health check, which also gets the headers.
        let target = if is_free { LimitTarget { path: FREE[0], ..target } } else { target };
        held_back(self.decide(
            visitor,
            &LimitedRequest { target, account: None },
            LimitScope::Arrival,
        ))
    }

    /// Checks a request whose caller is known.
    pub(crate) fn admit(
        &self,
        visitor: &RequestClient,
        target: LimitTarget<'_>,
        caller: &Caller,
        scope: LimitScope,
    ) -> impl Future<Output = Result<RateLimitPermit, Problem>> + use<> {
        held_back(self.decide(visitor, &LimitedRequest { target, account: account(caller) }, scope))
    }

    /// Whether a rule counts the requests to a target by account.
    pub(crate) fn counts_accounts(
        &self,
        LimitTarget { method, path, .. }: LimitTarget<'_>,
    ) -> bool {
        let is_counting = |it: &SetLimit| {
            it.mode != Mode::Off
                && it.by.contains(&Part::Account)
                && it.concerns(method, &as_documented(path))
        };
        self.0.rules.with(|rules| rules.iter().any(|it| is_counting(&it.wide)))
    }

    /// Writes the client's rate limit headers into a response.
    pub(crate) fn write_headers(&self, visitor: &RequestClient, headers: &mut HeaderMap) {
        visitor.quotas.write(headers, self.0.ports.clock.now());
    }

    /// Applies the rules in order, up to the first that refuses. Those before it have counted the request.
    pub(super) fn decide(
        &self,
        visitor: &RequestClient,
        asked: &LimitedRequest<'_>,
        scope: LimitScope,
    ) -> Result<(RateLimitPermit, Duration), Problem> {
        let (rules, now) = (self.0.rules.with(|it| Arc::clone(it)), self.now());
        self.wake(now);
        let (method, path) = (asked.target.method, &*as_documented(asked.target.path));
        let is_free = FREE.contains(&path);
        let mut permit = RateLimitPermit { limiter: None, counters: Vec::new() };
        let mut delay = Duration::ZERO;
        for rule in rules.iter().filter(|it| it.is_due(scope)) {
            let is_of_server =
                visitor.acts_for.is_some() && MEMBER_RULES.contains(&rule.rule.name.as_str());
            if is_of_server || !rule.concerns(method, path) {
                continue;
            }
            if is_free || (rule.exempts(visitor.address) && visitor.may_be_exempt(asked.target)) {
                if rule.rule.mode == Mode::Enforce {
                    visitor.quotas.note(|| QuotaStatus::untouched(rule));
                }
                continue;
            }
            let Some(id) = asked.counter(visitor, &rule.rule) else { continue };
            let units = rule.wide.units(method, path).into();
            let verdict = self.0.table.with(|it| it.take(id, &rule.quota, now, units));
            rule.count(verdict.is_allowed);
            if verdict.is_allowed && rule.is_parallel() {
                permit.limiter.get_or_insert_with(|| self.clone());
                permit.counters.push(id);
            }
            // Dry-run rules are invisible to clients.
            if rule.rule.mode == Mode::DryRun {
                continue;
            }
            if !verdict.is_allowed {
                return Err(self.refuse(visitor, rule, verdict.retry_after));
            }
            delay = delay.max(verdict.delay);
            visitor.quotas.note(|| QuotaStatus::of(rule, &verdict));
        }
        Ok((permit, delay))
    }

    fn refuse(&self, visitor: &RequestClient, rule: &Arc<CompiledRule>, wait: Duration) -> Problem {
        let wait = seconds(wait);
        let drawn = u64::from_le_bytes(self.0.ports.bytes());
        let wait = wait + drawn % (wait / SPREAD_PART + 2);
        visitor.quotas.note(|| QuotaStatus::refused(rule, wait));
        let name = &rule.rule.name;
        TOO_MANY_REQUESTS.because(format!(
            "The rate limit `{name}` is reached. Nothing happened; try again in {wait} seconds."
        ))
    }

    /// This node's time, which is monotonic.
    pub(super) fn now(&self) -> Time {
        let (moment, time) = self.0.born;
        time + (self.0.client.router().peers().context().now() - moment)
    }

    /// Keeps the background work running while requests come.
    fn wake(&self, now: Time) {
        self.0.asked_at.store(now.micros(), Ordering::Relaxed);
        let is_kept = &self.0.is_kept;
        if !is_kept.load(Ordering::Relaxed) && !is_kept.swap(true, Ordering::Relaxed) {
            let limiter = self.clone();
            self.0.client.supervisor().keep(TASKS, move || keep(limiter.clone()));
        }
    }
}

/// A path as rules name it: `OpenAPI` has no syntax for a catch-all parameter.
fn as_documented(path: &str) -> Cow<'_, str> {
    if path.contains("{*") { path.replace("{*", "{").into() } else { path.into() }
}

/// Waits out the delay that the rules impose on a request.
async fn held_back(
    decided: Result<(RateLimitPermit, Duration), Problem>,
) -> Result<RateLimitPermit, Problem> {
    let (permit, delay) = decided?;
    if !delay.is_zero() {
        sleep(delay).await;
    }
    Ok(permit)
}

fn account(caller: &Caller) -> Option<entity::Id> {
    match caller {
        Caller::Account(account) => Some(*account),
        Caller::Anyone | Caller::Operator | Caller::Entity(_) | Caller::Itself => None,
    }
}

impl fmt::Debug for RateLimiter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RateLimiter(..)")
    }
}
