//! Fault injection during the fault phase.

use std::time::Duration;

use cluster::memory::ReadBehavior;
use workload::chance::Rng;

use super::cluster::{ExecutorWorld, ExecutorWorldPhase};
use super::event::{ExecutorFault, WorldEvent};
use super::plan::{ExecutorFaultRates, RESTORE};
use crate::timeline::TimelineCategory;

impl ExecutorFault {
    pub const ALL: [Self; 7] = [
        Self::Crash,
        Self::Takeover,
        Self::Cut,
        Self::GatewayCrash,
        Self::Clock,
        Self::Cold,
        Self::Restore,
    ];

    /// The name of its fault class.
    fn class(self) -> &'static str {
        match self {
            Self::Crash => "crash",
            Self::Takeover => "takeover",
            Self::Cut => "cut",
            Self::GatewayCrash => "gateway-crash",
            Self::Clock => "clock",
            Self::Cold => "cold",
            Self::Restore => RESTORE,
        }
    }

    /// Describes its effect on the shard.
    fn effect(self) -> &'static str {
        match self {
            Self::Crash => "loses its leader in a crash",
            Self::Takeover => "gets a new leader while the old one still runs",
            Self::Cut => "is cut off by a network partition",
            Self::GatewayCrash => "loses the clients of a gateway",
            Self::Clock => "has a clock jump",
            Self::Cold => "empties or fills its cache",
            Self::Restore => "is copied or restored",
        }
    }

    fn mean(self, faults: &ExecutorFaultRates) -> Option<Duration> {
        match self {
            Self::Crash => faults.crash,
            Self::Takeover => faults.takeover,
            Self::Cut => faults.cut,
            Self::GatewayCrash => faults.gateway_crash,
            Self::Clock => faults.clock,
            Self::Cold => faults.cold,
            Self::Restore => faults.restore,
        }
    }
}

impl ExecutorWorld {
    /// Schedules the next occurrence of a fault, if its class is enabled.
    pub(super) fn plan_fault(&mut self, fault: ExecutorFault) {
        let Some(mean) = fault.mean(&self.faults) else { return };
        let mean = u64::try_from(mean.as_micros()).expect("seconds");
        let (name, before) = (fault.class(), self.events.get(fault.class()).copied().unwrap_or(0));
        let mut chance = Rng::of(self.plan.seed, &format!("when: {name} {before}"));
        let at = self.now + chance.duration(mean / 4..=mean * 7 / 4);
        self.agenda.plan(at, WorldEvent::Fault(fault));
    }

    /// Injects a fault.
    pub(super) fn inject_fault(&mut self, fault: ExecutorFault) {
        if self.phase != ExecutorWorldPhase::Faults {
            return;
        }
        let (name, seed) = (fault.class(), self.plan.seed);
        let number = self.events.entry(name).or_default();
        *number += 1;
        let number = *number;
        self.fault_chance = Rng::of(seed, &format!("{name} {number}"));
        if !self.plan.scenario.happens(name, number) {
            return self.plan_fault(fault);
        }
        self.counts.faults += 1;
        let shard = self.fault_chance.index(self.shards.len());
        self.draw(|it, now| {
            it.mark(
                &format!("shard {shard}"),
                now,
                TimelineCategory::Fault,
                format!("{name} {number}"),
            );
        });
        self.log_fault(format_args!("shard {shard} {}", fault.effect()));
        match fault {
            ExecutorFault::Crash => self.crash(shard),
            ExecutorFault::Takeover => self.take_over(shard),
            ExecutorFault::Cut => {
                self.shards[shard].cut_until =
                    self.now + self.fault_chance.duration(1_000..=5_000_000);
            }
            ExecutorFault::GatewayCrash => {
                let gateway = self.net.index(self.gateways.len());
                self.crash_gateway(gateway);
            }
            ExecutorFault::Clock => self.move_clock(shard),
            ExecutorFault::Cold => {
                let reads =
                    if self.fault_chance.flips() { ReadBehavior::Cold } else { ReadBehavior::Warm };
                self.shards[shard].memory.reads = reads;
            }
            ExecutorFault::Restore => self.copy_or_restore(),
        }
        self.plan_fault(fault);
    }

    fn crash(&mut self, shard: usize) {
        let Some(seat) = self.shards[shard].newest() else { return };
        self.shards[shard].crash(seat);
        self.look(shard);
        let at = self.now + self.fault_chance.duration(100..=2_000_000);
        self.agenda.plan(at, WorldEvent::Restart { shard });
    }

    /// Another executor takes the shard; the old one keeps running for a while. Half of the time the old one was
    /// suspended before, and gets its completions after it has lost the shard.
    fn take_over(&mut self, shard: usize) {
        /// Most executors of a shard that run at once, deposed ones included.
        const LIVES_MAX: usize = 3;
        if self.shards[shard].lives.len() >= LIVES_MAX {
            return;
        }
        if let Some(seat) = self.shards[shard].newest() {
            let at = self.now + self.fault_chance.duration(1_000..=3_000_000);
            self.agenda.plan(at, WorldEvent::Stop { shard, seat });
        }
        if self.fault_chance.flips() {
            return self.begin(shard);
        }
        let until = self.now + self.fault_chance.duration(100_000..=1_000_000);
        if let Some(life) = self.shards[shard].lives.last_mut() {
            life.still_until = until;
        }
        let at = self.now + self.fault_chance.duration(1_000..=100_000);
        self.agenda.plan(at, WorldEvent::Restart { shard });
    }

    fn move_clock(&mut self, shard: usize) {
        let micros = self.faults.clock_micros;
        let drift = self.fault_chance.below(2 * micros + 1).cast_signed() - micros.cast_signed();
        if let Some(life) = self.shards[shard].lives.last_mut() {
            life.clock_micros = drift;
        }
        self.step_soon(shard);
    }
}
