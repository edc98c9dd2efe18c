//! Messages and wake-ups are handled exactly once, under any fault.

use super::*;

#[test]
fn a_wake_up_never_comes_before_its_time() {
    let mut world =
        World::with(1, ExecutorLimits { records_in_flight_max: 1, ..ExecutorLimits::default() });
    world.call(&name("a"), &Later { n: 2, seconds: 60 }).unwrap().unwrap();
    let (now, due) = (world.now, world.now + Duration::from_mins(1));
    world.fail_over(0);
    world.shards[0].memory.keep_history();
    // The clock jumps ahead, a due wake-up has to fetch rows, and the clock jumps back before they arrive.
    world.shards[0].memory.reads = ReadBehavior::Cold;
    world.shards[0].memory.script([CommitFate::Delay(3)]);
    world.start(&name("b"), &Add { n: 2 });
    world.step();
    world.now = world.now + Duration::from_hours(1);
    world.step();
    world.now = now;
    world.settle();
    assert_eq!(count(&mut world, "a"), 2);
    let last = world.shards[0].memory.take_history().last().unwrap().time;
    assert!(last > due, "{last} is before {due}");
}

#[test]
fn at_the_limit_of_wake_ups_they_replace_themselves_or_wait_without_keeping_the_shard_busy() {
    // The limit allows eight pending wake-ups.
    for (doublings, per_second) in [(3, 8), (9, 0)] {
        let mut world = World::with(
            1,
            ExecutorLimits { wake_ups_max: 2, step_commands_max: 1, ..ExecutorLimits::default() },
        );
        world.call(&name("a"), &Tick { doublings }).unwrap().unwrap();
        let counts = [(); 6].map(|()| {
            world.pass(Duration::from_millis(1_100));
            count(&mut world, "a")
        });
        assert_eq!(counts[5] - counts[4], per_second, "{counts:?}");
        assert!(!world.shards[0].executor.has_work());
    }
}

#[test]
fn messages_are_handled_once_and_in_order() {
    let mut world = World::new(4);
    let others: Vec<_> = (0..40).map(|n| name(&format!("{n}"))).collect();
    for n in [2, 4] {
        let forward = Forward { others: others.clone(), n, wants_refusal: false };
        world.call(&name("a"), &forward).unwrap().unwrap();
    }
    for other in &others {
        assert_eq!(world.ask(other, &LogOf).unwrap().unwrap().0, [(1, 2), (2, 4)], "{other}");
    }
    let status = world.shards.iter().map(|shard| shard.executor.status());
    assert_eq!(status.map(|it| it.outbox_bytes).sum::<usize>(), 0, "all is acknowledged");
}

#[test]
fn a_repeated_or_lost_envelope_changes_nothing() {
    let (mut world, near, far) = two_shards();
    world.is_cut = true;
    for _ in 0..3 {
        forward_two(&mut world, &near, &far);
    }
    let sent: Vec<_> = world.wire.drain(..).collect();
    assert_eq!(sent.len(), 3);
    // Deliver the last envelope first and the second twice, and lose the first.
    for n in [2, 1, 1] {
        let (to, envelope) = sent[n].clone();
        world.shards[to.0 as usize].executor.input(envelope);
    }
    world.settle();
    assert_eq!(count(&mut world, &far), 0, "a gap is not skipped");
    world.is_cut = false;
    world.pass(Duration::from_secs(1));
    assert_eq!(count(&mut world, &far), 6, "they were sent again");
    for (to, envelope) in sent {
        world.shards[to.0 as usize].executor.input(envelope);
    }
    world.settle();
    assert_eq!(count(&mut world, &far), 6, "and repeats are known");
}

#[test]
fn envelopes_that_overtake_each_other_need_no_resend() {
    let (mut world, near, far) = two_shards();
    world.is_cut = true;
    for _ in 0..3 {
        forward_two(&mut world, &near, &far);
    }
    for (to, envelope) in std::mem::take(&mut world.wire).into_iter().rev() {
        world.shards[to.0 as usize].executor.input(envelope);
    }
    world.settle();
    assert_eq!(count(&mut world, &far), 6);
}

#[test]
fn misrouted_messages_are_resent_once_without_delay() {
    let (mut world, near, far) = two_shards();
    world.is_cut = true;
    forward_two(&mut world, &near, &far);
    assert_eq!(world.lost(), 1);
    let redirect = |world: &mut World, shard: usize| {
        let other = ShardId(u32::from(shard == 0));
        world.shards[shard].executor.input(ExecutorInput::Redirected(other));
        world.settle();
    };
    redirect(&mut world, 0);
    redirect(&mut world, 0);
    assert_eq!(world.wire.len(), 1, "whoever is sent in circles keeps nobody busy");
    let (to, envelope) = world.wire.pop_front().unwrap();
    world.shards[to.0 as usize].executor.input(envelope);
    world.settle();
    assert_eq!(world.lost(), 1, "the acknowledgement");
    redirect(&mut world, 1);
    redirect(&mut world, 1);
    assert_eq!(world.wire.len(), 1, "nor with acknowledgements");
    world.is_cut = false;
    world.settle();
    assert_eq!(world.shards[0].executor.status().outbox_bytes, 0, "it has arrived");
    assert_eq!(count(&mut world, &far), 2);
}

#[test]
fn injected_resends_wait_for_time_to_pass() {
    assert_kills(Mutant::ResendHasty, || {
        let points = [(Point::ResentSoon, 1)].into();
        let _in_force = ProbeConfig { points, ..ProbeConfig::default() }.enforce();
        probe::setting::set_fault_injection(true);
        let (mut world, near, far) = two_shards();
        world.is_cut = true;
        forward_two(&mut world, &near, &far);
        assert_eq!(world.lost(), 1);
        world.pass(Duration::from_millis(1));
        assert_eq!(world.lost(), 1);
    });
}

#[test]
fn messages_survive_crashes_on_both_ends() {
    let (mut world, near, far) = two_shards();
    let targets = vec![name(&far), name(&near), name(&far)];
    let forward = Forward { others: targets, n: 2, wants_refusal: false };
    for round in 1..=20 {
        world.is_cut = true;
        world.start(&name(&near), &forward);
        world.step();
        world.step();
        world.fail_over(round % 2);
        world.is_cut = false;
        world.pass(Duration::from_secs(1));
        world.fail_over((round + 1) % 2);
        assert_eq!(count(&mut world, &far), u64::from(round) * 4);
        assert_eq!(count(&mut world, &near), u64::from(round) * 2);
    }
}

#[test]
fn a_refused_message_becomes_a_dead_letter_or_comes_back() {
    let (mut world, near, far) = two_shards();
    let forward = |wants_refusal| Forward { others: vec![name(&far)], n: 101, wants_refusal };
    world.call(&name(&near), &forward(true)).unwrap().unwrap();
    assert_eq!(look(&mut world, &near).refusals, 1);
    assert_eq!(letters(&mut world, 1), []);

    world.call(&name(&near), &forward(false)).unwrap().unwrap();
    let dead = letters(&mut world, 1);
    assert_eq!((dead.len(), &*dead[0].code, &*dead[0].command), (1, "odd", "Add"));
    assert_eq!((&*dead[0].to, &*dead[0].body), (&*format!("test.tally {far}"), "{\"n\":101}"));
    assert_eq!(world.shards[1].executor.status().dead_letters, 1);
    assert_eq!(count(&mut world, &far), 0);
    assert_eq!(world.call(&name(&far), &Add { n: 2 }), Ok(Ok(2)), "the link goes on");
}

#[test]
fn a_dead_letter_can_be_sent_again_or_thrown_away() {
    let mut world = World::new(1);
    let forward = Forward { others: vec![name("b"), name("b")], n: 101, wants_refusal: false };
    world.call(&name("a"), &forward).unwrap().unwrap();
    let dead = letters(&mut world, 0);
    let (first, second) = (dead[0].id, dead[1].id);
    assert_eq!(world.call(&ShardId(0), &Redrive { id: first }), Ok(Ok(())));
    let unknown = Ok(Err(DeadLetterError::Unknown));
    assert_eq!(world.call(&ShardId(0), &Redrive { id: first }), unknown);
    assert_eq!(world.call(&ShardId(0), &Discard { id: second }), Ok(Ok(())));
    let again = letters(&mut world, 0);
    assert!(again.len() == 1 && again[0].id > second, "it is refused again: {again:?}");
    assert_eq!(world.shards[0].executor.status().dead_letters, 1);
}

#[test]
fn a_shard_obeys_operators_only() {
    let mut world = World::new(1);
    let id = world.next_id();
    let mut request = request::<cluster::slots::Shards, _>(
        &ShardId(0),
        Discard::TAG,
        &Discard { id: Id::MIN },
        RequestKind::Command(id),
    );
    request.caller = entity::Caller::Account(Id(1));
    assert_eq!(world.exchange(request), ShardResponse::Failure(ShardFailure::Malformed));
}

#[test]
fn wake_ups_come_once_when_they_are_due() {
    let mut world = World::new(1);
    world.call(&name("a"), &Later { n: 2, seconds: 60 }).unwrap().unwrap();
    world.call(&name("a"), &Later { n: 4, seconds: 10 }).unwrap().unwrap();
    world.pass(Duration::from_secs(9));
    assert_eq!(count(&mut world, "a"), 0);
    world.pass(Duration::from_secs(2));
    assert_eq!(count(&mut world, "a"), 4);
    world.crash(0);
    world.pass(Duration::from_mins(1));
    assert_eq!(count(&mut world, "a"), 6, "the next activation has them too");
    world.crash(0);
    world.pass(Duration::from_mins(1));
    assert_eq!((count(&mut world, "a"), world.shards[0].executor.status().wake_ups), (6, 0));
}

#[test]
fn full_outboxes_slow_callers_down_and_never_wait_for_each_other() {
    let knobs = ExecutorLimits {
        outbox_bytes_soft: 2_000,
        outbox_bytes_hard: 8_000,
        ..ExecutorLimits::default()
    };
    let mut world = World::with(2, knobs);
    let (near, far) = (world.name_in(0, 0), world.name_in(1, 0));
    world.is_cut = true;
    let mut sent = [0, 0];
    for (shard, from, to) in [(0, &near, &far), (1, &far, &near)] {
        let forward = Forward { others: vec![name(to)], n: 2, wants_refusal: false };
        while world.call(&name(from), &forward) != Err(ShardFailure::Overloaded) {
            sent[shard] += 1;
        }
    }
    assert!(sent.iter().all(|it| *it > 5), "{sent:?}");
    assert!(world.ask(&name(&near), &Look).is_ok(), "questions are answered all the same");
    world.is_cut = false;
    for _ in 0..20 {
        world.pass(Duration::from_secs(1));
    }
    assert_eq!([count(&mut world, &far), count(&mut world, &near)], sent.map(|it| 2 * it));
    assert_eq!(world.call(&name(&near), &Add { n: 2 }), Ok(Ok(2 * sent[1] + 2)));
}

#[test]
fn two_shards_full_of_answers_to_each_other_go_on() {
    assert_kills(Mutant::FullForEver, || {
        let knobs = ExecutorLimits {
            outbox_bytes_soft: 2_000,
            outbox_bytes_hard: 8_000,
            batch_commands_max: 1,
            ..ExecutorLimits::default()
        };
        let mut world = World::with(2, knobs);
        let names = [world.name_in(0, 0), world.name_in(1, 0)];
        world.is_cut = true;
        let mut sent = [0, 0];
        for (shard, [from, to]) in
            [[0, 1], [1, 0]].map(|it| it.map(|n: usize| &names[n])).iter().enumerate()
        {
            // The responses are several times as large as the requests. Together they exceed the hard limit, and are
            // queued behind requests that each cause more responses.
            let forward = Forward { others: vec![name(from); 20], n: 2, wants_refusal: true };
            let pass = Pass { to: name(to), forward };
            while world.call(&name(from), &pass) != Err(ShardFailure::Overloaded) {
                sent[shard] += 1;
            }
        }
        world.is_cut = false;
        for _ in 0..100 {
            world.pass(Duration::from_secs(1));
        }
        let counts = [0, 1].map(|n: usize| count(&mut world, &names[n]));
        assert_eq!(counts, sent.map(|it| 40 * it), "each question has twenty answers");
    });
}

/// Two shards, and the name of a tally in each.
fn two_shards() -> (World, String, String) {
    let world = World::new(2);
    let (near, far) = (world.name_in(0, 0), world.name_in(1, 0));
    (world, near, far)
}

/// Makes one tally send another a message that adds 2.
fn forward_two(world: &mut World, from: &str, to: &str) {
    let forward = Forward { others: vec![name(to)], n: 2, wants_refusal: false };
    world.call(&name(from), &forward).unwrap().unwrap();
}

fn letters(world: &mut World, shard: u32) -> Vec<DeadLetterView> {
    world.ask(&ShardId(shard), &ListDeadLetters { after: None }).unwrap().unwrap().letters
}

#[test]
fn an_envelope_is_acknowledged_only_after_its_effect_has_committed() {
    assert_kills(Mutant::AckEarly, || {
        let (mut world, near, far) = two_shards();
        world.shards[1].memory.script([CommitFate::DropUnknown]);
        forward_two(&mut world, &near, &far);
        world.pass(Duration::from_secs(1));
        assert_eq!(count(&mut world, &far), 2);
    });
}

#[test]
fn a_lost_envelope_is_resent_after_a_crash_of_its_sender() {
    assert_kills(Mutant::EnvelopesUnstored, || {
        let (mut world, near, far) = two_shards();
        world.is_cut = true;
        forward_two(&mut world, &near, &far);
        assert_eq!(world.lost(), 1);
        world.crash(0);
        world.is_cut = false;
        world.pass(Duration::from_secs(1));
        assert_eq!(count(&mut world, &far), 2);
    });
}

#[test]
fn mutants_are_killed() {
    assert_kills(Mutant::ClockBelieved, a_wake_up_never_comes_before_its_time);
    assert_kills(Mutant::GapAccepted, a_repeated_or_lost_envelope_changes_nothing);
    assert_kills(Mutant::LetterDropped, a_refused_message_becomes_a_dead_letter_or_comes_back);
    assert_kills(Mutant::ResendForgotten, a_repeated_or_lost_envelope_changes_nothing);
}
