//! Counter entity: counts the requests of one subject under one rule, on all nodes together.

use std::time::Duration;

use entity::{Context, Entity, Handle, Never, Time, data};

use crate::limits::allowance::phase;
use crate::limits::api::{CounterId, Counters, PARTS, Settle, Settled};
use crate::limits::meter::{Meter, Quota};
use crate::limits::rule::Algorithm;

/// Most nodes whose demand is compared. More have no part of their own, and are treated as one that is new.
const NODES_MAX: usize = 100;

/// Shortest time that a rate is taken from.
const SAMPLE_MIN: Duration = Duration::from_millis(10);

/// How long a node counts that does not report any more.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// A counter. It is forgotten with its shard's leader, or when it is not used; then the nodes tell it what they know.
#[data]
#[derive(Default)]
pub struct Counter {
    since: Time,
    meter: Option<Meter>,
    /// At most [`NODES_MAX`], by node.
    nodes: Vec<Demand>,
}

/// The demand of a node.
#[data]
#[derive(Copy)]
pub struct Demand {
    node: u32,
    /// When it was told, and over how long.
    at: Time,
    over_micros: u64,
    /// Thousandths of a unit per second.
    wanted: u64,
    spent: u64,
    running: u32,
}

impl Entity for Counter {
    type Kind = Counters;
    type Tables = ();
}

impl Handle<Settle> for Counter {
    fn handle(&mut self, settle: Settle, cx: &mut Context<'_, Self>) -> Result<Settled, Never> {
        Ok(self.settle(cx.key(), cx.now(), settle))
    }
}

impl Counter {
    /// Takes a node's report in, and tells what is left for it.
    pub fn settle(&mut self, id: CounterId, now: Time, settle: Settle) -> Settled {
        let settle = Settle { quota: settle.quota.bounded(), ..settle };
        let time = now + phase(id, &settle.quota);
        let demand = Demand::of(&settle, time);
        let Settle { node, quota, known, spent, spent_at, .. } = settle;
        let meter = self.meter.take().filter(|it| it.fits(&quota));
        let mut meter = meter.unwrap_or_else(|| {
            self.since = time;
            if known.fits(&quota) { known } else { Meter::new(&quota) }
        });
        meter.spend(&quota, spent_at.clamp(time - SILENCE_MAX, time), spent);
        self.note(demand, time);
        let told = self.told(&quota, &meter, node);
        self.meter = Some(meter);
        let (part, others) = (self.part(node), self.expected(node, time));
        Settled { time, since: self.since, meter: told, part, others }
    }

    fn note(&mut self, demand: Demand, now: Time) {
        self.nodes.retain(|it| it.node != demand.node && now.since(it.at) <= SILENCE_MAX);
        if self.nodes.len() < NODES_MAX {
            let at = self.nodes.partition_point(|it| it.node < demand.node);
            self.nodes.insert(at, demand);
        }
    }

    /// The counter as a node is told.
    fn told(&self, quota: &Quota, meter: &Meter, node: u32) -> Meter {
        if quota.algorithm != Algorithm::Parallel {
            return meter.clone();
        }
        let running = self.others(node).map(|it| u64::from(it.running)).sum();
        Meter::Parallel(running)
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
        let micros = |it: &Demand| {
            let passed = u64::try_from(now.since(it.at).as_micros()).unwrap_or(u64::MAX);
            passed.min(it.over_micros)
        };
        let units = |it: &Demand| u128::from(it.spent) * u128::from(micros(it)) / 1_000_000_000;
        u64::try_from(self.others(node).map(units).sum::<u128>()).unwrap_or(u64::MAX)
    }

    fn others(&self, node: u32) -> impl Iterator<Item = &Demand> {
        self.nodes.iter().filter(move |it| it.node != node)
    }
}

impl Demand {
    fn of(settle: &Settle, now: Time) -> Self {
        let least = u64::try_from(SAMPLE_MIN.as_micros()).expect("short");
        let over_micros = settle.over_micros.max(least);
        let rate = |units: u64| units.saturating_mul(1_000_000_000) / over_micros;
        let Settle { node, wanted, spent, running, told_at, .. } = *settle;
        let at = told_at.clamp(now - SILENCE_MAX, now);
        Self { node, at, over_micros, wanted: rate(wanted), spent: rate(spent), running }
    }
}
