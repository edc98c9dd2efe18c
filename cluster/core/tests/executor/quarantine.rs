//! A faulty handler stops only its own entity, and loses none of its timers and messages.

use std::sync::Arc;

use cluster::executor::{FaultCause, HandlerFault, HandlerMonitor, HandlerRun};
use cluster::operator::{
    DiscardPendingWork, ListPendingWork, ManageEntityError, PENDING_PAGE, PendingView,
    QuarantineEntity, ReleaseError, ReportFault,
};
use entity::prelude::actor;
use entity::registry::Registry;
use entity::{Context, data};

use super::rig::kinds::Sheet;
use super::*;

const SHARD: ShardId = ShardId(0);

/// The numbers that it was given, in order. It panics on 13 unless the program `IS_FIXED`.
#[data]
struct Diary {
    numbers: Vec<u64>,
}

impl Default for Diary {
    fn default() -> Self {
        assert!(HAS_DEFAULT.get(), "there is no paper");
        Self { numbers: Vec::new() }
    }
}

#[data]
struct Write(u64);

/// Sets a timer that writes the number after this many seconds.
#[data]
struct WriteLater(u64, u64);

/// Sends numbers to a diary, and then has the note with its key remember the last one.
#[data]
struct Dictate(Name, Vec<u64>);

/// Sends 13 to a diary, and writes 0 itself if that is refused.
#[data]
struct Dare(Name);

#[data]
struct ReadDiary {}

#[data]
struct Numbers(Vec<u64>);

thread_local! {
    static IS_FIXED: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
    static HAS_DEFAULT: std::cell::Cell<bool> = const { std::cell::Cell::new(true) };
}

#[actor("diary", key = Name)]
impl Diary {
    #[command(1)]
    fn write(&mut self, write: Write) {
        assert!(write.0 != 13 || IS_FIXED.get(), "unlucky");
        self.numbers.push(write.0);
    }

    #[command(2)]
    fn write_later(&mut self, later: WriteLater, cx: &mut Context<'_, Self>) {
        cx.wake_at(cx.now() + Duration::from_secs(later.1), &Write(later.0));
    }

    #[command(3)]
    fn dictate(&mut self, dictate: Dictate, cx: &mut Context<'_, Self>) {
        let Dictate(to, numbers) = dictate;
        for n in &numbers {
            cx.send(&to, &Write(*n));
        }
        cx.send(&to, &Remember { n: numbers.iter().sum::<u64>() + 100 });
    }

    #[command(4)]
    fn dare(&mut self, dare: Dare, cx: &mut Context<'_, Self>) {
        let Dare(to) = dare;
        cx.send_or(&to, &Write(13), &Write(0));
    }

    #[query(1)]
    fn read(&self, _: ReadDiary) -> Numbers {
        Numbers(self.numbers.clone())
    }
}

/// The monitor of a node that has restarted after a fault, which has disabled its handler or not.
struct RestartedMonitor(HandlerFault, bool);

impl HandlerMonitor for RestartedMonitor {
    fn begin(&self, run: &HandlerRun<'_>) {
        assert_ne!(*run.entity, self.0.entity, "the process would end again");
    }

    fn set_reading(&self, _: bool) {}

    fn is_overdue(&self) -> bool {
        false
    }

    fn end(&self) {}

    fn faults(&self) -> Vec<HandlerFault> {
        vec![self.0.clone()]
    }

    fn is_disabled(&self, run: &HandlerRun<'_>) -> bool {
        self.1 && (run.entity.kind, run.tag, run.is_query) == (Diary::TAG, self.0.tag, false)
    }
}

fn diaries(knobs: ExecutorLimits) -> World {
    IS_FIXED.set(false);
    let (mut world, mut registry) = (World::with(1, knobs), Registry::default());
    registry.add::<Diary>();
    registry.add::<Tally>();
    registry.add::<Sheet>();
    world.registry = Arc::new(registry);
    world.fail_over(0);
    world
}

fn dictate(world: &mut World, from: &str, to: &str, numbers: &[u64]) {
    world.call(&name(from), &Dictate(name(to), numbers.to_vec())).unwrap().unwrap();
}

fn numbers(world: &mut World, of: &str) -> Vec<u64> {
    world.ask(&name(of), &ReadDiary {}).unwrap().unwrap().0
}

fn release(world: &mut World, key: &str) {
    world.call(&SHARD, &Release { kind: "diary".into(), key: key.into() }).unwrap().unwrap();
}

fn reasons(world: &mut World) -> Vec<String> {
    let Ok(page) = world.ask(&SHARD, &ListQuarantined {}).unwrap();
    page.entities.into_iter().map(|it| it.panic).collect()
}

fn pending(world: &mut World, after: Option<Id>) -> Vec<PendingView> {
    let list = ListPendingWork { kind: "diary".into(), key: "a".into(), after };
    world.ask(&SHARD, &list).unwrap().unwrap().pending
}

fn letter_codes(world: &mut World) -> Vec<String> {
    let Ok(page) = world.ask(&SHARD, &ListDeadLetters { after: None }).unwrap();
    page.letters.into_iter().map(|it| it.code).collect()
}

fn fault(world: &World, is_query: bool) -> HandlerFault {
    let entity = EntityAddress { kind: Diary::TAG, key: name("a").to_bytes() };
    let at = world.shards[0].executor.time();
    HandlerFault { entity, tag: 1, is_query, at, cause: FaultCause::StackOverflow }
}

#[test]
fn timers_and_messages_wait_and_run_in_order_after_the_release() {
    for fails_over in [false, true] {
        let mut world = diaries(ExecutorLimits::default());
        for (n, seconds) in [(13, 1), (2, 3), (5, 5), (7, 60)] {
            world.call(&name("a"), &WriteLater(n, seconds)).unwrap().unwrap();
        }
        for numbers in [&[1][..], &[3, 4], &[6]] {
            world.pass(Duration::from_secs(2));
            dictate(&mut world, "b", "a", numbers);
        }
        if fails_over {
            world.fail_over(0);
        }
        assert_eq!(reasons(&mut world), ["Write panicked: unlucky"]);
        assert_eq!(world.call(&name("a"), &Write(9)), Err(ShardFailure::Quarantined));
        assert_eq!(numbers(&mut world, "a"), [0; 0], "queries are answered");

        release(&mut world, "a");
        assert_eq!(reasons(&mut world).len(), 1, "it has failed again");
        IS_FIXED.set(true);
        release(&mut world, "a");
        assert_eq!(numbers(&mut world, "a"), [13, 1, 2, 3, 4, 5, 6]);
        world.fail_over(0);
        world.pass(Duration::from_mins(1));
        assert_eq!(numbers(&mut world, "a"), [13, 1, 2, 3, 4, 5, 6, 7]);
        assert_eq!((reasons(&mut world), letter_codes(&mut world)), (vec![], vec![]));
    }
}

#[test]
fn a_parked_message_holds_up_only_its_senders_messages_to_its_key() {
    let mut world = diaries(ExecutorLimits::default());
    let remembered = |world: &mut World| world.ask(&name("a"), &Recall).unwrap().unwrap().0;
    dictate(&mut world, "b", "a", &[1, 13, 2]);
    assert_eq!(remembered(&mut world), 0, "the receipt of a saga must not pass its step");
    dictate(&mut world, "c", "a", &[]);
    dictate(&mut world, "b", "d", &[4]);
    assert_eq!((remembered(&mut world), numbers(&mut world, "d")), (100, vec![4]));
    IS_FIXED.set(true);
    release(&mut world, "a");
    assert_eq!((remembered(&mut world), numbers(&mut world, "a")), (116, vec![1, 13, 2]));
}

#[test]
fn a_message_that_panics_leaves_its_receiver_open_to_all_others() {
    for is_released in [true, false] {
        let mut world = diaries(ExecutorLimits::default());
        dictate(&mut world, "b", "a", &[1, 13, 5]);
        world.call(&name("a"), &WriteLater(4, 1)).unwrap().unwrap();
        world.call(&name("a"), &Write(2)).unwrap().unwrap();
        world.fail_over(0);
        dictate(&mut world, "c", "a", &[3]);
        dictate(&mut world, "b", "a", &[6]);
        world.pass(Duration::from_secs(2));
        assert_eq!(numbers(&mut world, "a"), [1, 2, 3, 4]);
        let reason = "only the messages of its sender wait: Write panicked: unlucky";
        assert_eq!(reasons(&mut world), [reason]);
        assert_eq!(world.shards[0].executor.status().quarantined, 1);

        IS_FIXED.set(true);
        if is_released {
            release(&mut world, "a");
        } else {
            world.fail_over(0);
        }
        assert_eq!(numbers(&mut world, "a"), [1, 2, 3, 4, 13, 5, 6]);
        assert_eq!((reasons(&mut world), letter_codes(&mut world)), (vec![], vec![]));
    }
}

#[test]
fn work_waits_for_an_entity_that_cannot_be_loaded() {
    for message_second in [0, 2] {
        let mut world = diaries(ExecutorLimits::default());
        world.call(&name("a"), &WriteLater(1, 1)).unwrap().unwrap();
        world.call(&name("a"), &WriteLater(3, 3)).unwrap().unwrap();
        // The sender has a stored head, so it needs no default.
        world.call(&name("b"), &Write(0)).unwrap().unwrap();
        HAS_DEFAULT.set(false);
        world.fail_over(0);
        world.pass(Duration::from_secs(message_second));
        dictate(&mut world, "b", "a", &[2]);
        world.pass(Duration::from_secs(4));
        assert!(reasons(&mut world)[0].starts_with("Write cannot load the state"));

        HAS_DEFAULT.set(true);
        world.fail_over(0);
        release(&mut world, "a");
        let expected = if message_second == 0 { [2, 1, 3] } else { [1, 2, 3] };
        assert_eq!(numbers(&mut world, "a"), expected);
        assert_eq!((reasons(&mut world), letter_codes(&mut world)), (vec![], vec![]));
    }
}

#[test]
fn the_work_of_a_disabled_handler_waits_for_the_next_program() {
    let mut world = diaries(ExecutorLimits::default());
    for n in [1, 2] {
        world.call(&name("b"), &WriteLater(n, n)).unwrap().unwrap();
    }
    let monitor = RestartedMonitor(fault(&world, false), true);
    world.crash(0);
    world.shards[0].executor.set_monitor(Some(Arc::new(monitor)));
    world.pass(Duration::from_secs(3));
    dictate(&mut world, "b", "c", &[3, 4]);
    assert_eq!(world.call(&name("d"), &Write(5)), Err(ShardFailure::Quarantined));
    assert_eq!([numbers(&mut world, "b"), numbers(&mut world, "c")], [[0; 0]; 2]);
    assert_eq!(reasons(&mut world).len(), 3);

    world.fail_over(0);
    assert_eq!([numbers(&mut world, "b"), numbers(&mut world, "c")], [[1, 2], [3, 4]]);
    assert_eq!(reasons(&mut world), ["Write overflowed its stack"]);
}

#[test]
fn a_panic_is_a_refusal_for_a_sender_that_asks_to_be_told() {
    let mut world = diaries(ExecutorLimits::default());
    world.call(&name("b"), &Dare(name("a"))).unwrap().unwrap();
    assert_eq!((numbers(&mut world, "b"), reasons(&mut world).len()), (vec![0], 0));
}

#[test]
fn a_failover_after_the_release_keeps_the_order() {
    let mut world = diaries(ExecutorLimits::default());
    world.call(&name("a"), &WriteLater(13, 1)).unwrap().unwrap();
    world.pass(Duration::from_secs(2));
    dictate(&mut world, "b", "a", &[1]);
    IS_FIXED.set(true);
    world.start(&SHARD, &Release { kind: "diary".into(), key: "a".into() });
    world.step();
    world.fail_over(0);
    assert_eq!(numbers(&mut world, "a"), [13, 1]);
}

#[test]
fn new_work_does_not_pass_what_has_waited() {
    let mut world = diaries(ExecutorLimits { step_commands_max: 1, ..ExecutorLimits::default() });
    world.call(&name("a"), &WriteLater(20, 1)).unwrap().unwrap();
    dictate(&mut world, "b", "a", &[13, 14, 15, 16, 17, 18, 19]);
    IS_FIXED.set(true);
    world.start(&SHARD, &Release { kind: "diary".into(), key: "a".into() });
    world.step();
    world.now = world.now + Duration::from_secs(2);
    dictate(&mut world, "b", "a", &[21]);
    assert_eq!(numbers(&mut world, "a"), (13..=21).collect::<Vec<_>>());
}

#[test]
fn messages_above_the_limit_become_dead_letters_and_hold_up_no_link() {
    let mut world =
        diaries(ExecutorLimits { outbox_bytes_soft: 1_000, ..ExecutorLimits::default() });
    dictate(&mut world, "b", "a", &[13, 1, 2, 3, 4]);
    dictate(&mut world, "b", "c", &[5]);
    assert_eq!(numbers(&mut world, "c"), [5]);
    assert_eq!(letter_codes(&mut world), ["entity_quarantined"; 2]);
    IS_FIXED.set(true);
    release(&mut world, "a");
    let Ok(page) = world.ask(&SHARD, &ListDeadLetters { after: None }).unwrap();
    world.call(&SHARD, &Redrive { id: page.letters[0].id }).unwrap().unwrap();
    assert_eq!(numbers(&mut world, "a"), [13, 1, 2, 3, 4]);
}

#[test]
fn a_quarantine_moves_with_its_slot() {
    let (mut world, key) = (diaries(ExecutorLimits::default()), World::new(2).name_in(1, 0));
    world.call(&name(&key), &WriteLater(13, 0)).unwrap().unwrap();
    world.pass(Duration::from_secs(1));
    dictate(&mut world, "b", &key, &[1]);
    world.begin_split(SHARD);
    world.end_split(SHARD);
    dictate(&mut world, "b", &key, &[2]);
    let quarantine = QuarantineEntity { kind: "diary".into(), key: key.clone() };
    assert_eq!(
        world.call(&SHARD, &quarantine),
        Ok(Err(ManageEntityError::OtherShard { shard: 1 }))
    );
    IS_FIXED.set(true);
    world.call(&ShardId(1), &Release { kind: "diary".into(), key: key.clone() }).unwrap().unwrap();
    assert_eq!(numbers(&mut world, &key), [13, 1, 2]);
}

#[test]
fn an_operator_quarantines_an_entity_and_discards_its_work() {
    let mut world = diaries(ExecutorLimits::default());
    for (n, seconds) in [(13, 1), (13, 60), (2, 61)] {
        world.call(&name("a"), &WriteLater(n, seconds)).unwrap().unwrap();
    }
    for (kind, key, expected) in [
        ("dairy", "a".to_owned(), Err(ManageEntityError::Unknown)),
        ("diary", "a".repeat(300), Err(ManageEntityError::Unknown)),
        ("diary", "a".to_owned(), Ok(())),
    ] {
        assert_eq!(world.call(&SHARD, &QuarantineEntity { kind: kind.into(), key }), Ok(expected));
    }
    assert_eq!(world.ask(&name("a"), &ReadDiary {}), Err(ShardFailure::Quarantined));
    world.pass(Duration::from_secs(2));
    dictate(&mut world, "b", "a", &[13, 1]);
    let all = pending(&mut world, None);
    let senders: Vec<_> = all.iter().map(|it| it.sender_kind.as_deref()).collect();
    assert_eq!(senders, [None, Some("diary"), Some("diary"), None, None]);

    for (index, expected) in
        [(0, Ok(())), (1, Ok(())), (3, Ok(())), (0, Err(ManageEntityError::NotPending))]
    {
        let (kind, key, id) = ("diary".into(), "a".into(), all[index].id);
        assert_eq!(world.call(&SHARD, &DiscardPendingWork { kind, key, id }), Ok(expected));
    }
    assert_eq!(letter_codes(&mut world), ["message_discarded"]);
    release(&mut world, "a");
    world.fail_over(0);
    world.pass(Duration::from_mins(1));
    assert_eq!(numbers(&mut world, "a"), [1, 2]);
    let again = Release { kind: "diary".into(), key: "a".into() };
    assert_eq!(world.call(&SHARD, &again), Ok(Err(ReleaseError::Unknown)));
}

#[test]
fn pending_work_is_listed_in_pages() {
    let mut world = diaries(ExecutorLimits::default());
    for _ in 0..=PENDING_PAGE {
        world.call(&name("a"), &WriteLater(1, 60)).unwrap().unwrap();
    }
    let first = pending(&mut world, None);
    let second = pending(&mut world, first.last().map(|it| it.id));
    assert_eq!((first.len(), second.len()), (PENDING_PAGE, 1));
}

#[test]
fn a_fault_of_the_last_process_is_quarantined_before_any_handler_runs() {
    for (is_query, cluster_release) in [(false, 5), (true, 5), (true, 4)] {
        let mut world = diaries(ExecutorLimits::default());
        world.release = entity::Release(cluster_release);
        world.call(&name("a"), &WriteLater(1, 1)).unwrap().unwrap();
        let monitor = RestartedMonitor(fault(&world, is_query), false);
        world.crash(0);
        world.shards[0].executor.set_monitor(Some(Arc::new(monitor)));
        world.pass(Duration::from_secs(2));
        world.fail_over(0);
        let command = if is_query { "ReadDiary" } else { "Write" };
        assert_eq!(reasons(&mut world), [format!("{command} overflowed its stack")]);
        assert_eq!(world.ask(&name("a"), &ReadDiary {}), Err(ShardFailure::Quarantined));
        release(&mut world, "a");
        assert_eq!(numbers(&mut world, "a"), [1]);
    }
}

#[test]
fn a_fault_from_before_the_release_is_ignored() {
    let mut world = diaries(ExecutorLimits::default());
    let quarantines = |world: &mut World, fault: &HandlerFault| {
        world.call(&SHARD, &ReportFault { fault: fault.clone() }).unwrap().unwrap();
        !reasons(world).is_empty()
    };
    let old = fault(&world, false);
    assert!(quarantines(&mut world, &old));
    release(&mut world, "a");
    world.fail_over(0);
    assert!(!quarantines(&mut world, &old));
    let new = fault(&world, false);
    assert!(quarantines(&mut world, &new));
}

#[test]
fn parked_work_waits_until_its_release_has_committed() {
    let mut world = diaries(ExecutorLimits::default());
    dictate(&mut world, "b", "a", &[13]);
    world.start(&SHARD, &Release { kind: "diary".into(), key: "a".into() });
    for _ in 0..3 {
        world.step_without_completions(0);
    }
    assert_eq!(world.shards[0].executor.status().quarantined, 0);
    world.settle();
    assert_eq!(world.shards[0].executor.status().quarantined, 1);
}

#[test]
fn mutants_are_killed() {
    assert_kills(
        Mutant::QuarantineDropsWork,
        timers_and_messages_wait_and_run_in_order_after_the_release,
    );
}
