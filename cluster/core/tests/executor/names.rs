//! A command takes effect once, however often it is repeated.

use bytes::Bytes;
use cluster::executor::CommandAdmission;
use cluster::request::{CHECKPOINT_BYTES_MAX, FirstCommand, RequestId};

use super::*;

fn with_checkpoint(key: &str, checkpoint: impl Into<Bytes>) -> RequestId {
    let checkpoint = Some(Box::new(checkpoint.into()));
    RequestId::Outside { account: Id(1), key: key.into(), fingerprint: [1; 32], checkpoint }
}

#[test]
fn a_repeat_has_no_second_effect() {
    let mut world = World::new(1);
    let id = world.next_id();
    let first = world.call_as("a", &Add { n: 4 }, id.clone());
    assert_eq!(world.call_as("a", &Add { n: 4 }, id.clone()), first);
    world.fail_over(0);
    assert_eq!(world.call_as("a", &Add { n: 4 }, id), first, "nor on another node");
    assert_eq!(count(&mut world, "a"), 4);
}

#[test]
fn a_repeat_of_a_refusal_is_refused_again() {
    let mut world = World::new(1);
    let id = world.next_id();
    let first = world.call_as("a", &Add { n: 101 }, id.clone());
    assert!(matches!(first, ShardResponse::Outcome(EncodedOutcome::Refusal(_))));
    world.fail_over(0);
    assert_eq!(world.call_as("a", &Add { n: 2 }, id), first, "whatever it says now");
    assert_eq!(count(&mut world, "a"), 0);
}

#[test]
fn twins_in_flight_share_one_execution() {
    let mut world = World::new(1);
    world.shards[0].memory.script([CommitFate::Delay(2)]);
    let id = world.next_id();
    let twin = |world: &mut World| {
        let verb = RequestKind::Command(id.clone());
        world.send(request::<Tally, _>(&name("a"), Add::TAG, &Add { n: 4 }, verb))
    };
    let (one, other) = (twin(&mut world), twin(&mut world));
    world.settle();
    assert_eq!(world.answers.remove(&one), world.answers.remove(&other));
    assert_eq!(count(&mut world, "a"), 4);
}

#[test]
fn a_command_that_is_too_old_is_never_executed() {
    let mut world = World::new(1);
    let birth = world.now;
    world.pass(Duration::from_secs(121));
    let answer = world.call_as("a", &Add { n: 4 }, inside(1, birth));
    assert_eq!(answer, ShardResponse::Failure(ShardFailure::Expired));
    let future = world.now + Duration::from_secs(61);
    let answer = world.call_as("a", &Add { n: 4 }, inside(2, future));
    assert_eq!(answer, ShardResponse::Failure(ShardFailure::Expired), "nor one from the future");
    assert_eq!(count(&mut world, "a"), 0);
}

#[test]
fn acknowledged_commands_are_forgotten_and_never_executed_again() {
    let mut world = World::new(1);
    let (first, birth) = (world.next_id(), world.now);
    world.call_as("a", &Add { n: 4 }, first.clone());
    let acknowledging = RequestId::Inside { sender: SENDER, number: 2, birth, acknowledged: 1 };
    world.call_as("a", &Add { n: 2 }, acknowledging);
    assert_eq!(
        world.call_as("a", &Add { n: 4 }, first.clone()),
        ShardResponse::Failure(ShardFailure::Expired)
    );
    world.fail_over(0);
    let answer = world.call_as("a", &Add { n: 4 }, first);
    assert_eq!(answer, ShardResponse::Failure(ShardFailure::Expired), "the next activation knows");
    assert_eq!(count(&mut world, "a"), 6);
}

#[test]
fn unacknowledged_replies_expire() {
    let mut world = World::new(1);
    for _ in 0..10 {
        world.call(&name("a"), &Add { n: 2 }).unwrap().unwrap();
    }
    let rows = |world: &mut World| world.shards[0].memory.rows().count();
    let before = rows(&mut world);
    world.pass(Duration::from_secs(200));
    world.call_as("a", &Add { n: 2 }, outside(1, "key", 1));
    assert!(rows(&mut world) + 5 < before, "{} rows of {before}", rows(&mut world));
}

#[test]
fn an_idempotency_key_is_kept_for_a_day() {
    let mut world = World::new(1);
    let first = world.call_as("a", &Add { n: 4 }, outside(1, "key", 1));
    world.pass(Duration::from_hours(23));
    world.fail_over(0);
    assert_eq!(world.call_as("a", &Add { n: 4 }, outside(1, "key", 1)), first);
    let reused = world.call_as("a", &Add { n: 6 }, outside(1, "key", 2));
    assert_eq!(reused, ShardResponse::Failure(ShardFailure::KeyReused));
    world.call_as("a", &Add { n: 4 }, outside(2, "key", 2));
    assert_eq!(count(&mut world, "a"), 8, "another account's key is another");
    world.pass(Duration::from_hours(2));
    world.call_as("a", &Add { n: 4 }, outside(1, "key", 3));
    assert_eq!(count(&mut world, "a"), 12, "after a day it is new");
}

#[test]
fn another_attempt_gets_the_first_checkpoint_and_no_bare_reply() {
    let mut world = World::new(1);
    let stored = [("new", with_checkpoint("new", "asked")), ("old", outside(1, "old", 1))];
    for (key, id) in stored {
        let first = world.call_as("a", &Add { n: 4 }, id.clone());
        world.fail_over(0);
        assert_eq!(world.call_as("a", &Add { n: 4 }, id.clone()), first, "a retry");
        let ShardResponse::Outcome(outcome) = first else { panic!("{first:?}") };
        let first = FirstCommand { checkpoint: Bytes::copy_from_slice(id.checkpoint()), outcome };
        let answer = world.call_as("a", &Add { n: 2 }, with_checkpoint(key, "other"));
        assert_eq!(answer, ShardResponse::Failure(ShardFailure::Repeated(Box::new(first))));
    }
    let long = with_checkpoint("long", vec![0; CHECKPOINT_BYTES_MAX + 1]);
    let answer = world.call_as("a", &Add { n: 2 }, long);
    assert!(matches!(answer, ShardResponse::Failure(ShardFailure::TooLong { .. })), "{answer:?}");
    assert_eq!(count(&mut world, "a"), 8);
}

#[test]
fn a_full_disk_answers_repeats() {
    let mut world = World::new(1);
    let first = world.call_as("a", &Add { n: 4 }, outside(1, "key", 1));
    world.shards[0].executor.admit_only(CommandAdmission::Freeing);
    assert_eq!(world.call_as("a", &Add { n: 4 }, outside(1, "key", 1)), first);
    let answer = world.call_as("a", &Add { n: 4 }, outside(1, "other", 1));
    assert_eq!(answer, ShardResponse::Failure(ShardFailure::StorageFull));
}

#[test]
fn a_key_that_is_used_anew_is_kept_for_another_day() {
    let mut world = World::new(1);
    world.call_as("a", &Add { n: 4 }, outside(1, "key", 1));
    world.pass(Duration::from_hours(25));
    world.call_as("a", &Add { n: 4 }, outside(1, "key", 1));
    for n in 0..5 {
        world.call_as("a", &Add { n: 2 }, outside(1, &format!("other{n}"), 1));
    }
    world.call_as("a", &Add { n: 4 }, outside(1, "key", 1));
    assert_eq!(count(&mut world, "a"), 18, "sweeping the old use spares the new one");
}

#[test]
fn a_clock_that_jumps_ahead_and_back_makes_nothing_new() {
    let mut world = World::new(1);
    let id = world.next_id();
    let first = world.call_as("a", &Add { n: 4 }, id.clone());
    let now = world.now;
    world.pass(Duration::from_hours(1));
    world.now = now;
    world.call(&name("b"), &Add { n: 2 }).unwrap().unwrap();
    world.fail_over(0);
    let again = world.call_as("a", &Add { n: 4 }, id);
    assert!(again == first || again == ShardResponse::Failure(ShardFailure::Expired), "{again:?}");
    assert_eq!(count(&mut world, "a"), 4);
}

#[test]
fn an_account_has_ten_thousand_keys_a_day() {
    let mut world = World::new(1);
    // Later commands of a request do not count against the limit, and do not block the sweep once they have expired.
    for n in 0..4 {
        world.call_as("a", &Add { n: 0 }, outside(1, &format!("+{n}"), 1));
    }
    let mut tickets = Vec::new();
    for n in 0..10_001 {
        let verb = RequestKind::Command(outside(1, &n.to_string(), 1));
        let add = request::<Tally, _>(&name("a"), Add::TAG, &Add { n: 2 }, verb);
        tickets.push(world.send(add));
        if n % 1_000 == 0 {
            world.settle();
        }
    }
    world.settle();
    let last = world.answers.remove(&tickets[10_000]).unwrap();
    assert_eq!(last, ShardResponse::Failure(ShardFailure::TooManyKeys));
    assert_eq!(count(&mut world, "a"), 20_000);
    let later = world.call_as("a", &Add { n: 0 }, outside(1, "+later", 1));
    assert!(matches!(later, ShardResponse::Outcome(_)), "{later:?}");
    world.pass(Duration::from_hours(25));
    for n in 0..10 {
        world.call_as("a", &Add { n: 2 }, outside(1, &format!("new{n}"), 1));
    }
    assert_eq!(count(&mut world, "a"), 20_020, "expired keys make room");
}

#[test]
fn a_late_repeat_has_no_second_effect() {
    assert_kills(Mutant::RepliesShortlived, || {
        let mut world = World::new(1);
        let id = world.next_id();
        let first = world.call_as("a", &Add { n: 4 }, id.clone());
        world.pass(Duration::from_secs(30));
        assert_eq!(world.call_as("a", &Add { n: 4 }, id), first);
    });
}

#[test]
fn an_overtaken_command_is_executed() {
    assert_kills(Mutant::HighestCounts, || {
        let mut world = World::new(1);
        let (first, second) = (world.next_id(), world.next_id());
        world.call_as("a", &Add { n: 4 }, second);
        world.call_as("a", &Add { n: 2 }, first);
        assert_eq!(count(&mut world, "a"), 6);
    });
}

#[test]
fn mutants_are_killed() {
    assert_kills(Mutant::KeysShortlived, an_idempotency_key_is_kept_for_a_day);
    assert_kills(Mutant::RepliesForgotten, a_repeat_has_no_second_effect);
}
