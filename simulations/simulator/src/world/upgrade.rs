//! A rolling upgrade of an application during the faults of a seed.

use std::collections::BTreeSet;
use std::sync::Arc;

use entity::Release;
use entity::registry::Registry;
use workload::Call;
use workload::chance::Rng;

use super::cluster::{ExecutorWorld, ExecutorWorldPhase};
use super::event::WorldEvent;

/// The state of an upgrade to the world's own program.
pub(crate) struct RollingUpgrade {
    /// The program of the previous release.
    previous: Arc<Registry>,
    /// The finalized release of the application.
    release: u16,
    /// The shards whose next leader has the new program.
    upgraded: BTreeSet<usize>,
    is_finalized: bool,
}

impl RollingUpgrade {
    pub(crate) fn new(previous: Arc<Registry>) -> Self {
        let release = previous.catalog().expect("it was declared").release;
        Self { previous, release, upgraded: BTreeSet::new(), is_finalized: false }
    }
}

impl ExecutorWorld {
    /// Starts the cluster with the previous program. No executor has taken a step yet.
    pub(crate) fn begin_with(&mut self, upgrade: RollingUpgrade) {
        self.upgrade = Some(upgrade);
        self.replace_all();
    }

    /// The program and the finalized release of a shard's next leader.
    pub(super) fn program_of(&self, shard: usize) -> (Arc<Registry>, Release) {
        let Some(upgrade) = &self.upgrade else { return (self.registry.clone(), Release::NEWEST) };
        let is_new = upgrade.upgraded.contains(&shard);
        let registry = if is_new { &self.registry } else { &upgrade.previous };
        (registry.clone(), Release::NEWEST.with_application(upgrade.release))
    }

    /// Plans the deployments and the finalization, so that calls come before, between and after them.
    pub(super) fn plan_upgrade(&mut self) {
        if self.upgrade.is_none() {
            return;
        }
        let mut chance = Rng::of(self.plan.seed, "upgrade");
        let mut shards: Vec<_> = (0..self.shards.len()).collect();
        chance.shuffle(&mut shards);
        let deploy = |shard, is_new| WorldEvent::Deploy { shard, is_new };
        let rolled_back = &shards[..chance.index(shards.len() + 1)];
        let mut events: Vec<_> = rolled_back.iter().map(|it| deploy(*it, true)).collect();
        events.extend(rolled_back.iter().map(|it| deploy(*it, false)));
        events.extend(shards.iter().map(|it| deploy(*it, true)));
        events.push(WorldEvent::Finalize);

        let count = u32::try_from(events.len()).expect("a few");
        let pause = self.plan.duration * 2 / 3 / (count + 1);
        for (number, event) in (2..).zip(events) {
            self.agenda.plan(self.now + pause * number, event);
        }
    }

    pub(super) fn deploy(&mut self, shard: usize, is_new: bool) {
        let upgraded = &mut self.upgrade.as_mut().expect("it was planned").upgraded;
        let change = if is_new {
            upgraded.insert(shard);
            "gets the new program"
        } else {
            upgraded.remove(&shard);
            "goes back to the previous program"
        };
        let now = self.now;
        self.log(|it| it.note(now, format_args!("upgrade: shard {shard} {change}")));
        self.replace(shard);
    }

    pub(super) fn finalize(&mut self) {
        let upgrade = self.upgrade.as_mut().expect("it was planned");
        (upgrade.release, upgrade.is_finalized) = (upgrade.release + 1, true);
        let (now, release) = (self.now, upgrade.release);
        self.log(|it| it.note(now, format_args!("upgrade: release {release} is finalized")));
        self.replace_all();
    }

    /// Whether a client holds a call back until the finalization, because the previous program cannot read it.
    pub(super) fn is_held_back(&self, call: &Call) -> bool {
        let Some(upgrade) = self.upgrade.as_ref().filter(|it| !it.is_finalized) else {
            return false;
        };
        let request = upgrade.previous.kind(call.to.kind).and_then(|kind| {
            if call.is_command { kind.command(call.tag) } else { kind.query(call.tag) }
        });
        let is_readable =
            request.is_some_and(|it| it.show(&call.body).parse::<serde_json::Value>().is_ok());
        !is_readable && self.phase != ExecutorWorldPhase::Setup
    }
}
