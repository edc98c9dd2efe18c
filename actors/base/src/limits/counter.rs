//! Counter entity, which counts the requests of one subject under one rule for the cluster, and each node's local copy of
//! it.

use std::time::Duration;

use entity::builtin::prelude::*;

use crate::limits::meter::{Algorithm, Quota, QuotaMeter, RateLimitVerdict};

/// Names a counter: a digest of the rule's name and of the subject.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct CounterId(pub Id);

entity::key! { CounterId(Id) }

/// The denominator of [`CounterSettlement::part`].
pub const PARTS: u32 = 1 << 16;

/// A node's usage since its last report. It is charged even beyond the remaining quota; later requests pay the debt
/// back.
#[data]
pub struct Settle {
    pub node: u32,
    pub quota: Quota,
    /// The node's last copy of the meter. A counter that has lost its state resumes from it.
    pub known: QuotaMeter,
    /// Units admitted.
    pub spent: u64,
    /// The midpoint of those admissions, on the node's estimate of the counter's clock.
    pub spent_at: Time,
    /// Units requested.
    pub wanted: u64,
    /// The length of the reporting interval.
    pub over_micros: u64,
    /// The time of this report, on the same clock.
    pub told_at: Time,
    /// Requests in flight.
    pub running: u32,
}

/// The reply to a report: the state of the counter, and the node's share of it.
#[data]
pub struct CounterSettlement {
    /// The time of the counter.
    pub time: Time,
    /// When the counter's state was created. Earlier state may have been lost.
    pub since: Time,
    /// For a limit on parallel requests, it counts only those of other nodes.
    pub meter: QuotaMeter,
    /// The node's part of the demand, of [`PARTS`].
    pub part: u32,
    /// Estimate of the units that other nodes have admitted and not reported yet.
    pub others: u64,
}

/// Most nodes whose demand is compared. More have no part of their own, and are treated as one that is new.
const NODES_MAX: usize = 100;

/// Shortest time that a rate is taken from.
const SAMPLE_MIN: Duration = Duration::from_millis(10);

/// How long the demand of a node counts after its last report.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// A counter. Its state is lost with its shard's leader, or when it is idle; the nodes then report what they know.
#[data(json)]
#[derive(Default)]
pub struct RateLimitCounter {
    since: Time,
    meter: Option<QuotaMeter>,
    /// At most [`NODES_MAX`], by node.
    nodes: Vec<NodeDemand>,
}

/// The demand of a node.
#[data(json)]
#[derive(Copy)]
pub struct NodeDemand {
    node: u32,
    /// When the node reported, and the period that the report covers.
    at: Time,
    over_micros: u64,
    /// Thousandths of a unit per second.
    wanted: u64,
    spent: u64,
    running: u32,
}

#[actor("limits.counter", key = CounterId, ephemeral)]
impl RateLimitCounter {
    #[command(1, frees_space)]
    fn receive_report(&mut self, settle: Settle, cx: &mut Context) -> CounterSettlement {
        self.settle(cx.key(), cx.now(), settle)
    }
}

impl RateLimitCounter {
    /// Applies a node's report, and returns its share of the remaining quota.
    pub fn settle(&mut self, id: CounterId, now: Time, settle: Settle) -> CounterSettlement {
        let settle = Settle { quota: settle.quota.bounded(), ..settle };
        let time = now + phase(id, &settle.quota);
        let demand = NodeDemand::of(&settle, time);
        let Settle { node, quota, known, spent, spent_at, .. } = settle;
        let meter = self.meter.take().filter(|it| it.fits(&quota));
        let mut meter = meter.unwrap_or_else(|| {
            self.since = time;
            if known.fits(&quota) { known } else { QuotaMeter::new(&quota) }
        });
        meter.spend(&quota, spent_at.clamp(time - SILENCE_MAX, time), spent);
        self.note(demand, time);
        let told = self.told(&quota, &meter, node);
        self.meter = Some(meter);
        let (part, others) = (self.part(node), self.expected(node, time));
        CounterSettlement { time, since: self.since, meter: told, part, others }
    }

    fn note(&mut self, demand: NodeDemand, now: Time) {
        self.nodes.retain(|it| it.node != demand.node && now.since(it.at) <= SILENCE_MAX);
        if self.nodes.len() < NODES_MAX {
            let at = self.nodes.partition_point(|it| it.node < demand.node);
            self.nodes.insert(at, demand);
        }
    }

    /// The meter that a node gets in the reply.
    fn told(&self, quota: &Quota, meter: &QuotaMeter, node: u32) -> QuotaMeter {
        if quota.algorithm != Algorithm::Parallel {
            return meter.clone();
        }
        let running = self.others(node).map(|it| u64::from(it.running)).sum();
        QuotaMeter::Parallel(running)
    }

    /// A node's part of the demand. One with little may use half of an even part: its demand may be about to rise.
    fn part(&self, node: u32) -> u32 {
        let all: u128 = self.nodes.iter().map(|it| u128::from(it.wanted)).sum();
        let own = self.nodes.iter().find(|it| it.node == node).map_or(0, |it| it.wanted);
        let count = u32::try_from(self.nodes.len()).expect("at most a hundred").max(1);
        let part = u128::from(PARTS) * u128::from(own) / all.max(1);
        let even = if all == 0 { PARTS / count } else { PARTS / count / 2 };
        u32::try_from(part).unwrap_or(PARTS).max(even)
    }

    /// Units that other nodes have probably spent since they reported.
    fn expected(&self, node: u32, now: Time) -> u64 {
        let micros = |it: &NodeDemand| {
            let passed = u64::try_from(now.since(it.at).as_micros()).unwrap_or(u64::MAX);
            passed.min(it.over_micros)
        };
        let units = |it: &NodeDemand| u128::from(it.spent) * u128::from(micros(it)) / 1_000_000_000;
        u64::try_from(self.others(node).map(units).sum::<u128>()).unwrap_or(u64::MAX)
    }

    fn others(&self, node: u32) -> impl Iterator<Item = &NodeDemand> {
        self.nodes.iter().filter(move |it| it.node != node)
    }
}

impl NodeDemand {
    fn of(settle: &Settle, now: Time) -> Self {
        let least = u64::try_from(SAMPLE_MIN.as_micros()).expect("short");
        let over_micros = settle.over_micros.max(least);
        let rate = |units: u64| units.saturating_mul(1_000_000_000) / over_micros;
        let Settle { node, wanted, spent, running, told_at, .. } = *settle;
        let at = told_at.clamp(now - SILENCE_MAX, now);
        Self { node, at, over_micros, wanted: rate(wanted), spent: rate(spent), running }
    }
}

// A node's copy of a counter, from which it decides at once.
//
// Between two reports a node does not see what the others admit. It assumes that all of them spend in proportion to
// their demand: with a third of it, each unit spent here counts as three. So the nodes together keep to the limit, and
// a node that gets all requests may use all of it. Any excess becomes a debt of the counter.

/// Interval of reports about a counter that is nearly used up.
pub const PERIOD: Duration = Duration::from_millis(100);

/// Longest delay before usage is reported.
pub const PERIOD_MAX: Duration = Duration::from_secs(2);

/// A report is urgent once the remaining quota divided by this may have been spent since the last one.
const URGENT_PART: u64 = 8;

/// Usage below the capacity divided by this is not reported, so clients far below their limits cause no reports.
const NEGLIGIBLE_PART: u64 = 1_024;

/// A node's copy of a counter.
#[derive(Clone, Debug)]
pub struct LocalAllowance {
    quota: Quota,
    meter: QuotaMeter,
    /// The counter's clock and the node's clock at the last reply.
    told: (Time, Time),
    part: u32,
    /// Estimate of the unreported usage of other nodes at that time.
    others: u64,
    /// Units spent since the last report. `spent_before` of them preceded the reply, and are not in `others`.
    spent: u64,
    spent_before: u64,
    spent_times: (Time, Time),
    wanted: u64,
    since: Time,
    /// Units of a report that is not answered yet.
    reported: Option<u64>,
    /// Requests in flight, now and at the last report.
    running: u32,
    running_reported: u32,
}

impl LocalAllowance {
    /// A copy before the first reply, which may spend the whole quota.
    pub fn new(id: CounterId, quota: Quota, now: Time) -> Self {
        let meter = QuotaMeter::new(&quota);
        let (others, wanted, reported, running, running_reported) = Default::default();
        let (spent, spent_before, spent_times) = Default::default();
        let told = (now + phase(id, &quota), now);
        let (part, since) = (PARTS, now);
        Self {
            quota,
            meter,
            told,
            part,
            others,
            spent,
            spent_before,
            spent_times,
            wanted,
            since,
            reported,
            running,
            running_reported,
        }
    }

    pub fn quota(&self) -> &Quota {
        &self.quota
    }

    /// Decides about a request. It counts once it is taken.
    pub fn ask(&self, now: Time, units: u64) -> RateLimitVerdict {
        let (mut meter, time) = (self.meter.clone(), self.time(now));
        meter.spend(&self.quota, time, self.assumed());
        meter.ask(&self.quota, time, units)
    }

    /// Decides about a request, and takes its units if they are available.
    pub fn take(&mut self, now: Time, units: u64) -> RateLimitVerdict {
        if self.spent == 0 && self.wanted == 0 {
            self.since = now;
        }
        let verdict = self.ask(now, units);
        self.wanted += units;
        if verdict.is_allowed {
            let first = if self.spent == 0 { now } else { self.spent_times.0 };
            self.spent_times = (first, now);
            self.spent += units;
            self.running += u32::from(self.is_parallel());
        }
        verdict
    }

    /// Records the end of an admitted request.
    pub fn end(&mut self) {
        self.running = self.running.saturating_sub(1);
    }

    /// When the next report is due; `None` if there is nothing to report, or a report is in flight.
    pub fn due_at(&self, now: Time, remaining: u64) -> Option<Time> {
        if self.reported.is_some() {
            return None;
        }
        if self.is_parallel() {
            let is_news = self.running != self.running_reported;
            let period = if is_news { PERIOD } else { PERIOD_MAX };
            return (is_news || self.running > 0).then(|| self.told.1 + period);
        }
        let assumed = self.scaled(self.spent);
        if self.wanted > 0 && assumed * URGENT_PART >= remaining {
            return Some((self.told.1 + PERIOD).min(now + PERIOD));
        }
        let is_news = assumed * NEGLIGIBLE_PART >= self.quota.capacity() && self.spent > 0;
        is_news.then(|| self.since + PERIOD_MAX)
    }

    /// Builds the next report. Call [`LocalAllowance::settled`] or [`LocalAllowance::failed`] with its outcome.
    pub fn report(&mut self, node: u32, now: Time) -> Settle {
        let over = now.since(self.since);
        let (first, last) = self.spent_times;
        let spent_at = self.time(first + last.since(first) / 2);
        let settle = Settle {
            node,
            quota: self.quota,
            known: self.meter.clone(),
            spent: if self.is_parallel() { 0 } else { self.spent },
            spent_at,
            wanted: self.wanted,
            over_micros: u64::try_from(over.as_micros()).unwrap_or(u64::MAX),
            told_at: self.time(now),
            running: self.running,
        };
        self.reported = Some(settle.spent);
        (self.spent, self.spent_before, self.wanted, self.since) = (0, 0, 0, now);
        self.running_reported = self.running;
        settle
    }

    /// Applies the reply to a report that was sent at `asked`. Assumes that the counter answered halfway between then
    /// and now.
    pub fn settled(&mut self, asked: Time, now: Time, settled: CounterSettlement) {
        let CounterSettlement { time, meter, part, others, .. } = settled;
        self.reported = None;
        if meter.fits(&self.quota) {
            (self.meter, self.part, self.others) = (meter, part.max(1), others);
            self.told = (time, asked + now.since(asked) / 2);
            self.spent_before = self.spent / 2;
        }
    }

    /// Handles a failed report. Until the counter answers, this node alone may use the whole limit.
    pub fn failed(&mut self, now: Time, is_without_effect: bool) {
        let (reported, time) = (self.reported.take().unwrap_or_default(), self.time(now));
        if is_without_effect {
            self.spent += reported;
        } else {
            self.meter.spend(&self.quota, time, reported);
        }
        (self.part, self.others, self.told) = (PARTS, 0, (time, now));
    }

    /// The time of the counter.
    fn time(&self, now: Time) -> Time {
        self.told.0 + now.since(self.told.1) - self.told.1.since(now)
    }

    /// Estimate of the units that all nodes have spent since the last reply.
    fn assumed(&self) -> u64 {
        if self.is_parallel() {
            let begun = u64::from(self.running.saturating_sub(self.running_reported));
            return u64::from(self.running) + self.scaled(begun) - begun;
        }
        let spent = self.spent - self.spent_before + self.reported.unwrap_or_default();
        self.others + self.spent_before + self.scaled(spent)
    }

    /// The units that all nodes spend while this one spends `units`.
    fn scaled(&self, units: u64) -> u64 {
        units.saturating_mul(PARTS.into()) / u64::from(self.part)
    }

    fn is_parallel(&self) -> bool {
        self.quota.algorithm == Algorithm::Parallel
    }
}

/// The offset of a counter's windows, so that the windows of all counters, and the clients that wait for them, do not
/// start at once.
pub fn phase(CounterId(id): CounterId, quota: &Quota) -> Duration {
    let low = u64::try_from(id.0 & u128::from(u64::MAX)).expect("64 bits");
    Duration::from_micros(low % (u64::from(quota.window_seconds.max(1)) * 1_000_000))
}
