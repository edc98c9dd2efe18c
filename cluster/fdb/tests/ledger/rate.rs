//! Commands per second of one shard, and the time that its next leader needs. On the model the time is virtual, so it counts
//! round trips and no CPU.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use boot::probe::{ProbeEntity, WriteProbe};
use cluster::executor::{Executor, ExecutorInput, ExecutorLimits, ExecutorOutput, ExecutorSetup};
use cluster::request::{EntityRequest, RequestKind, ShardResponse, Trace};
use cluster::sender::CommandIdAllocator;
use cluster::slots::{ShardId, SlotDirectory};
use entity::registry::{EncodedOutcome, Registry};
use entity::{Caller, Command, Data, EntityAddress, Key, Kind, Release, Time};
use fdb::Fdb;
use fdb::model::FdbModel;
use tokio::time::{Instant, timeout};
use workload::chance::Rng;

use crate::suite::{CALM, ledger, open};

const IN_FLIGHT: usize = 512;
const COMMANDS: u32 = 30_000;
const ENTITIES: u64 = 50_000;

/// Takes the shard over, and writes to random entities. Returns the time until it serves, and commands per second.
async fn activation(fdb: &Fdb, number: u64) -> (Duration, f64) {
    let (shard, mut registry) = (ShardId(0), Registry::default());
    registry.add::<ProbeEntity>();
    let (registry, directory) = (Arc::new(registry), Arc::new(SlotDirectory::even(1)));
    let (release, knobs) = (Release::NEWEST, ExecutorLimits::default());
    let mut executor = Executor::new(ExecutorSetup {
        shard,
        incarnation: 1,
        registry,
        directory,
        release,
        chance: 1,
        knobs,
    });
    let (mut ledger, mut sender, mut chance) =
        (ledger(fdb, shard, number), CommandIdAllocator::new(number), Rng::of(number, "entities"));
    let (began, notifier, body) =
        (Instant::now(), ledger.notifier(), WriteProbe { value: "v".repeat(100) }.encoded(release));
    let (mut sent, mut ticket, mut answered, mut opening) = (BTreeMap::new(), 0, 0, Duration::ZERO);
    while answered < COMMANDS {
        assert!(began.elapsed() < Duration::from_mins(2), "{answered} are answered");
        let now =
            Time(number * 1_000_000_000 + u64::try_from(began.elapsed().as_micros()).unwrap());
        if !executor.is_serving() {
            opening = began.elapsed();
        }
        while executor.is_serving() && sent.len() < IN_FLIGHT && ticket < COMMANDS.into() {
            let Some((name, id)) = sender.name(shard, now) else { break };
            ticket += 1;
            sent.insert(ticket, name);
            let to =
                EntityAddress { kind: ProbeEntity::TAG, key: chance.below(ENTITIES).to_bytes() };
            let (caller, verb, tag) = (Caller::Operator, RequestKind::Command(id), WriteProbe::TAG);
            let request = EntityRequest {
                to,
                caller,
                verb,
                tag,
                body: body.clone(),
                trace: Trace::default(),
            };
            executor.input(ExecutorInput::Request { ticket, request });
        }
        executor.step(&mut ledger, now);
        let before = answered;
        while let Some(output) = executor.output() {
            let ExecutorOutput::Answer {
                ticket,
                answer: ShardResponse::Outcome(EncodedOutcome::Reply(_)),
            } = output
            else {
                panic!("{output:?}")
            };
            sender.answered(sent.remove(&ticket).unwrap());
            answered += 1;
        }
        if answered == before && !(executor.is_serving() && executor.has_work()) {
            timeout(Duration::from_millis(1), notifier.notified()).await.ok();
        }
    }
    (opening, f64::from(COMMANDS) / began.elapsed().as_secs_f64())
}

/// An empty shard, and then a new leader whose cache is cold. Prints the figures.
pub(crate) async fn measure(fdb: &Fdb) -> [(Duration, f64); 2] {
    let figures = [activation(fdb, 1).await, activation(fdb, 2).await];
    for (which, (opening, rate)) in ["empty", "cold"].iter().zip(figures) {
        eprintln!("{which}: serves after {opening:.0?}, {rate:.0} commands/s");
    }
    figures
}

#[tokio::test(start_paused = true)]
async fn round_trips_allow_5000_commands_a_second_even_without_a_cache() {
    for cache_bytes in [1 << 30, 0] {
        let fdb = open(Arc::new(FdbModel::new(1, CALM)), "a", cache_bytes).await;
        for (opening, rate) in measure(&fdb).await {
            assert!(opening < Duration::from_millis(100) && rate > 5_000.0);
        }
        assert!(fdb.health().cache_bytes <= cache_bytes);
    }
}
