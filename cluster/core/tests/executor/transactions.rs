//! A handler is one transaction, whatever it does and wherever its rows are.

use super::*;

#[test]
fn a_command_changes_head_rows_and_stream_at_once() {
    let mut world = World::new(1);
    assert_eq!(world.call(&name("a"), &Add { n: 4 }), Ok(Ok(4)));
    assert_eq!(world.call(&name("a"), &Add { n: 5 }), Ok(Ok(9)));
    assert_eq!(look(&mut world, "a"), Looks { count: 9, rows: 2, refusals: 0 });
    assert_eq!(world.ask(&name("a"), &LogOf).unwrap().unwrap().0, [(1, 4), (2, 5)]);
    assert_eq!(count(&mut world, "b"), 0, "another entity is another");
}

#[test]
fn a_refusal_after_writing_changes_nothing() {
    let mut world = World::new(1);
    assert_eq!(world.call(&name("a"), &Add { n: 101 }), Ok(Err(AddError::Odd { n: 101 })));
    assert_eq!(look(&mut world, "a"), Looks::default());
    assert_eq!(world.ask(&name("a"), &LogOf).unwrap().unwrap().0, []);
    assert_eq!(count(&mut world, "elsewhere"), 0, "its message was not sent");
}

#[test]
fn a_panic_is_an_error_of_its_caller_alone() {
    let mut world = World::new(1);
    world.call(&name("a"), &Add { n: 1 }).unwrap().unwrap();
    for _ in 0..10 {
        assert_eq!(world.call(&name("a"), &Misbehave::Panic), Err(ShardFailure::Panicked));
    }
    assert_eq!(world.call(&name("a"), &Add { n: 1 }), Ok(Ok(2)), "and it goes on");
}

#[test]
fn a_head_that_cannot_be_read_harms_only_its_entity() {
    let mut world = World::new(1);
    world.call(&name("a"), &Add { n: 2 }).unwrap().unwrap();
    world.shards[0].memory.damage(|key| key.ends_with(&[0]) && key[2..4] == [0, 1]);
    world.fail_over(0);
    assert_eq!(world.call(&name("a"), &Add { n: 2 }), Err(ShardFailure::Unreadable));
    assert_eq!(world.ask(&name("a"), &Look), Err(ShardFailure::Unreadable));
    assert_eq!(world.call(&name("b"), &Add { n: 2 }), Ok(Ok(2)));
}

#[test]
fn a_row_that_is_not_in_memory_is_fetched_and_the_handler_runs_again() {
    let mut world = World::new(1);
    world.shards[0].memory.reads = ReadBehavior::Cold;
    for n in [4, 4, 6] {
        world.call(&name("a"), &Add { n }).unwrap().unwrap();
    }
    world.fail_over(0);
    let tickets: Vec<_> =
        (0..20).map(|n| world.start(&name(&format!("{}", n % 3)), &Add { n })).collect();
    world.settle();
    assert!(tickets.iter().all(|ticket| world.answers.remove(ticket).is_some()));
    assert_eq!(world.call(&name("a"), &Add { n: 4 }), Ok(Ok(18)));
    assert_eq!(look(&mut world, "a"), Looks { count: 18, rows: 2, refusals: 0 });
    let sums: u64 = (0..3).map(|n| count(&mut world, &n.to_string())).sum();
    assert_eq!(sums, 190);
}

#[test]
fn a_scanned_table_and_the_length_of_a_stream_are_not_read_again() {
    let mut world = World::new(1);
    world.call(&name("a"), &Add { n: 4 }).unwrap().unwrap();
    assert_eq!(look(&mut world, "a").rows, 1);
    world.shards[0].memory.reads = ReadBehavior::Cold;
    world.shards[0].memory.delay_fetches(100);
    let ticket = world.start(&name("a"), &Add { n: 6 });
    world.step();
    assert!(world.answers.contains_key(&ticket));
    assert_eq!(look(&mut world, "a").rows, 2);
}

#[test]
fn a_cached_read_that_differs_from_the_rows_fails_a_simulation() {
    let (_probes, mut world) = (ProbeConfig::default().enforce(), World::new(1));
    world.call(&name("a"), &Add { n: 4 }).unwrap().unwrap();
    look(&mut world, "a");
    world.call(&name("a"), &Add { n: 4 }).unwrap().unwrap();
    assert_eq!(probe::setting::seen().overfull, None);
    let is_row = |key: &[u8]| cluster::storage::entity_of(key).is_some_and(|it| it.3[0] == 1);
    world.shards[0].memory.damage(is_row);
    world.call(&name("a"), &Add { n: 4 }).unwrap().unwrap();
    assert!(probe::setting::seen().overfull.is_some());
}

#[test]
fn entities_leave_memory_and_come_back() {
    let mut world = World::with(1, ExecutorLimits { live_max: 10, ..ExecutorLimits::default() });
    for round in 1..=3 {
        for n in 0..50 {
            let sum = world.call(&name(&format!("{n}")), &Add { n: 2 });
            assert_eq!(sum, Ok(Ok(2 * round)));
        }
    }
    assert!(world.shards[0].executor.status().live <= 11);
}

#[test]
fn idle_durable_entities_leave_memory() {
    let mut world = World::new(1);
    world.call(&name("note"), &Remember { n: 7 }).unwrap().unwrap();
    for n in 0..50 {
        world.call(&name(&format!("{n}")), &Add { n: 2 }).unwrap().unwrap();
    }
    (0..2).for_each(|_| world.pass(Duration::from_secs(2)));
    assert_eq!(world.shards[0].executor.status().live, 1, "new entities leave early");
    for n in 0..50 {
        world.ask(&name(&format!("{n}")), &Look).unwrap().unwrap();
    }
    for seconds in 1..=130 {
        world.pass(Duration::from_secs(1));
        world.ask(&name("0"), &Look).unwrap().unwrap();
        assert!(seconds >= 60 || world.shards[0].executor.status().live == 51);
    }
    assert_eq!(world.shards[0].executor.status().live, 2, "the note, and the one that is used");
    assert_eq!(world.ask(&name("note"), &Recall), Ok(Ok(Recalled(7, 1))));
    assert_eq!(world.call(&name("1"), &Add { n: 2 }), Ok(Ok(4)));
}

#[test]
fn an_ephemeral_entity_keeps_nothing_and_promises_nothing() {
    let mut world = World::new(1);
    world.shards[0].memory.keep_history();
    world.call(&name("a"), &Remember { n: 7 }).unwrap().unwrap();
    world.call(&name("a"), &Remember { n: 8 }).unwrap().unwrap();
    assert_eq!(world.ask(&name("a"), &Recall), Ok(Ok(Recalled(8, 2))));
    assert_eq!(world.shards[0].memory.take_history(), [], "no record was written");
    let refused = world.call(&name("a"), &Remember { n: 13 });
    assert_eq!(refused, Err(ShardFailure::Limit(TransactionLimit::Ephemeral)));
    world.fail_over(0);
    assert_eq!(world.ask(&name("a"), &Recall), Ok(Ok(Recalled(0, 0))));
    world.call(&name("a"), &Add { n: 5 }).unwrap().unwrap();
    world.call(&name("a"), &Note).unwrap().unwrap();
    assert_eq!(world.ask(&name("a"), &Recall), Ok(Ok(Recalled(5, 1))), "messages reach it");
}

#[test]
fn time_rises_whatever_the_clock_does() {
    let mut world = World::new(1);
    world.shards[0].memory.keep_history();
    for (n, clock) in [5_000, 4_000, 1, 9_000, 9_000].into_iter().enumerate() {
        world.now = Time(2_000_000_000 + clock);
        if n == 2 {
            world.crash(0);
        }
        world.call_as("a", &Add { n: 2 }, outside(1, &n.to_string(), 1));
    }
    let times: Vec<_> =
        world.shards[0].memory.take_history().iter().map(|record| record.time).collect();
    assert!(times.is_sorted_by(|one, other| one < other), "{times:?}");
}

#[test]
fn a_request_that_fetches_for_too_long_makes_way_for_the_next() {
    let mut world = World::new(1);
    world.shards[0].memory.reads = ReadBehavior::Cold;
    world.call(&name("a"), &Add { n: 4 }).unwrap().unwrap();
    assert_eq!(world.ask(&name("a"), &CountRows(100)), Ok(Ok(1)), "in time");
    world.shards[0].memory.delay_fetches(1);
    let [long, short] = [100, 5].map(|end| {
        world.send(request::<Tally, _>(&name("a"), 3, &CountRows(end), RequestKind::Query))
    });
    world.pass(Duration::from_secs(5));
    assert_eq!(
        decode::<u64, entity::Never>(world.answers.remove(&long).unwrap()),
        Err(ShardFailure::Overloaded)
    );
    assert_eq!(decode::<u64, entity::Never>(world.answers.remove(&short).unwrap()), Ok(Ok(1)));
}

#[test]
fn every_command_that_waits_for_a_row_is_resumed() {
    assert_kills(Mutant::WakeUpLost, || {
        let mut world = World::new(1);
        world.shards[0].memory.reads = ReadBehavior::Cold;
        world.shards[0].memory.delay_fetches(3);
        for _ in 0..200 {
            world.start(&name("a"), &Add { n: 2 });
        }
        world.settle();
        assert_eq!(world.answers.len(), 200);
    });
}
