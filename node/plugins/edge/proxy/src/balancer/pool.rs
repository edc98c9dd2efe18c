//! Server pool of an upstream on one node: load balancing, circuit breakers and the retry budget.

use std::sync::Arc;
use std::time::Duration;

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Health checks in a row that change whether a server is up.
const CHECKS_IN_A_ROW: u32 = 2;

/// The part of its weight that a server has at the beginning of a slow start.
const SLOW_START_MIN: f64 = 0.1;

/// Settings shared by all servers of a pool.
#[derive(Clone, Copy, Debug, Default)]
pub struct PoolPolicy {
    pub breaker: BreakerPolicy,
    /// How long a new or recovered server takes to reach its weight.
    pub slow_start: Duration,
    /// Most requests to one server at once.
    pub requests_max: u32,
    /// Whether health checks are made.
    pub is_checked: bool,
}

/// A server as it is configured.
#[derive(Clone, Debug)]
pub struct PoolMember {
    /// Identifies the server, also across changes of the pool.
    pub url: Arc<str>,
    /// Requests are for the servers of one version.
    pub version: String,
    /// The relative weight. A server with weight 0 gets no new requests.
    pub weight: u32,
}

/// How a server is chosen.
#[derive(Clone, Copy, Debug)]
pub enum BalancingStrategy {
    /// Smooth weighted round robin.
    RoundRobin,
    /// Fewest requests in flight for its weight; in turn among equals.
    LeastConnections,
    /// Weighted rendezvous hashing of a [`hash`].
    Hash(u64),
}

/// Why there is no server for a request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum NoServer {
    /// All are down, drained, excluded, or behind open breakers.
    Unavailable,
    /// All others have as many requests as they may.
    Overloaded,
}

/// A request in flight. Give it back with [`ServerPool::release`].
#[derive(Debug)]
pub struct ServerLease {
    pub url: Arc<str>,
    id: u64,
    is_probe: bool,
}

/// Whether a server gets requests.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ServerState {
    Up,
    /// The server has weight 0.
    Draining,
    /// The server fails its health checks.
    Down,
    /// The server's circuit breaker is open.
    Open,
    /// Its circuit breaker admits one probe.
    HalfOpen,
}

/// A snapshot of a server's state and load.
#[derive(Clone, Debug)]
pub struct ServerStatus {
    pub url: Arc<str>,
    pub state: ServerState,
    /// Requests in flight.
    pub requests: u32,
}

/// The servers of an upstream.
#[derive(Debug, Default)]
pub struct ServerPool {
    policy: PoolPolicy,
    servers: Vec<BalancedServer>,
    /// The last server id that was assigned.
    ids: u64,
}

#[derive(Debug)]
struct BalancedServer {
    member: PoolMember,
    id: u64,
    seed: u64,
    requests: u32,
    /// The server's current weight in smooth weighted round robin.
    credit: f64,
    breaker: BreakerState,
    /// Whether its last request got a connection.
    is_reachable: bool,
    is_up: bool,
    /// Checks in a row that contradict `is_up`.
    contrary: u32,
    /// When its slow start began.
    started: Option<Duration>,
}

/// The hash of a key, which is the same on all nodes.
pub fn hash(key: &[u8]) -> u64 {
    xxh3_64(key)
}

impl ServerPool {
    /// Changes the policy and the servers. Those that stay keep their state.
    pub fn configure(&mut self, policy: PoolPolicy, members: Vec<PoolMember>, now: Duration) {
        let mut before = std::mem::take(&mut self.servers);
        let started = (!before.is_empty()).then_some(now);
        for member in members {
            let known = before.iter().position(|it| it.member.url == member.url);
            let mut server = known
                .map_or_else(|| BalancedServer::new(&member, started), |at| before.swap_remove(at));
            if known.is_none() {
                self.ids += 1;
                server.id = self.ids;
            }
            if server.member.weight == 0 {
                server.started = started;
            }
            if policy.breaker.failures == 0 {
                server.breaker = BreakerState::CLOSED;
            }
            let is_up = server.is_up || !policy.is_checked;
            self.servers.push(BalancedServer { member, credit: 0.0, is_up, ..server });
        }
        self.policy = policy;
        self.keep_last();
    }

    /// Chooses a server of a version for a request.
    pub fn lease(
        &mut self,
        version: &str,
        selection: BalancingStrategy,
        excluded: &[Arc<str>],
        now: Duration,
    ) -> Result<ServerLease, NoServer> {
        self.choose(|it| it.serves(version, excluded) && it.breaker.admits(now), selection, now)
    }

    /// Chooses also among the servers whose breakers are open. The request is an early probe.
    pub fn lease_ignoring_breakers(
        &mut self,
        version: &str,
        selection: BalancingStrategy,
        excluded: &[Arc<str>],
        now: Duration,
    ) -> Result<ServerLease, NoServer> {
        self.choose(|it| it.serves(version, excluded), selection, now)
    }

    fn choose(
        &mut self,
        is_candidate: impl Fn(&BalancedServer) -> bool + Copy,
        selection: BalancingStrategy,
        now: Duration,
    ) -> Result<ServerLease, NoServer> {
        let PoolPolicy { requests_max, slow_start, .. } = self.policy;
        let score = |it: &BalancedServer| {
            (is_candidate(it) && it.requests < requests_max)
                .then(|| it.score(selection, it.weight(slow_start, now)))
        };
        let Some(top) = self.servers.iter().filter_map(score).max_by(f64::total_cmp) else {
            let is_full = self.servers.iter().any(is_candidate);
            return Err(if is_full { NoServer::Overloaded } else { NoServer::Unavailable });
        };
        // Only the best ones take turns: a server that was busy has saved none up.
        let (mut best, mut total) = (None::<&mut BalancedServer>, 0.0);
        for server in self.servers.iter_mut().filter(|it| score(it).is_some_and(|it| it >= top)) {
            let weight = server.weight(slow_start, now);
            (server.credit, total) = (server.credit + weight, total + weight);
            best = best.filter(|it| it.credit >= server.credit).or(Some(server));
        }
        let server = best.expect("one has the top score");
        server.credit -= total;
        server.requests += 1;
        Ok(ServerLease {
            url: Arc::clone(&server.member.url),
            id: server.id,
            is_probe: server.breaker.begin(),
        })
    }

    /// Records the outcome of a request, which is known before its response ends.
    pub fn report(&mut self, lease: &mut ServerLease, outcome: BreakerOutcome, now: Duration) {
        let is_probe = std::mem::take(&mut lease.is_probe);
        if let Some(server) = self.servers.iter_mut().find(|it| it.id == lease.id) {
            server.breaker.end(is_probe, outcome, self.policy.breaker, now);
            if is_probe && outcome == BreakerOutcome::Success {
                server.started = Some(now);
            }
            if outcome != BreakerOutcome::Abandoned {
                server.is_reachable = outcome != BreakerOutcome::Failure;
            }
        }
        if matches!(outcome, BreakerOutcome::RequestFailure | BreakerOutcome::Failure) {
            self.keep_last();
        }
    }

    /// Closes the breakers of reachable servers whose version has no other server left.
    fn keep_last(&mut self) {
        let is_closed = |it: &BalancedServer| matches!(it.breaker, BreakerState::Closed { .. });
        let is_usable = |it: &BalancedServer| it.is_reachable && it.is_up && it.member.weight > 0;
        let (closed, open): (Vec<_>, Vec<_>) =
            self.servers.iter_mut().filter(|it| is_usable(it)).partition(|it| is_closed(it));
        for server in open {
            if !closed.iter().any(|it| it.member.version == server.member.version) {
                server.breaker = BreakerState::CLOSED;
            }
        }
    }

    /// Ends a request.
    pub fn release(&mut self, lease: &mut ServerLease) {
        if lease.is_probe {
            // The next probe is due at once, whatever the time.
            self.report(lease, BreakerOutcome::Abandoned, Duration::ZERO);
        }
        if let Some(server) = self.servers.iter_mut().find(|it| it.id == lease.id) {
            server.requests -= 1;
        }
    }

    /// Notes the result of a health check, and returns whether the server has gone up or down by it.
    pub fn checked(&mut self, url: &str, has_passed: bool, now: Duration) -> bool {
        let found = self.servers.iter_mut().find(|it| &*it.member.url == url);
        let Some(server) = found.filter(|_| self.policy.is_checked) else { return false };
        server.contrary = if has_passed == server.is_up { 0 } else { server.contrary + 1 };
        let has_changed = server.contrary == CHECKS_IN_A_ROW;
        if has_changed {
            (server.is_up, server.contrary, server.started) = (has_passed, 0, Some(now));
            self.keep_last();
        }
        has_changed
    }

    /// The state and load of each server.
    pub fn status(&self, now: Duration) -> Vec<ServerStatus> {
        let status = |it: &BalancedServer| {
            let state = match it.breaker {
                _ if it.member.weight == 0 => ServerState::Draining,
                _ if !it.is_up => ServerState::Down,
                BreakerState::Closed { .. } => ServerState::Up,
                BreakerState::Open { until } if now < until => ServerState::Open,
                BreakerState::Open { .. } | BreakerState::HalfOpen => ServerState::HalfOpen,
            };
            ServerStatus { url: Arc::clone(&it.member.url), state, requests: it.requests }
        };
        self.servers.iter().map(status).collect()
    }
}

impl BalancedServer {
    fn new(member: &PoolMember, started: Option<Duration>) -> Self {
        let (seed, breaker) = (hash(member.url.as_bytes()), BreakerState::CLOSED);
        let (id, requests, credit, contrary) = Default::default();
        Self {
            member: member.clone(),
            id,
            seed,
            requests,
            credit,
            breaker,
            is_reachable: true,
            is_up: true,
            contrary,
            started,
        }
    }

    fn serves(&self, version: &str, excluded: &[Arc<str>]) -> bool {
        self.member.version == version
            && self.member.weight > 0
            && self.is_up
            && !excluded.contains(&self.member.url)
    }

    fn weight(&self, slow_start: Duration, now: Duration) -> f64 {
        let age = self.started.map(|it| now.saturating_sub(it)).filter(|it| *it < slow_start);
        let part = age.map_or(1.0, |it| it.div_duration_f64(slow_start).max(SLOW_START_MIN));
        f64::from(self.member.weight) * part
    }

    /// The server's score under a balancing strategy. The highest wins.
    fn score(&self, selection: BalancingStrategy, weight: f64) -> f64 {
        match selection {
            BalancingStrategy::RoundRobin => 0.0,
            BalancingStrategy::LeastConnections => -f64::from(self.requests) / weight,
            BalancingStrategy::Hash(key) => {
                let drawn = (xxh3_64_with_seed(&key.to_le_bytes(), self.seed) >> 32) as u32;
                -weight / ((f64::from(drawn) + 0.5) / 2_f64.powi(32)).ln()
            }
        }
    }
}

// Circuit breaker: closed, open after failures in a row, and half-open for one probe at a time.

/// When a breaker opens, and for how long.
#[derive(Clone, Copy, Debug, Default)]
pub struct BreakerPolicy {
    /// Failures in a row; with 0 it never opens.
    pub failures: u32,
    /// The time until a probe.
    pub open: Duration,
}

/// A request's evidence about the health of its server.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum BreakerOutcome {
    Success,
    /// The server has accepted the request, and sent an error status or no response. Other requests may work.
    RequestFailure,
    /// The server has accepted no connection.
    Failure,
    /// No evidence: the client has disconnected or failed.
    Abandoned,
}

/// The circuit breaker of one server.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum BreakerState {
    Closed { failures: u32 },
    Open { until: Duration },
    HalfOpen,
}

impl BreakerState {
    pub const CLOSED: Self = Self::Closed { failures: 0 };

    pub fn admits(self, now: Duration) -> bool {
        match self {
            Self::Closed { .. } => true,
            Self::Open { until } => until <= now,
            Self::HalfOpen => false,
        }
    }

    /// Starts a request that it admits, and returns whether that is the probe.
    pub fn begin(&mut self) -> bool {
        let is_probe = matches!(self, Self::Open { .. });
        if is_probe {
            *self = Self::HalfOpen;
        }
        is_probe
    }

    /// Ends a request. One that began before the breaker opened does not close it.
    pub fn end(
        &mut self,
        is_probe: bool,
        outcome: BreakerOutcome,
        policy: BreakerPolicy,
        now: Duration,
    ) {
        let open = Self::Open { until: now + policy.open };
        *self = match (*self, is_probe, outcome) {
            (Self::Closed { .. }, _, BreakerOutcome::Success)
            | (Self::HalfOpen, true, BreakerOutcome::Success) => Self::CLOSED,
            (
                Self::Closed { failures },
                _,
                BreakerOutcome::RequestFailure | BreakerOutcome::Failure,
            ) if policy.failures > 0 => {
                if failures + 1 < policy.failures {
                    Self::Closed { failures: failures + 1 }
                } else {
                    open
                }
            }
            (Self::HalfOpen, true, BreakerOutcome::RequestFailure | BreakerOutcome::Failure) => {
                open
            }
            (Self::HalfOpen, true, BreakerOutcome::Abandoned) => Self::Open { until: now },
            (same, ..) => same,
        };
    }
}

// Retry budget: retries add at most a fifth to the load of servers that fail.

/// Requests that earn one retry.
const REQUESTS_PER_RETRY: u32 = 5;

/// Retries that a new budget has.
const RETRIES_AT_FIRST: u32 = 100;

/// Most retries that are saved up: enough for the requests in flight to a server that dies.
const RETRIES_MAX: u32 = 1_000;

/// The retries that are left.
#[derive(Debug)]
pub struct RetryBudget {
    requests: u32,
}

impl Default for RetryBudget {
    fn default() -> Self {
        Self { requests: RETRIES_AT_FIRST * REQUESTS_PER_RETRY }
    }
}

impl RetryBudget {
    /// Counts a request.
    pub fn deposit(&mut self) {
        self.requests = (self.requests + 1).min(RETRIES_MAX * REQUESTS_PER_RETRY);
    }

    /// Takes a retry, if one is left.
    pub fn withdraw(&mut self) -> bool {
        self.requests
            .checked_sub(REQUESTS_PER_RETRY)
            .inspect(|left| self.requests = *left)
            .is_some()
    }
}
