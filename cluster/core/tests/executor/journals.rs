//! Writes that span records are atomic, and volatile entities outlast the planned end of an activation.

use std::collections::BTreeSet;

use cluster::backup::ConsistentCut;
use cluster::executor::CommandAdmission;
use cluster::limits::{COMMAND_AGE_MAX, SPLIT_CLOSING_MAX, SUSPENSION_TTL};
use cluster::record::Record;
use cluster::request::EntityRequest;
use cluster::slots::SlotDirectory;
use cluster::storage::{self, RowClass};
use entity::Query;
use entity::limits::EFFECTS_BYTES_MAX;
use workload::chance::Rng;

use super::rig::shelf::{Audit, Refill, Relay, Shelf};
use super::*;

const PARENT: ShardId = ShardId(0);
const FATES: [CommitFate; 4] =
    [CommitFate::Delay(5), CommitFate::CommitUnknown, CommitFate::DropUnknown, CommitFate::Rival];

#[test]
fn a_large_command_takes_small_records_and_lets_others_pass() {
    let (mut world, shelf) = (World::new(1), name("a"));
    world.shards[0].memory.keep_history();
    let large = world.start(&shelf, &Refill(70_000));
    world.step();
    let small = world.start(&name("b"), &Add { n: 2 });
    run(&mut world, 2);
    assert!(world.answers.contains_key(&small) && !world.answers.contains_key(&large));
    assert_eq!(version(&mut world, &shelf), 1);
    let memory = &mut world.shards[0].memory;
    assert!(memory.rows().count() > 70_000);
    assert!(memory.take_history().iter().all(|it| it.bytes() < EFFECTS_BYTES_MAX));
}

#[test]
fn a_crash_at_any_step_leaves_all_or_nothing() {
    for mutant in [Mutant::OpenJournalApplied, Mutant::JournalOvertaken] {
        assert_kills(mutant, || {
            for steps in 0..24 {
                let (mut world, shelf) = (small_world(), name("a"));
                let command = refill(&mut world, &shelf, 40);
                let ticket = world.send(command.clone());
                run(&mut world, steps);
                world.fail_over(0);
                assert_eq!(
                    version(&mut world, &shelf),
                    u64::from(world.answers.contains_key(&ticket))
                );
                assert_eq!(reply_to(&mut world, command), 1);
                assert_eq!(version(&mut world, &shelf), 1);
                assert!(!has_journal(&world));
            }
        });
    }
}

#[test]
fn a_journal_leaves_no_old_rows_in_the_cache() {
    assert_kills(Mutant::OverwrittenRowsCached, || {
        let (mut world, shelf) = (small_world(), name("a"));
        for (expected, count) in (1..).zip([3, 2, 40, 3]) {
            assert_eq!(world.call(&shelf, &Refill(count)), Ok(Ok(expected)));
            assert_eq!(version(&mut world, &shelf), expected);
        }
    });
}

#[test]
fn a_command_that_expires_while_it_is_staged_has_no_effect() {
    let (mut world, shelf) = (small_world(), name("a"));
    let ticket = world.start(&shelf, &Refill(40));
    world.step();
    world.pass(2 * COMMAND_AGE_MAX);
    assert_eq!(world.answers[&ticket], ShardResponse::Failure(ShardFailure::Expired));
    assert_eq!(version(&mut world, &shelf), 0);
    assert!(!has_journal(&world));
}

#[test]
fn a_command_is_refused_if_the_disk_fills_while_it_is_staged() {
    let (mut world, shelf) = (small_world(), name("a"));
    let ticket = world.start(&shelf, &Refill(400));
    run(&mut world, 2);
    assert!(has_journal(&world));
    world.shards[0].executor.admit_only(CommandAdmission::Freeing);
    world.settle();
    assert_eq!(world.answers[&ticket], ShardResponse::Failure(ShardFailure::StorageFull));
    assert_eq!(version(&mut world, &shelf), 0);
    assert!(!has_journal(&world));
}

#[test]
fn a_volatile_entity_is_restored_once_with_its_replies() {
    assert_kills(Mutant::VolatileRepliesUnsaved, || {
        let (mut world, shelf) = (small_world(), name("v"));
        let command = refill(&mut world, &shelf, 40);
        for _ in 0..2 {
            assert_eq!(reply_to(&mut world, command.clone()), 1);
            suspend(&mut world);
            world.fail_over(0);
        }
        assert_eq!(version(&mut world, &shelf), 1);
        world.fail_over(0);
        assert_eq!(version(&mut world, &shelf), 0);
        assert!(!has_journal(&world));
    });
}

#[test]
fn a_suspension_ends_when_the_leader_stays() {
    let (mut world, shelves) = (small_world(), [name("v1"), name("v2")]);
    assert_eq!(world.call(&shelves[0], &Refill(40)), Ok(Ok(1)));
    suspend(&mut world);
    let tickets = shelves.each_ref().map(|it| world.start(it, &Refill(3)));
    run(&mut world, 50);
    assert!(!tickets.iter().any(|it| world.answers.contains_key(it)));
    world.pass(SUSPENSION_TTL);
    assert_eq!(shelves.map(|it| version(&mut world, &it)), [2, 1]);
}

#[test]
fn volatile_entities_do_not_wait_for_a_child_that_is_down() {
    let (mut world, [_, shelf]) = (small_world(), in_each_half("v"));
    assert_eq!(world.call(&shelf, &Refill(400)), Ok(Ok(1)));
    world.announce_split(PARENT);
    world.is_cut = (0..200).any(|_| {
        run(&mut world, 1);
        has_journal(&world)
    });
    let ticket = world.start(&shelf, &Refill(3));
    run(&mut world, 500);
    assert!(world.is_cut);
    assert_eq!(decode::<u64, entity::Never>(world.answers[&ticket].clone()), Ok(Ok(2)));
    world.is_cut = false;
    world.end_split(PARENT);
    assert_eq!(version(&mut world, &shelf), 2);
}

#[test]
fn a_split_that_stalls_serves_volatile_entities_again_and_keeps_their_rows() {
    let (mut world, [other, shelf]) = (small_world(), in_each_half("v"));
    assert_eq!(world.call(&shelf, &Refill(400)), Ok(Ok(1)));
    world.announce_split(PARENT);
    let is_closing = (0..200).any(|_| {
        run(&mut world, 1);
        has_journal(&world)
    });
    world.shards[0].executor.admit_only(CommandAdmission::None);
    let ticket = world.send(request::<Shelf, _>(&other, Audit::TAG, &Audit, RequestKind::Query));
    run(&mut world, 50);
    assert!(is_closing && !world.answers.contains_key(&ticket));
    world.now = world.now + SPLIT_CLOSING_MAX;
    run(&mut world, 5);
    assert_eq!(decode::<u64, entity::Never>(world.answers[&ticket].clone()), Ok(Ok(0)));

    world.shards[0].executor.admit_only(CommandAdmission::All);
    assert_eq!(world.call(&shelf, &Refill(40)), Ok(Ok(2)));
    world.now = world.now + SPLIT_CLOSING_MAX;
    run(&mut world, 200);
    world.end_split(PARENT);
    assert_eq!(version(&mut world, &shelf), 2);
}

#[test]
fn saving_does_not_wait_for_each_record() {
    let mut world = World::new(1);
    assert_eq!(world.call(&name("v"), &Refill(40_000)), Ok(Ok(1)));
    assert_eq!(version(&mut world, &name("v")), 1);
    assert!(!world.shards[0].executor.suspend());
    for _ in 0..10 {
        world.step_without_completions(0);
    }
    // One of the records in flight holds the journal's header.
    let executor = &world.shards[0].executor;
    assert_eq!((executor.status().in_flight, executor.saving_steps()), (4, 3));
}

#[test]
fn a_leader_that_winds_down_leaves_its_journal_to_the_next() {
    for steps in 1..24 {
        let (mut world, shelf) = (small_world(), name("a"));
        let command = refill(&mut world, &shelf, 40);
        world.send(command.clone());
        run(&mut world, steps);
        world.shards[0].executor.wind_down();
        run(&mut world, 1);
        let last = world.shards[0].memory.time();
        run(&mut world, 20);
        assert_eq!(world.shards[0].memory.time(), last, "the log grows after {steps} steps");
        assert!(!world.shards[0].executor.has_work());
        world.fail_over(0);
        assert_eq!(reply_to(&mut world, command), 1);
        assert_eq!(version(&mut world, &shelf), 1);
    }
}

#[test]
fn a_backup_cut_at_any_record_has_all_of_a_command_or_nothing() {
    let ([_, shelf], [_, volatile]) = (in_each_half("d"), in_each_half("v"));
    let head = storage::head(&EntityAddress { kind: Shelf::TAG, key: shelf.to_bytes() });
    let mut versions = BTreeSet::new();
    for steps_before_split in [0, 20, 40] {
        let mut world = small_world();
        world.shards[0].memory.keep_history();
        for it in [&shelf, &volatile] {
            assert_eq!(world.call(it, &Refill(20)), Ok(Ok(1)));
            assert_eq!(version(&mut world, it), 1);
        }
        world.start(&shelf, &Refill(120));
        run(&mut world, steps_before_split);
        world.announce_split(PARENT);
        world.shards[1].memory.keep_history();
        run(&mut world, 200);

        let logs: Vec<_> = world.shards.iter_mut().map(|it| it.memory.take_history()).collect();
        for at in logs.iter().flatten().map(|it| it.time) {
            let writes = logs[0].iter().filter(|it| it.time <= at).flat_map(|it| &it.writes);
            let committed = writes.filter(|it| it.key == head && it.value.is_some()).count() as u64;
            let mut world = restore(&logs, at);
            assert_eq!(version(&mut world, &shelf), committed, "{steps_before_split}, {at:?}");
            versions.insert((committed, version(&mut world, &volatile)));
            assert!(!has_journal(&world));
        }
    }
    // A volatile entity is whole if it was saved at that moment, and otherwise empty.
    assert!(versions.is_superset(&[(0, 0), (1, 0), (2, 0), (2, 1)].into()), "{versions:?}");
}

#[test]
fn commands_count_once_through_faults_and_a_split() {
    for seed in 0..30 {
        simulate(seed, "d", |world, chance| {
            let shard = chance.index(world.shards.len());
            world.shards[shard].memory.script([*chance.pick(&FATES)]);
            if chance.flips() {
                world.crash(shard.try_into().unwrap());
            }
        });
    }
}

#[test]
fn volatile_entities_outlast_handovers_and_a_split() {
    for seed in 0..30 {
        simulate(seed, "v", |world, _| {
            suspend(world);
            world.crash(0);
        });
    }
}

/// Refills a shelf in each half of a shard, by commands and by messages, while it is split. Then repeats every command.
fn simulate(seed: u64, prefix: &str, fault: impl Fn(&mut World, &mut Rng)) {
    let (mut world, mut chance) = (small_world(), Rng::of(seed, "journals"));
    let shelves = in_each_half(prefix);
    if chance.flips() {
        world.shards[0].memory.reads = ReadBehavior::Cold;
        world.shards[0].memory.delay_fetches(2);
    }
    let (mut commands, split_at) = (Vec::new(), chance.index(16));
    for round in 0..16 {
        let (shelf, count) = (&shelves[round % 2], chance.magnitude(1..=60));
        let (relay, id) =
            (Relay(shelf.clone(), Refill(count)), RequestKind::Command(world.next_id()));
        let relay = request::<Shelf, _>(&name("a"), Relay::TAG, &relay, id);
        commands.push(if chance.flips() { relay } else { refill(&mut world, shelf, count) });
        world.send(commands[round].clone());
        world.send(request::<Shelf, _>(shelf, Audit::TAG, &Audit, RequestKind::Query));
        if round == split_at {
            world.announce_split(PARENT);
        }
        run(&mut world, chance.index(40));
        if chance.below(4) == 0 {
            fault(&mut world, &mut chance);
        }
    }
    for _ in 0..4 {
        world.announce_splits(Some(PARENT));
        run(&mut world, 200);
    }
    world.end_split(PARENT);
    for command in [commands.clone(), commands].concat() {
        world.send(command);
        world.pass(Duration::from_secs(1));
    }
    assert!(
        !world.answers.values().any(|it| *it == ShardResponse::Failure(ShardFailure::Panicked)),
        "{seed}"
    );
    assert_eq!(shelves.map(|it| version(&mut world, &it)), [8, 8], "seed {seed}");
    assert!(!has_journal(&world));
}

/// Restores the parent and the child of a split to a point in time, and completes the split.
fn restore(logs: &[Vec<Record>], at: Time) -> World {
    let (mut cut, mut rows) = (ConsistentCut::new(at), Vec::new());
    for (shard, log) in (0..).map(ShardId).zip(logs) {
        for record in log {
            cut.note(shard, record);
        }
    }
    cut.check().unwrap();
    for (shard, log) in (0..).map(ShardId).zip(logs) {
        rows.push(log.iter().flat_map(|it| cut.writes(shard, it.clone(), 1)).collect());
    }
    let mut world = World::restored(SlotDirectory::even(1), at, rows);
    world.announce_splits(Some(PARENT));
    run(&mut world, 200);
    world.end_split(PARENT);
    world
}

fn in_each_half(prefix: &str) -> [Name; 2] {
    let halves = SlotDirectory::after(1, &[PARENT]).unwrap();
    [0, 1].map(|shard| {
        let mut names = (0..99).map(|it| name(&format!("{prefix}{it}")));
        names.find(|it| halves.shard_of(&it.to_bytes()) == ShardId(shard)).unwrap()
    })
}

/// One shard, in which a dozen rows need a journal.
fn small_world() -> World {
    World::with(1, ExecutorLimits { journal_part_bytes: 100, ..ExecutorLimits::default() })
}

fn run(world: &mut World, steps: usize) {
    for _ in 0..steps {
        world.now = world.now + Duration::from_millis(20);
        world.step_and_deliver();
        world.shards.iter_mut().for_each(|it| _ = it.memory.advance());
    }
}

fn suspend(world: &mut World) {
    let is_saved = (0..1_000).any(|_| {
        run(world, 1);
        world.shards[0].executor.suspend()
    });
    assert!(is_saved);
}

fn refill(world: &mut World, shelf: &Name, count: u64) -> EntityRequest {
    request::<Shelf, _>(shelf, Refill::TAG, &Refill(count), RequestKind::Command(world.next_id()))
}

fn reply_to(world: &mut World, command: EntityRequest) -> u64 {
    decode::<_, entity::Never>(world.exchange(command)).unwrap().unwrap()
}

fn version(world: &mut World, shelf: &Name) -> u64 {
    world.ask(shelf, &Audit).unwrap().unwrap()
}

fn has_journal(world: &World) -> bool {
    let classes = [RowClass::Journal, RowClass::JournalPart].map(|it| Some(it as u8));
    let mut rows = world.shards.iter().flat_map(|it| it.memory.rows());
    rows.any(|it| classes.contains(&storage::class_of(it.0)))
}
