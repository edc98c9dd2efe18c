//! Workloads against entities that reply as usual and store nothing: each workload has to notice.

use bytes::Bytes;
use entity::registry::{EncodedOutcome, HandlerResult, Registry};
use entity::transaction::{HandlerEffects, Range, RowReadResult, RowSource, TransactionScope};
use entity::{Release, Time};
use simulations::scenario::Scenario;
use simulations::workloads::WorkloadDriver;
use simulations::workloads::catalogue::{self, WorldShape};
use workload::{Call, CallOutcome, QueryBackend, SettledWorld, Violation};

const SHAPE: WorldShape =
    WorldShape { shards: 2, pull_above_followers: 256, has_public_feed: false };

const SEEDS: u64 = 10;
const CALLS: usize = 100;

/// Runs each call on a new entity, and drops its effects.
struct Amnesia {
    registry: Registry,
    now: Time,
}

impl RowSource for Amnesia {
    fn get(&self, _: &[u8]) -> RowReadResult<Option<Bytes>> {
        RowReadResult::Ready(None)
    }

    fn scan(&self, _: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        RowReadResult::Ready(Vec::new())
    }
}

impl QueryBackend for Amnesia {
    fn answer(&mut self, call: Call) -> Result<EncodedOutcome, String> {
        self.now.0 += 100;
        let descriptor = self.registry.kind(call.to.kind).expect("the kind is registered");
        let live = (descriptor.load)(None).expect("there is nothing to decode");
        let scope = TransactionScope {
            key: &call.to.key,
            durability: descriptor.durability(&call.to.key),
            caller: &call.caller,
            now: self.now,
            shard: 0,
            release: Release::NEWEST,
            settings: &self.registry.settings,
            events: &self.registry.events,
            state: &*self,
        };
        let ran = if call.is_command {
            live.run(
                &scope,
                &mut HandlerEffects { chance: self.now.0, ..HandlerEffects::default() },
                call.tag,
                &call.body,
            )
        } else {
            live.ask(&scope, call.tag, &call.body)
        };
        let HandlerResult::Done { outcome, .. } = ran else {
            panic!("{} fails on {call}", descriptor.name)
        };
        Ok(outcome)
    }

    fn is_at_rest(&self) -> bool {
        true
    }

    fn now(&self) -> Time {
        self.now
    }
}

fn run(mut driver: WorkloadDriver, world: &mut Amnesia) -> Result<(), Violation> {
    // These calls count as acknowledged.
    driver.ground();
    for client in (0..driver.clients).cycle().take(CALLS) {
        let Some(call) = driver.next(client) else { continue };
        let done = match world.answer(call)? {
            EncodedOutcome::Reply(bytes) => CallOutcome::Reply(bytes),
            EncodedOutcome::Refusal(bytes) => CallOutcome::Refusal(bytes),
        };
        driver.workload.learn(client, &done)?;
    }
    driver.workload.check(&mut SettledWorld::of(world))
}

#[test]
fn every_workload_fails_if_nothing_is_stored() {
    let mut world =
        Amnesia { registry: catalogue::registry(&SHAPE), now: Time(1_767_225_600_000_000) };
    let mut blind = Vec::new();
    // The counters of rate limits are ephemeral: they may be forgotten after any call.
    for name in actors::workloads().into_iter().map(|it| it.name).filter(|it| *it != "limits") {
        let crews = (0..SEEDS)
            .flat_map(|seed| catalogue::crews(seed, &[name], &SHAPE, &Scenario::default()));
        let passed: u64 = crews.map(|driver| u64::from(run(driver, &mut world).is_ok())).sum();
        // A seed may do too little for any promise to apply.
        if 2 * passed >= SEEDS {
            blind.push((name, passed));
        }
    }
    assert!(blind.is_empty(), "of {SEEDS} seeds so many pass: {blind:?}");
}
