//! Answers are correct, and are released once all state that they read is durable.

use super::*;

#[test]
fn an_answer_waits_until_what_it_saw_is_durable() {
    let mut world = World::new(1);
    world.shards[0].memory.script([CommitFate::Delay(3)]);
    let write = world.start(&name("a"), &Add { n: 4 });
    world.step();
    let read = world.send(request::<Tally, _>(&name("a"), 1, &Look, RequestKind::Query));
    let refused = world.start(&name("a"), &Add { n: 101 });
    world.step();
    world.step();
    assert!(world.answers.is_empty(), "nothing leaves before the record has committed");
    world.settle();
    assert_eq!(decode::<u64, AddError>(world.answers.remove(&write).unwrap()), Ok(Ok(4)));
    let seen = decode::<Looks, entity::Never>(world.answers.remove(&read).unwrap());
    assert_eq!(seen.unwrap().unwrap().count, 4, "it saw the uncommitted write");
    let refusal = decode::<u64, AddError>(world.answers.remove(&refused).unwrap());
    assert_eq!(refusal, Ok(Err(AddError::Odd { n: 101 })));
}

#[test]
fn nothing_that_was_lost_is_ever_answered() {
    let mut world = World::new(1);
    world.call(&name("a"), &Add { n: 2 }).unwrap().unwrap();
    world.shards[0].memory.script([CommitFate::Rival]);
    let write = world.start(&name("a"), &Add { n: 4 });
    let read = world.send(request::<Tally, _>(&name("a"), 1, &Look, RequestKind::Query));
    world.settle();
    assert_eq!(world.answers.remove(&write), Some(ShardResponse::Failure(ShardFailure::Moved)));
    assert_eq!(world.answers.remove(&read), Some(ShardResponse::Failure(ShardFailure::Moved)));
    assert_eq!(world.shards[0].ended, 1);
    assert_eq!(count(&mut world, "a"), 2);
}

#[test]
fn an_unknown_outcome_is_reported_and_a_retry_resolves_it() {
    for (fate, expected) in [(CommitFate::CommitUnknown, 6), (CommitFate::DropUnknown, 6)] {
        let mut world = World::new(1);
        world.call(&name("a"), &Add { n: 2 }).unwrap().unwrap();
        world.shards[0].memory.script([fate]);
        let id = world.next_id();
        let answer = world.call_as("a", &Add { n: 4 }, id.clone());
        assert_eq!(answer, ShardResponse::Failure(ShardFailure::Unknown));
        let answer = world.call_as("a", &Add { n: 4 }, id);
        assert_eq!(decode::<u64, AddError>(answer), Ok(Ok(6)), "{fate:?}");
        assert_eq!(count(&mut world, "a"), expected, "{fate:?}: once, not twice");
    }
}

#[test]
fn records_in_flight_may_complete_in_any_order() {
    let mut world =
        World::with(1, ExecutorLimits { batch_commands_max: 1, ..ExecutorLimits::default() });
    world.shards[0].memory.completion_order = CompletionOrder::Reversed;
    world.shards[0].memory.script([CommitFate::Delay(2)]);
    let tickets: Vec<_> = (1..=5).map(|n| world.start(&name("a"), &Add { n })).collect();
    world.settle();
    let sums: Vec<_> = tickets
        .iter()
        .map(|it| decode::<u64, AddError>(world.answers.remove(it).unwrap()).unwrap().unwrap())
        .collect();
    assert_eq!(sums, [1, 3, 6, 10, 15]);
    assert_eq!(world.shards[0].memory.take_history().len(), 0);
}

#[test]
fn a_small_record_gathers_while_another_is_in_flight() {
    for (batch_commands_eager, expected) in [(64, 2), (3, 3), (1, 5)] {
        let mut world =
            World::with(1, ExecutorLimits { batch_commands_eager, ..ExecutorLimits::default() });
        world.settle();
        world.shards[0].memory.keep_history();
        world.shards[0].memory.script([CommitFate::Delay(20)]);
        for n in 1..=5 {
            world.start(&name("a"), &Add { n });
            world.step();
        }
        world.settle();
        assert_eq!(count(&mut world, "a"), 15);
        let records = world.shards[0].memory.take_history().len();
        assert_eq!(records, expected, "{batch_commands_eager} commands do not wait");
    }
}

#[test]
fn an_activation_that_lost_the_shard_while_it_was_loading_never_serves() {
    assert_kills(Mutant::LoadUnconfirmed, || {
        let mut world =
            World::with(1, ExecutorLimits { load_rows: 1, ..ExecutorLimits::default() });
        let forward = Forward { others: vec![name("b")], n: 2, wants_refusal: false };
        world.call(&name("a"), &forward).unwrap().unwrap();
        world.shards[0].memory.delay_fetches(3);
        world.crash(0);
        for _ in 0..10 {
            // Each executor loads a part, and is superseded before it is done.
            world.step();
            world.shards[0].memory.advance();
            let (mut memory, seat) = (std::mem::take(&mut world.shards[0].memory), 90);
            memory.seat(seat).claim();
            world.shards[0].memory = memory;
            for _ in 0..40 {
                world.shards[0].memory.advance();
                world.step();
            }
        }
        assert!(world.shards[0].ended > 0, "it noticed");
        world.shards[0].memory.delay_fetches(0);
        world.fail_over(0);
        assert_eq!((count(&mut world, "a"), count(&mut world, "b")), (0, 2));
    });
}

#[test]
fn what_an_old_activation_asked_for_means_nothing_to_the_next() {
    for reads in [ReadBehavior::Warm, ReadBehavior::Cold] {
        let mut world = World::new(1);
        world.shards[0].memory.reads = reads;
        for round in 1..=10 {
            world.shards[0].memory.script([
                CommitFate::Commit,
                CommitFate::Delay(3),
                CommitFate::Commit,
            ]);
            for n in 0..3 {
                world.start(&name(&format!("{n}")), &Add { n: 2 });
                world.step();
            }
            world.send(request::<Tally, _>(&name("a"), 1, &Look, RequestKind::Query));
            world.step();
            world.crash_on_its_seat(0);
            if round % 2 == 0 {
                world.step();
                world.crash_on_its_seat(0);
            }
            world.settle();
            assert_eq!(world.call(&name("a"), &Add { n: 2 }), Ok(Ok(2 * round)), "{reads:?}");
        }
    }
}

#[test]
fn a_deposed_executor_answers_no_query() {
    assert_kills(Mutant::BarrierSkipped, || {
        let mut world = World::new(1);
        world.call(&name("a"), &Add { n: 2 }).unwrap().unwrap();
        world.shards[0].memory.seat(90).claim();
        assert_eq!(world.ask(&name("a"), &Look), Err(ShardFailure::Moved));
    });
}

#[test]
fn a_record_that_committed_before_a_query_does_not_confirm_it() {
    assert_kills(Mutant::OldRecordConfirms, || {
        let mut world = World::new(1);
        world.shards[0].memory.script([CommitFate::Delay(3)]);
        let write = world.start(&name("a"), &Add { n: 2 });
        world.step();
        while world.shards[0].memory.advance() {}
        world.shards[0].memory.seat(90).claim();
        // The query arrives after the takeover, and before the executor learns of its commit.
        let read = world.send(request::<Tally, _>(&name("a"), 1, &Look, RequestKind::Query));
        world.step_without_completions(0);
        world.settle();
        assert_eq!(decode::<u64, AddError>(world.answers.remove(&write).unwrap()), Ok(Ok(2)));
        assert_eq!(world.answers.remove(&read), Some(ShardResponse::Failure(ShardFailure::Moved)));
    });
}

#[test]
fn a_query_waits_for_the_records_of_its_own_entity_alone() {
    assert_kills(Mutant::QueryOvertakesRows, || {
        let mut world = World::new(1);
        world.call(&name("changed"), &Add { n: 2 }).unwrap().unwrap();
        // The first record takes a tick, and the second one, which is open when the queries arrive, takes long.
        world.shards[0].memory.script([CommitFate::Delay(1), CommitFate::Delay(9)]);
        world.start(&name("busy"), &Add { n: 2 });
        world.step();
        // It adds a row, and leaves the head as it is.
        world.start(&name("changed"), &Add { n: 0 });
        let [changed, calm] = ["changed", "calm"]
            .map(|it| world.send(request::<Tally, _>(&name(it), 1, &Look, RequestKind::Query)));
        for _ in 0..3 {
            world.step();
            world.shards[0].memory.advance();
        }
        assert!(world.answers.contains_key(&calm) && !world.answers.contains_key(&changed));
        world.settle();
        let seen = decode::<Looks, entity::Never>(world.answers.remove(&changed).unwrap());
        assert_eq!(seen.unwrap().unwrap().rows, 2);
    });
}

#[test]
fn mutants_are_killed() {
    assert_kills(Mutant::RefusalEarly, an_answer_waits_until_what_it_saw_is_durable);
}
