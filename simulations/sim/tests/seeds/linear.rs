//! Compares our linearizability checker, which is fast and explains violations, with the exhaustive one of stateright.
#![expect(clippy::unwrap_used, reason = "a test")]

use simulations::chance::{Probability, Rng};
use stateright::semantics::{ConsistencyTester, LinearizabilityTester, SequentialSpec};
use testkit::by_day_or_night;
use workload::oracles::history::{ObservedAnswer, OperationHistory};
use workload::oracles::linear::{self, CONCURRENT_MAX, LinearizabilityError, OPERATIONS_MAX};
use workload::oracles::register::{RegisterReply, RegisterRequest, RegisterSpecification};

/// An invocation or a response. A thread that gets no response invokes nothing more.
#[derive(Clone, Copy, Debug)]
enum HistoryEvent {
    Begin(usize, RegisterRequest),
    End(usize, Return),
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Return {
    Value(u64),
    Done,
    Refused,
}

/// A register as a specification for stateright.
#[derive(Clone, Debug, Default)]
struct StaterightRegister(u64);

impl SequentialSpec for StaterightRegister {
    type Op = RegisterRequest;
    type Ret = Return;

    fn invoke(&mut self, asked: &RegisterRequest) -> Return {
        match *asked {
            RegisterRequest::Read => Return::Value(self.0),
            RegisterRequest::Swap { from, .. } if self.0 != from => Return::Refused,
            RegisterRequest::Write(value) | RegisterRequest::Swap { to: value, .. } => {
                self.0 = value;
                Return::Done
            }
        }
    }
}

/// The state of a thread of [`valid`].
enum ThreadState {
    Nothing,
    Asked(RegisterRequest),
    Did(Return),
    /// It will get no response; its operation may still take effect.
    Left(Option<RegisterRequest>),
}

fn asked(chance: &mut Rng) -> RegisterRequest {
    match chance.below(3) {
        0 => RegisterRequest::Read,
        1 => RegisterRequest::Write(chance.below(3)),
        _ => RegisterRequest::Swap { from: chance.below(3), to: chance.below(3) },
    }
}

/// Generates a linearizable history of `count` operations by `threads` threads, some of which are never answered.
fn valid(count: usize, threads: u64, doubts: Probability, chance: &mut Rng) -> Vec<HistoryEvent> {
    let (mut register, mut events) = (StaterightRegister::default(), Vec::new());
    let mut threads: Vec<ThreadState> = (0..threads).map(|_| ThreadState::Nothing).collect();
    let mut begun = 0;
    for _ in 0..8 * count {
        let thread = chance.index(threads.len());
        let next = match threads[thread] {
            ThreadState::Nothing if begun < count => {
                begun += 1;
                let asked = asked(chance);
                events.push(HistoryEvent::Begin(thread, asked));
                ThreadState::Asked(asked)
            }
            ThreadState::Asked(asked) if chance.hits(doubts) => {
                threads.push(ThreadState::Nothing);
                ThreadState::Left(Some(asked))
            }
            ThreadState::Asked(asked) => ThreadState::Did(register.invoke(&asked)),
            ThreadState::Left(Some(asked)) => {
                register.invoke(&asked);
                ThreadState::Left(None)
            }
            ThreadState::Did(told) => {
                events.push(HistoryEvent::End(thread, told));
                ThreadState::Nothing
            }
            ThreadState::Nothing | ThreadState::Left(None) => continue,
        };
        threads[thread] = next;
    }
    events
}

/// Changes a response, or moves it earlier or later.
fn mutate(events: &mut [HistoryEvent], chance: &mut Rng) {
    let at = chance.index(events.len());
    match &mut events[at] {
        HistoryEvent::End(_, Return::Value(value)) => *value = chance.below(3),
        HistoryEvent::End(_, told @ Return::Refused) => *told = Return::Done,
        HistoryEvent::End(_, told @ Return::Done) if chance.flips() => *told = Return::Refused,
        HistoryEvent::End(..) | HistoryEvent::Begin(..) => {
            let next = (at + 1).min(events.len() - 1);
            let thread = |event: &HistoryEvent| match event {
                HistoryEvent::Begin(thread, _) | HistoryEvent::End(thread, _) => *thread,
            };
            if thread(&events[at]) != thread(&events[next]) {
                events.swap(at, next);
            }
        }
    }
}

fn history(events: &[HistoryEvent]) -> OperationHistory<RegisterSpecification> {
    let (mut history, mut places) = (OperationHistory::default(), Vec::new());
    for event in events {
        match *event {
            HistoryEvent::Begin(thread, asked) => {
                places.resize(places.len().max(thread + 1), None);
                places[thread] = Some(history.begin(thread, asked));
            }
            HistoryEvent::End(thread, told) => {
                let told = match told {
                    Return::Value(value) => ObservedAnswer::Reply(RegisterReply::Value(value)),
                    Return::Done => ObservedAnswer::Reply(RegisterReply::Done),
                    Return::Refused => ObservedAnswer::Refusal,
                };
                history.end(places[thread].unwrap(), told);
            }
        }
    }
    history
}

fn theirs(events: &[HistoryEvent]) -> bool {
    let mut tester = LinearizabilityTester::new(StaterightRegister::default());
    for event in events {
        match *event {
            HistoryEvent::Begin(thread, asked) => tester.on_invoke(thread, asked).unwrap(),
            HistoryEvent::End(thread, told) => tester.on_return(thread, told).unwrap(),
        };
    }
    tester.is_consistent()
}

#[test]
fn both_checkers_agree_on_random_histories() {
    let histories: u64 = by_day_or_night(20_000, 100_000);
    let mut chance = Rng::of(0, "histories");
    let (mut ordered, mut unordered, mut doubted) = (0, 0, 0);
    for number in 0..histories {
        let count = usize::try_from(chance.within(2..=7)).unwrap();
        let threads = chance.within(1..=4);
        let doubts = *chance.pick(&[Probability::NEVER, Probability(200_000)]);
        let mut events = valid(count, threads, doubts, &mut chance);
        let mutations = chance.below(4);
        for _ in 0..mutations {
            mutate(&mut events, &mut chance);
        }
        let history = history(&events);
        let ours = match linear::check(&0, &history) {
            Ok(()) => true,
            Err(LinearizabilityError::Unordered(_)) => false,
            Err(fault @ (LinearizabilityError::TooLarge | LinearizabilityError::Undecided)) => {
                panic!("{number}: {fault}")
            }
        };
        assert_eq!(ours, theirs(&events), "history {number}: {events:#?}");
        assert!(ours || mutations > 0, "history {number} is in order: {events:#?}");
        *(if ours { &mut ordered } else { &mut unordered }) += 1;
        doubted += u64::from(history.operations().iter().any(|it| it.told.is_none()));
    }
    let often = histories / 6;
    assert!(ordered > often && unordered > often, "{ordered} {unordered}");
    assert!(doubted > often, "{doubted}");
}

/// With one answer of 25 missing, and few values: what makes a search long. Registers of simulations have as
/// many values as writes. By day they are half as large.
#[test]
fn large_histories_are_decided() {
    let mut chance = Rng::of(0, "large histories");
    let mut unordered = 0;
    for number in 0..2 {
        let (count, threads) = by_day_or_night((120, 8), (OPERATIONS_MAX, CONCURRENT_MAX as u64));
        let mut events = valid(count, threads, Probability(40_000), &mut chance);
        let checked = linear::check(&0, &history(&events));
        assert!(checked.is_ok(), "history {number} is in order: {checked:?}");
        for _ in 0..20 {
            mutate(&mut events, &mut chance);
        }
        match linear::check(&0, &history(&events)) {
            Ok(()) => {}
            Err(LinearizabilityError::Unordered(_)) => unordered += 1,
            Err(fault @ (LinearizabilityError::TooLarge | LinearizabilityError::Undecided)) => {
                panic!("{number}: {fault}")
            }
        }
    }
    assert!(unordered > 0, "{unordered}");
}
