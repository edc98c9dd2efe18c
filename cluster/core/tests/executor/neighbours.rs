//! A greedy caller and a slow entity delay only themselves. Handlers take virtual time: adding `n` takes `n` microseconds.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, Sender, channel};

use bytes::Bytes;
use cluster::executor::{
    DetachedRun, FinishedRun, HandlerFault, HandlerMonitor, HandlerRun, Workers,
};
use cluster::request::EntityRequest;
use entity::registry::{ChangedState, EntityActivation, HandlerResult, Interceptor, Registry};
use entity::transaction::{HandlerEffects, Range, RowReadResult, RowSource, TransactionScope};
use entity::{Caller, Data};

use super::rig::kinds::Sheet;
use super::*;

/// Microseconds of virtual time.
#[derive(Clone, Debug, Default)]
struct VirtualClock(Arc<AtomicU64>);

struct TimedActivation(Box<dyn EntityActivation>, VirtualClock);

struct VirtualWorkers(VirtualClock, Sender<DetachedRun>);

struct CommittedRows<'a>(&'a dyn Ledger);

/// One shard with its thread, and any number of other threads.
struct ThreadedShard {
    world: World,
    clock: VirtualClock,
    started: Receiver<DetachedRun>,
    /// Each with its end and its time.
    running: Vec<(u64, u64, FinishedRun)>,
}

impl Interceptor for VirtualClock {
    fn wrap(&self, _: u16, entity: Box<dyn EntityActivation>) -> Box<dyn EntityActivation> {
        Box::new(TimedActivation(entity, self.clone()))
    }
}

impl EntityActivation for TimedActivation {
    fn run(
        &self,
        scope: &TransactionScope<'_>,
        effects: &mut HandlerEffects,
        command: u16,
        body: &[u8],
    ) -> HandlerResult {
        let mut left = if command == Add::TAG { Add::decode(body).unwrap().n } else { 0 };
        while left > 0 && !scope.state.should_yield() {
            self.1.0.fetch_add(left.min(1_000), Relaxed);
            left = left.saturating_sub(1_000);
        }
        let mut ran = self.0.run(scope, effects, command, body);
        if let HandlerResult::Done { changed, .. } = &mut ran {
            *changed =
                changed.take().map(|it| ChangedState { live: self.1.wrap(0, it.live), ..it });
        }
        ran
    }

    fn ask(&self, scope: &TransactionScope<'_>, query: u16, body: &[u8]) -> HandlerResult {
        self.0.ask(scope, query, body)
    }

    fn head(&self, release: entity::Release) -> Bytes {
        self.0.head(release)
    }
}

impl Workers for VirtualWorkers {
    fn elapsed(&self) -> Duration {
        Duration::from_micros(self.0.0.load(Relaxed))
    }

    fn start(&self, run: DetachedRun) {
        self.1.send(run).unwrap();
    }

    fn charge(&mut self, _: &EntityAddress, _: &Caller, _: Duration) {}
}

/// A monitor that gives all runs together a second.
impl HandlerMonitor for VirtualClock {
    fn begin(&self, _: &HandlerRun<'_>) {}

    fn set_reading(&self, _: bool) {}

    fn is_overdue(&self) -> bool {
        self.0.load(Relaxed) > 1_000_000
    }

    fn end(&self) {}

    fn faults(&self) -> Vec<HandlerFault> {
        Vec::new()
    }

    fn is_disabled(&self, _: &HandlerRun<'_>) -> bool {
        false
    }
}

impl RowSource for CommittedRows<'_> {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        self.0.get(key)
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        self.0.scan(range)
    }
}

impl ThreadedShard {
    fn new(knobs: ExecutorLimits) -> Self {
        let (mut world, clock, mut registry) =
            (World::with(1, knobs), VirtualClock::default(), Registry::default());
        registry.add::<Tally>();
        registry.add::<Sheet>();
        registry.interceptor = Some(Box::new(clock.clone()));
        world.registry = Arc::new(registry);
        world.fail_over(0);
        let (sender, started) = channel();
        world.shards[0].executor.set_workers(Box::new(VirtualWorkers(clock.clone(), sender)));
        Self { world, clock, started, running: Vec::new() }
    }

    fn now(&self) -> u64 {
        self.clock.0.load(Relaxed)
    }

    fn add(&mut self, account: u128, to: &str, n: u64) -> EntityRequest {
        let verb = RequestKind::Command(self.world.next_id());
        let request = request::<Tally, _>(&name(to), Add::TAG, &Add { n }, verb);
        EntityRequest { caller: Caller::Account(Id(account)), ..request }
    }

    fn send(&mut self, account: u128, to: &str, n: u64) -> u64 {
        let request = self.add(account, to, n);
        self.world.send(request)
    }

    /// Makes an entity send a message that adds `n`.
    fn forward(&mut self, to: &Name, n: u64) {
        let forward = Forward { others: vec![to.clone()], n, wants_refusal: false };
        let ticket = self.world.start(&name("sender"), &forward);
        for _ in 0..10 {
            self.step();
        }
        assert!(self.world.answers.contains_key(&ticket));
    }

    /// Lets the other threads work for 100 microseconds.
    fn run_threads(&mut self) {
        let (now, shard) = (self.clock.0.fetch_add(100, Relaxed) + 100, &mut self.world.shards[0]);
        for run in self.started.try_iter() {
            let finished = run.run(&CommittedRows(&shard.memory.seat(shard.seat)));
            let end = self.clock.0.swap(now, Relaxed);
            self.running.push((end, end - now, finished));
        }
        for (_, took, finished) in self.running.extract_if(.., |it| it.0 <= now) {
            shard.executor.finish(finished, Duration::from_micros(took));
        }
    }

    fn step(&mut self) {
        self.world.step();
        self.run_threads();
    }

    fn answer(&mut self, ticket: u64) -> Result<u64, ShardFailure> {
        for _ in 0..100_000 {
            if let Some(answer) = self.world.answers.remove(&ticket) {
                return decode::<u64, AddError>(answer).map(Result::unwrap);
            }
            self.step();
        }
        panic!("it is not answered");
    }
}

/// One account keeps 200 commands that take `cost` waiting, spread over some entities, and another sends ten cheap ones at a
/// time. Checks the order of each entity and the greedy caller's progress, and returns the other's longest wait.
fn longest_wait_beside(cost: u64, entities: u64) -> u64 {
    let mut machine = ThreadedShard::new(ExecutorLimits::default());
    let first = machine.send(1, "first", cost);
    machine.answer(first).unwrap();
    let (mut greedy, mut sums, mut sent, mut longest) = (VecDeque::new(), BTreeMap::new(), 0, 0);
    let began = machine.now();
    while machine.now() < began + 20 * cost {
        while greedy.len() < 200 {
            let entity = (sent % entities).to_string();
            greedy.push_back((machine.send(1, &entity, cost), entity));
            sent += 1;
        }
        let until = machine.now() + cost / 10;
        while machine.now() < until {
            machine.step();
        }
        let sent_at = machine.now();
        for ticket in [10; 10].map(|n| machine.send(2, "light", n)) {
            machine.answer(ticket).unwrap();
        }
        longest = longest.max(machine.now() - sent_at);
        while let Some((ticket, entity)) =
            greedy.pop_front_if(|it| machine.world.answers.contains_key(&it.0))
        {
            let sum = sums.entry(entity).or_default();
            *sum += cost;
            assert_eq!(machine.answer(ticket), Ok(*sum));
        }
    }
    assert!(sums.values().sum::<u64>() >= 15 * cost, "the greedy caller starves: {sums:?}");
    longest
}

#[test]
fn a_greedy_caller_delays_another_by_few_of_its_commands() {
    for (cost, entities) in [(2_000, 1), (4_000, 50)] {
        let wait = longest_wait_beside(cost, entities);
        assert!(wait <= 3 * cost, "{wait} microseconds beside commands of {cost}");
    }
}

#[test]
fn slow_entities_delay_nobody_else() {
    for entities in [1, 3] {
        let wait = longest_wait_beside(50_000, entities);
        assert!(wait <= 2_000, "{wait} microseconds beside {entities} entities");
    }
}

#[test]
fn the_first_slow_run_yields_and_takes_effect_once() {
    let mut machine = ThreadedShard::new(ExecutorLimits::default());
    let (slow, light) = (machine.send(1, "a", 300_000), machine.send(2, "b", 2));
    assert_eq!(machine.answer(light), Ok(2));
    assert!(machine.now() <= 7_000, "{} microseconds", machine.now());
    assert_eq!(machine.answer(slow), Ok(300_000));
}

#[test]
fn an_endless_run_with_yield_points_is_ended() {
    for is_message in [true, false] {
        let mut machine = ThreadedShard::new(ExecutorLimits::default());
        machine.world.shards[0].executor.set_monitor(Some(Arc::new(machine.clock.clone())));
        if is_message {
            machine.forward(&name("a"), u64::MAX - 1);
            for _ in 0..11_000 {
                machine.step();
            }
        } else {
            let request = machine.send(1, "a", u64::MAX - 1);
            assert_eq!(machine.answer(request), Err(ShardFailure::Panicked), "it is one of roost");
        }
        let Ok(page) = machine.world.ask(&ShardId(0), &ListQuarantined {}).unwrap();
        let reason = page.entities.first().map(|it| it.panic.as_str());
        assert_eq!(reason, is_message.then_some("Add did not return in time"));
    }
}

#[test]
fn the_callers_of_one_slow_entity_share_it_by_cost() {
    let mut machine = ThreadedShard::new(ExecutorLimits::default());
    for _ in 0..20 {
        machine.send(1, "a", 50_000);
    }
    machine.step();
    machine.step();
    let light = [2; 10].map(|n| machine.send(2, "a", n));
    assert_eq!(machine.answer(light[9]), Ok(50_020));
}

/// A machine with three messages in the mailbox of an entity, of which the first one runs.
fn with_mailbox(slow: &Name) -> ThreadedShard {
    let mut machine = ThreadedShard::new(ExecutorLimits::default());
    for n in [90_000, 4, 80_000] {
        machine.forward(slow, n);
    }
    machine
}

#[test]
fn messages_to_a_slow_entity_hold_up_no_others() {
    let mut machine = with_mailbox(&name("slow"));
    machine.forward(&name("light"), 2);
    let light = machine.send(2, "light", 0);
    assert_eq!(machine.answer(light), Ok(2));
    assert!(machine.now() <= 15_000, "{} microseconds", machine.now());
    for _ in 0..2_000 {
        machine.step();
    }
    machine.world.fail_over(0);
    assert_eq!(count(&mut machine.world, "slow"), 170_004);
}

#[test]
fn full_mailboxes_hold_the_link_and_lose_nothing() {
    let mut machine = ThreadedShard::new(ExecutorLimits {
        outbox_bytes_soft: 2_000,
        ..ExecutorLimits::default()
    });
    let others = [vec![name("a"); 30], vec![name("b"); 3]].concat();
    machine.world.start(&name("sender"), &Forward { others, n: 6_000, wants_refusal: false });
    for _ in 0..3_000 {
        machine.step();
        assert!(machine.world.shards[0].executor.status().queued <= 12);
    }
    let sums = ["a", "b"].map(|it| machine.send(2, it, 0));
    assert_eq!(sums.map(|it| machine.answer(it)), [Ok(180_000), Ok(18_000)]);
}

#[test]
fn a_mailbox_keeps_its_order_through_a_failover_and_a_split() {
    for splits in [false, true] {
        let slow = name(&World::new(2).name_in(1, 0));
        let ThreadedShard { mut world, .. } = with_mailbox(&slow);
        let forward = Forward { others: vec![slow.clone()], n: 6, wants_refusal: false };
        world.start(&name("sender"), &forward);
        world.step();
        if splits {
            // The run never ends, so nothing settles before the handover.
            world.announce_split(ShardId(0));
            for _ in 0..100 {
                world.now = world.now + Duration::from_millis(100);
                world.step_and_deliver();
            }
            world.end_split(ShardId(0));
        } else {
            world.crash(0);
        }
        world.pass(Duration::from_secs(1));
        let log = world.ask(&slow, &LogOf).unwrap().unwrap().0;
        assert_eq!(log, [(1, 90_000), (2, 4), (3, 80_000), (4, 6)]);
    }
}

#[test]
fn a_detached_run_sees_uncommitted_rows_and_is_not_repeated() {
    let mut machine = ThreadedShard::new(ExecutorLimits::default());
    let requests = [6_000; 4].map(|n| machine.add(1, "a", n));
    let tickets = [0, 1, 1, 2, 3].map(|it| machine.world.send(requests[it].clone()));
    for _ in 0..1_000 {
        machine.world.step_without_completions(0);
        machine.run_threads();
    }
    assert_eq!(tickets.map(|it| machine.answer(it).unwrap() / 6_000), [1, 2, 2, 3, 4]);
    machine.world.fail_over(0);
    let mut inline = World::new(1);
    for _ in 0..4 {
        inline.call(&name("a"), &Add { n: 6_000 }).unwrap().unwrap();
    }
    let log = |world: &mut World| world.ask(&name("a"), &LogOf).unwrap();
    assert_eq!(log(&mut machine.world), log(&mut inline));
}

#[test]
fn a_request_is_not_begun_after_its_deadline() {
    let mut machine = ThreadedShard::new(ExecutorLimits::default());
    for ticket in 100..104 {
        let request = machine.add(1, "a", 10_000);
        machine.world.shards[0].executor.request(ticket, request, Duration::from_millis(20));
    }
    let late = Err(ShardFailure::Overloaded);
    assert_eq!(
        [100, 101, 102, 103].map(|it| machine.answer(it)),
        [Ok(10_000), Ok(20_000), late.clone(), late]
    );
}

#[test]
fn a_full_queue_refuses_only_those_that_have_filled_it() {
    let mut machine =
        ThreadedShard::new(ExecutorLimits { queue_max: 256, ..ExecutorLimits::default() });
    let flood = [2; 257].map(|n| machine.send(1, "a", n));
    let light = machine.send(2, "a", 2);
    assert_eq!(
        [flood[256], light].map(|it| machine.answer(it)),
        [Err(ShardFailure::Overloaded), Ok(4)]
    );
}

#[test]
fn mutants_are_killed() {
    assert_kills(Mutant::CallersShareQueue, a_greedy_caller_delays_another_by_few_of_its_commands);
    assert_kills(Mutant::CostIgnored, a_greedy_caller_delays_another_by_few_of_its_commands);
    assert_kills(Mutant::SlowHandlerHoldsShard, slow_entities_delay_nobody_else);
    assert_kills(
        Mutant::DetachedMissesUncommitted,
        a_detached_run_sees_uncommitted_rows_and_is_not_repeated,
    );
    assert_kills(Mutant::YieldIgnored, the_first_slow_run_yields_and_takes_effect_once);
    assert_kills(Mutant::SlowEntityHoldsLink, messages_to_a_slow_entity_hold_up_no_others);
    assert_kills(
        Mutant::MailboxOvertaken,
        a_mailbox_keeps_its_order_through_a_failover_and_a_split,
    );
    assert_kills(Mutant::DeadlineIgnored, a_request_is_not_begun_after_its_deadline);
}
