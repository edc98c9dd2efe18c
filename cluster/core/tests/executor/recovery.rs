//! Simulated recoveries. Each seed sends numbered messages while links break, executors crash and shards split. Then
//! every shard falls back to a different point in its log, and a new cluster starts from the result of a recovery and a
//! restore.

use std::collections::{BTreeMap, BTreeSet};

use cluster::backup::ConsistentCut;
use cluster::envelope::Envelope;
use cluster::record::{Fence, Record, RowWrite};
use cluster::recovery::{RecoveryPlan, SurvivingReplica, SurvivingReplicas};
use cluster::slots::SlotDirectory;
use cluster::storage::{self, RowClass};
use entity::transaction::EntityRowType;
use entity::{Data, Table};
use testkit::by_day_or_night;
use workload::chance::Rng;

use super::rig::kinds::Added;
use super::*;

const FOUNDED: u32 = 2;
const ENTITIES: u64 = 8;

/// Commands before the disaster.
const STEPS: u64 = 24;

/// Most steps that a replica is behind.
const LAG_MAX: usize = 8;

/// The key of a receiver, and the number that it adds. Numbers rise, and name their sender.
type Message = (Vec<u8>, u64);

/// The surviving state of a cluster.
struct SurvivingState {
    /// The records of each shard that has a replica.
    logs: BTreeMap<ShardId, Vec<Record>>,
    /// The directory of the meta group.
    known: SlotDirectory,
    /// The time of the last record, which may be lost.
    ended_at: Time,
}

#[test]
fn recoveries_lose_and_repeat_no_message_unreported() {
    (0..by_day_or_night(300, 20_000)).for_each(simulate);
}

#[test]
fn the_simulation_kills_its_mutants() {
    for mutant in [
        Mutant::RecoveryKeepsLinks,
        Mutant::RecoveryRepeatsMessages,
        Mutant::RecoveryIgnoresLog,
        Mutant::RecoveryKeepsTime,
    ] {
        assert_kills(mutant, || (0..60).for_each(simulate));
    }
}

#[test]
fn a_lost_child_is_rebuilt_from_the_log_of_its_parent() {
    assert_kills(Mutant::RecoveryDropsCopy, || {
        let (mut world, [parent, child]) = (founded(), [0, 2].map(ShardId));
        world.call(&splits::moved(), &Add { n: 2 }).unwrap().unwrap();
        world.begin_split(parent);
        world.end_split(parent);

        let mut surviving = SurvivingState::of(&mut world);
        surviving.logs.insert(child, Vec::new());
        let mut world = surviving.restore(&surviving.recover(&surviving.logs));
        assert_eq!(world.ask(&splits::moved(), &LogOf).unwrap().unwrap().0, [(1, 2)]);
    });
}

#[test]
fn a_forwarded_message_stays_ahead_of_later_ones() {
    assert_kills(Mutant::RecoveryReorders, || {
        let [parent, other, child] = [0, 1, 2].map(ShardId);
        let mut world = founded();
        let (from, to) = (name(&world.name_in(other.0, 0)), splits::moved());
        world.broken_link = Some((other, parent));
        for n in [2, 4] {
            world.call(&from, &forward(vec![to.clone()], n)).unwrap().unwrap();
        }
        world.begin_split(parent);
        world.end_split(parent);
        // Only the first one reaches the parent, and stays in its outbox.
        let first = world.shards[1].memory.rows().find(|it| *it.0 == storage::outbox(parent, 1));
        world.wire.push_back((parent, ExecutorInput::Envelope(first.unwrap().1.clone())));
        world.broken_link = Some((parent, child));
        world.settle();

        let surviving = SurvivingState::of(&mut world);
        let mut world = surviving.restore(&surviving.recover(&surviving.logs));
        assert_eq!(world.ask(&to, &LogOf).unwrap().unwrap().0, [(1, 2), (2, 4)]);
    });
}

fn simulate(seed: u64) {
    let mut chance = Rng::of(seed, "recovery");
    let mut surviving = disaster(&mut chance);
    let (has_logs, has_all_shards) = (chance.below(5) > 0, chance.below(8) > 0);
    if !has_all_shards {
        surviving.logs.remove(&ShardId(chance.index(surviving.logs.len()).try_into().unwrap()));
    }
    let purged = BTreeMap::new();
    let recovery = surviving.recover(if has_logs { &surviving.logs } else { &purged });
    assert!(recovery.at > surviving.ended_at, "seed {seed}: times and ids are given out again");
    let mut world = surviving.restore(&recovery);
    for sender in 0..ENTITIES {
        let to_all = forward((0..ENTITIES).map(entity).collect(), number(STEPS, sender));
        world.call(&entity(sender), &to_all).unwrap().unwrap();
    }
    world.pass(Duration::from_secs(1));

    let counts = counts(&world, &recovery.directory);
    let context =
        format!("seed {seed}, {:?}, {:?}", recovery.directory.parents(), recovery.mismatches);
    let new = counts.iter().filter(|it| it.0.1 >= number(STEPS, 0) && *it.1 == 1);
    assert_eq!(new.count() as u64, ENTITIES * ENTITIES, "new messages arrive once: {context}");
    let reports_loss = recovery.mismatches.iter().any(|it| it.lost > 0)
        || recovery.shards().any(|it| recovery.is_lost(it));
    if has_all_shards && (has_logs || !reports_loss) {
        let lost: Vec<_> =
            surviving.sent().into_iter().filter(|it| !counts.contains_key(it)).collect();
        assert!(lost.is_empty() && !reports_loss, "lost {lost:?}: {context}");
    }
    // A child that is ahead of its parent has the effects of messages that the parent is still waiting for.
    let is_child_ahead =
        (FOUNDED..).map(ShardId).zip(recovery.directory.parents()).any(|(child, parent)| {
            recovery
                .mismatches
                .iter()
                .any(|it| (it.from, it.to) == (*parent, child) && it.orphaned > 0)
        });
    if has_all_shards && !is_child_ahead {
        assert_eq!(counts.iter().find(|it| *it.1 > 1), None, "repeated: {context}");
        check_order(&mut world, &context);
    }
}

/// Runs a cluster, and cuts the log of each shard and the meta group somewhere in the last steps.
fn disaster(chance: &mut Rng) -> SurvivingState {
    let (mut world, mut splitting) = (founded(), None);
    let mut moments = vec![(Time(0), SlotDirectory::even(FOUNDED))];
    for step in 0..STEPS {
        let count = world.shards.len();
        let [one, other] = [(); 2].map(|()| ShardId(chance.index(count).try_into().unwrap()));
        match (chance.below(10), splitting) {
            (0..=3, Some(parent)) => {
                world.broken_link = None;
                world.end_split(parent);
                splitting = None;
            }
            (0, None) => {
                // The child does not answer, so the parent keeps its slots for now.
                world.broken_link = Some((one, ShardId(count.try_into().unwrap())));
                world.begin_split(one);
                splitting = Some(one);
            }
            (1, None) => {
                world.begin_split(one);
                world.end_split(one);
            }
            (2..=4, None) => world.broken_link = Some((one, other)),
            (5, None) => world.crash(one.0),
            _ => {}
        }
        world.pass(Duration::from_millis(10));
        let (sender, receivers) =
            (chance.below(ENTITIES), (0..ENTITIES).filter(|_| chance.flips()));
        world.start(
            &entity(sender),
            &forward(receivers.map(entity).collect(), number(step, sender)),
        );
        world.settle();
        moments.push((world.now, (*world.directory).clone()));
    }
    let mut surviving = SurvivingState::of(&mut world);
    let lag = 1 + chance.index(LAG_MAX);
    let recent = &moments[moments.len() - 1 - lag..];
    for log in surviving.logs.values_mut() {
        let safe = log.partition_point(|it| it.time < recent[0].0);
        if chance.below(3) > 0 {
            log.truncate(safe + chance.index(log.len() - safe + 1));
        }
    }
    SurvivingState { known: chance.pick(recent).1.clone(), ..surviving }
}

impl SurvivingState {
    fn of(world: &mut World) -> Self {
        let ended_at = world.shards.iter().map(|it| it.memory.time()).max().unwrap();
        let logs = world.shards.iter_mut().map(|it| it.memory.take_history());
        Self {
            logs: (0..).map(ShardId).zip(logs).collect(),
            known: (*world.directory).clone(),
            ended_at,
        }
    }

    /// Recovers on a machine whose clock is a second behind. `histories` are the records that were not purged.
    fn recover(&self, histories: &BTreeMap<ShardId, Vec<Record>>) -> RecoveryPlan {
        let mut survivors = SurvivingReplicas::default();
        for (shard, log) in &self.logs {
            let mut survivor = SurvivingReplica::default();
            for record in log {
                survivor.note(record);
            }
            survivors.0.insert(*shard, survivor);
        }
        for (shard, log) in histories {
            if survivors.lacks_envelopes(*shard) {
                for record in log {
                    survivors.rescue(*shard, record);
                }
            }
        }
        survivors.recover(&self.known, self.ended_at - Duration::from_secs(1)).unwrap()
    }

    fn restore(&self, recovery: &RecoveryPlan) -> World {
        let (mut cut, mut backup) = (ConsistentCut::new(recovery.at), Vec::new());
        for shard in recovery.shards() {
            let (source, takes) = (recovery.source(shard), recovery.filter(shard));
            let writes = source.iter().flat_map(|it| &self.logs[it]).flat_map(|it| &it.writes);
            let writes =
                writes.filter(|it| takes(&it.key)).cloned().chain(recovery.additions(shard));
            let record =
                Record { fence: Fence::default(), time: Time(0), writes: writes.collect() };
            cut.note(shard, &record);
            backup.push((shard, record));
        }
        cut.check().unwrap();
        let rows = backup.into_iter().map(|(shard, record)| cut.writes(shard, record, 1));
        World::restored(recovery.directory.clone(), recovery.at, rows.collect())
    }

    /// The messages that a surviving record has sent.
    fn sent(&self) -> BTreeSet<Message> {
        let writes = self.logs.values().flatten().flat_map(|it| &it.writes);
        let is_envelope =
            |it: &&RowWrite| storage::class_of(&it.key) == Some(RowClass::Outbox as u8);
        let sealed = writes.filter(is_envelope).filter_map(|it| it.value.as_ref());
        let parcels = sealed.flat_map(|it| Envelope::open(it).unwrap().parcels);
        let messages = parcels.filter(|it| it.kind == Tally::TAG).flat_map(|parcel| {
            let Add { n } = Add::decode(&parcel.body).unwrap();
            parcel.targets.into_iter().map(move |it| (it, n))
        });
        messages.collect()
    }
}

/// How often each message has taken effect. No shard may have the rows of another one.
fn counts(world: &World, directory: &SlotDirectory) -> BTreeMap<Message, u64> {
    let mut counts = BTreeMap::new();
    for (shard, it) in (0..).map(ShardId).zip(&world.shards) {
        for (key, row) in it.memory.rows() {
            let Some((slot, _, receiver, rest)) = storage::entity_of(key) else { continue };
            assert_eq!(directory.shard(slot), shard);
            if let Some(n) = rest.strip_prefix(&[EntityRowType::Row as u8, Added::TAG]) {
                let count = <u64 as Data>::decode(row).unwrap();
                counts.insert((receiver.to_vec(), u64::from_bytes(n).unwrap()), count);
            }
        }
    }
    counts
}

/// Checks that the new cluster has handled the messages of each sender in order.
fn check_order(world: &mut World, context: &str) {
    let mut last = BTreeMap::new();
    let records = world.shards.iter_mut().flat_map(|it| it.memory.take_history());
    for RowWrite { key, value } in records.flat_map(|it| it.writes) {
        if let (Some((_, _, receiver, [part, ..])), Some(item)) = (storage::entity_of(&key), value)
            && *part == EntityRowType::Item as u8
        {
            let n = <u64 as Data>::decode(&item).unwrap();
            let before = last.insert((receiver.to_vec(), n / 2 % ENTITIES), n);
            assert!(before < Some(n), "{n} comes behind {before:?}: {context}");
        }
    }
}

fn founded() -> World {
    World::restored(
        SlotDirectory::even(FOUNDED),
        Time(1_000_000_000),
        vec![Vec::new(); FOUNDED as usize],
    )
}

fn entity(number: u64) -> Name {
    name(&format!("entity {}", number * 37))
}

/// Tallies refuse large odd numbers.
fn number(step: u64, sender: u64) -> u64 {
    2 * (step * ENTITIES + sender)
}

fn forward(others: Vec<Name>, n: u64) -> Forward {
    Forward { others, n, wants_refusal: false }
}
