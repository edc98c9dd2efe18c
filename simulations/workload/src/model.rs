//! Model-based workload: clients make random calls, and the service must be linearizable to a sequential model.
//!
//! One order of the calls has to explain every reply, every refusal and the final state. A command with an unknown
//! outcome may take effect at any later moment, or never.

use std::fmt::{self, Debug};
use std::rc::Rc;
use std::time::Duration;

use entity::{Command, Data, Kind, Query};

use crate::chance::Rng;
use crate::oracles::history::{ObservedAnswer, OperationHistory, OperationIndex};
use crate::oracles::linear;
use crate::oracles::specification::Specification;
use crate::{Call, CallOutcome, PendingOperations, SettledWorld, Violation, Workload};

const CLIENTS: usize = 3;

/// Most calls of the clients. The history has room for the wake-ups and the final reads too.
const CALLS_MAX: usize = 150;

/// After this many commands with an unknown outcome clients only read: each one at least doubles the search.
const UNKNOWN_MAX: usize = 5;

/// No call takes effect later than this after the start of a simulation.
const LOAD_DURATION_MAX: Duration = Duration::from_mins(10);

/// The state of a service, as far as its workload can observe it. The default is the initial state.
pub trait Model: Clone + Debug + Default + Ord + 'static {
    /// See [`Workload::retention`].
    const RETENTION: Duration = Duration::ZERO;

    /// Draws a command. `self` is the likely state: that after all commands so far, in the order of their start.
    fn command(&self, chance: &mut Rng) -> ModelStep<Self>;

    /// Lists queries that show the whole state. Clients draw from them, and all are run in the end.
    fn queries() -> Vec<ModelStep<Self>>;

    /// Lists the changes that the service makes by itself, each with its shortest delay. Each may happen before the
    /// final reads; one with a delay of five to ten minutes also once while clients are at work.
    fn wake_ups() -> Vec<(Duration, Transition<Self>)> {
        Vec::new()
    }
}

/// A call, and what it does in the model.
pub struct ModelStep<M> {
    call: Call,
    transition: Transition<M>,
    observe: Box<ObserveFn>,
}

/// An operation of a model.
#[derive(Clone)]
pub struct Transition<M> {
    name: String,
    is_read: bool,
    apply: Rc<TransitionFn<M>>,
}

// Replies have many types, so they are compared in their `Debug` form. A secret must be unwrapped for that.
type TransitionFn<M> = dyn Fn(&mut M) -> Option<String>;
type ObserveFn = dyn Fn(&CallOutcome) -> Option<String>;

/// Makes the workload of a model.
pub fn workload_of<M: Model>() -> Box<dyn Workload> {
    let (history, pending, likely) = Default::default();
    let mut calls = RandomCalls::<M> { history, pending, likely, left: CALLS_MAX, unknown: 0 };
    calls.allow_wake_ups(LOAD_DURATION_MAX);
    Box::new(calls)
}

impl<M: Model> ModelStep<M> {
    /// A command. `observe` extracts from its reply what `apply` predicts; `apply` returns `None` for a refusal,
    /// which undoes its changes.
    pub fn command<C: Command, T: Debug>(
        to: &<C::Kind as Kind>::Key,
        command: &C,
        observe: impl Fn(C::Reply) -> T + 'static,
        apply: impl Fn(&mut M) -> Option<T> + 'static,
    ) -> Self {
        Self::new(Call::command(to, command), format!("{command:?}"), observe, apply)
    }

    /// A query. `observe` extracts from its reply what `answer` predicts; `answer` returns `None` for a refusal.
    pub fn query<Q: Query, T: Debug>(
        of: &<Q::Kind as Kind>::Key,
        query: &Q,
        observe: impl Fn(Q::Reply) -> T + 'static,
        answer: impl Fn(&M) -> Option<T> + 'static,
    ) -> Self {
        Self::new(Call::query(of, query), format!("{query:?}"), observe, move |it| answer(it))
    }

    fn new<R: Data, T: Debug>(
        call: Call,
        name: String,
        observe: impl Fn(R) -> T + 'static,
        apply: impl Fn(&mut M) -> Option<T> + 'static,
    ) -> Self {
        let apply = move |model: &mut M| apply(model).map(|it| format!("{it:?}"));
        let observe =
            move |done: &CallOutcome| done.reply::<R>().map(|it| format!("{:?}", observe(it)));
        let transition = Transition { name, is_read: !call.is_command, apply: Rc::new(apply) };
        Self { call, transition, observe: Box::new(observe) }
    }
}

impl<M: Model> Transition<M> {
    /// A change that no client requests.
    pub fn wake_up(change: impl Fn(&mut M) + 'static) -> Self {
        let apply = move |model: &mut M| {
            change(model);
            Some(String::new())
        };
        Self { name: "a wake-up".to_owned(), is_read: false, apply: Rc::new(apply) }
    }
}

impl<M> Debug for Transition<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl<M: Model> Specification for Transition<M> {
    type State = M;
    type Operation = Self;
    type Reply = String;

    // A step of a model costs far more than one of a register.
    const WINDOW_GUESSES_MAX: usize = 1_000;

    fn is_read(operation: &Self) -> bool {
        operation.is_read
    }

    fn apply(state: &mut M, operation: &Self) -> Option<String> {
        (operation.apply)(state)
    }
}

struct RandomCalls<M: Model> {
    history: OperationHistory<Transition<M>>,
    pending: PendingOperations<(OperationIndex, ModelStep<M>)>,
    /// Guides the choice of commands, and is no part of the check.
    likely: M,
    left: usize,
    unknown: usize,
}

impl<M: Model> RandomCalls<M> {
    /// Records the wake-ups with a shorter delay as operations that are never answered.
    fn allow_wake_ups(&mut self, within: Duration) {
        for (_, wake_up) in M::wake_ups().into_iter().filter(|it| it.0 < within) {
            self.history.begin(CLIENTS, wake_up);
        }
    }

    fn begin(&mut self, client: usize, step: ModelStep<M>) -> Call {
        let (place, call) =
            (self.history.begin(client, step.transition.clone()), step.call.clone());
        self.pending.begin(client, (place, step));
        call
    }
}

impl<M: Model> Workload for RandomCalls<M> {
    fn clients(&self) -> usize {
        CLIENTS
    }

    fn retention(&self) -> Duration {
        M::RETENTION
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        self.left = self.left.checked_sub(1)?;
        let step = if self.unknown >= UNKNOWN_MAX || chance.below(3) == 0 {
            let mut queries = M::queries();
            queries.swap_remove(chance.index(queries.len()))
        } else {
            self.likely.command(chance)
        };
        let mut after = self.likely.clone();
        if (step.transition.apply)(&mut after).is_some() {
            self.likely = after;
        }
        Some(self.begin(client, step))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (place, step) = self.pending.end(client);
        if *done == CallOutcome::Unknown {
            self.unknown += usize::from(step.call.is_command);
        } else {
            self.history.end(
                place,
                (step.observe)(done).map_or(ObservedAnswer::Refusal, ObservedAnswer::Reply),
            );
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        self.allow_wake_ups(Duration::MAX);
        for query in M::queries() {
            let done = view.answer(self.begin(CLIENTS, query))?;
            self.learn(CLIENTS, &done)?;
        }
        linear::check(&M::default(), &self.history).map_err(|fault| fault.to_string().into())
    }
}
