//! Read access to the settled cluster, for final checks.

use std::time::Duration;

use entity::gather::Gathered;
use entity::operation::{Done, STEPS_MAX, Step};
use entity::registry::Outcome;
use entity::{Caller, Data, Kind, Operation, Problem, Query, RequestContext, Time};

use crate::Call;

/// More than any simulated clock is ahead.
const CLOCK_SKEW_MAX: Duration = Duration::from_mins(1);

/// A simulated world that answers the queries of a check.
pub trait Asked {
    /// Runs a query.
    ///
    /// # Errors
    ///
    /// If it gets no answer.
    fn answer(&mut self, call: Call) -> Result<Outcome, String>;

    /// Whether every wake-up has fired: simulations of whole nodes do not wait for that.
    fn is_at_rest(&self) -> bool;

    /// The time of the world.
    fn now(&self) -> Time;

    /// Performs a step of an operation that is no query.
    ///
    /// # Errors
    ///
    /// When this world does not support it.
    fn step(&mut self, step: Step) -> Result<Done, String> {
        Err(format!("it does more than asking: {step:?}"))
    }
}

/// A world in which everything has settled.
pub struct View<'a> {
    world: &'a mut dyn Asked,
}

impl<'a> View<'a> {
    pub fn of(world: &'a mut dyn Asked) -> Self {
        Self { world }
    }

    /// Whether every wake-up has fired: simulations of whole nodes do not wait for that.
    pub fn is_at_rest(&self) -> bool {
        self.world.is_at_rest()
    }

    /// A time that no shard's clock has passed. Other workloads may have let a month go by.
    pub fn latest_time(&self) -> Time {
        self.world.now() + CLOCK_SKEW_MAX
    }

    /// Queries an entity.
    ///
    /// # Errors
    ///
    /// When it refuses, or does not answer.
    pub fn ask<Q: Query>(
        &mut self,
        of: &<Q::Kind as Kind>::Key,
        query: &Q,
    ) -> Result<Q::Reply, String> {
        self.ask_or_refusal(of, query)?.map_err(|refusal| format!("{of} refuses {refusal:?}"))
    }

    /// Queries an entity, which may refuse.
    ///
    /// # Errors
    ///
    /// When it does not answer.
    pub fn ask_or_refusal<Q: Query>(
        &mut self,
        of: &<Q::Kind as Kind>::Key,
        query: &Q,
    ) -> Result<Result<Q::Reply, Q::Error>, String> {
        let describe = |error| format!("{of}: {error}");
        match self.world.answer(Call::query(of, query))? {
            Outcome::Reply(bytes) => Q::Reply::decode(&bytes).map(Ok).map_err(describe),
            Outcome::Refusal(bytes) => Q::Error::decode(&bytes).map(Err).map_err(describe),
        }
    }

    /// Runs an encoded query.
    pub(crate) fn answer(&mut self, query: Call) -> Result<crate::Done, String> {
        Ok(match self.world.answer(query)? {
            Outcome::Reply(bytes) => crate::Done::Reply(bytes),
            Outcome::Refusal(bytes) => crate::Done::Refusal(bytes),
        })
    }

    /// Performs a read-only operation, as the gateway does.
    ///
    /// # Errors
    ///
    /// If it is refused or not read-only, or if an entity does not answer.
    pub fn perform<O: Operation>(
        &mut self,
        caller: &Caller,
        operation: &O,
    ) -> Result<O::Reply, String> {
        self.run(caller, async |cx| operation.run(&cx).await)
    }

    /// Runs a function as an operation, such as one that shows the items of a channel.
    pub fn run<T>(
        &mut self,
        caller: &Caller,
        operation: impl Fn(&RequestContext) -> Result<T, Problem>,
    ) -> Result<T, String> {
        let (outcome, _) = self.run_or_refusal(caller, operation)?;
        outcome.map_err(|problem| format!("refused: {problem:?}"))
    }

    /// Runs a function as an operation, which may be refused. The commands that it has gathered are returned unsent,
    /// also with a refusal.
    ///
    /// # Errors
    ///
    /// When an entity does not answer, or the world does not support a step.
    pub fn run_or_refusal<T>(
        &mut self,
        caller: &Caller,
        operation: impl Fn(&RequestContext) -> Result<T, Problem>,
    ) -> Result<(Result<T, Problem>, Vec<Gathered>), String> {
        let mut done = Vec::new();
        while done.len() <= STEPS_MAX {
            let mut cx = Operating::new(caller, &done);
            match operation(&mut cx) {
                Ok(reply) => return Ok((Ok(reply), cx.into_gathered())),
                Err(problem) => return Ok((Err(problem), cx.into_gathered())),
                Err(Problem::Suspended) => {}
            }
            let step = cx.into_step();
            let is_optional = matches!(step, Some(Step::AskReachable(_)));
            let caller = &match &step {
                Some(Step::AskRecent(_)) => Caller::Anyone,
                Some(Step::AskAs(account, _)) => Caller::Account(*account),
                Some(_) | None => caller.clone(),
            };
            match step {
                Some(
                    Step::Ask(requests)
                    | Step::AskAs(_, requests)
                    | Step::AskRecent(requests)
                    | Step::AskRecentAsCaller(requests)
                    | Step::AskReachable(requests),
                ) => {
                    let calls = requests.into_iter().map(|it| Call::of(it, caller, false));
                    let answers = calls.map(|it| self.world.answer(it));
                    let answers: Vec<_> = answers.collect::<Result<_, _>>()?;
                    done.push(if is_optional {
                        Done::Reached(answers.into_iter().map(Some).collect())
                    } else {
                        Done::Answers(answers)
                    });
                }
                step => done.push(self.world.step(step.ok_or("it is suspended without a step")?)?),
            }
        }
        Err(format!("it takes more than {STEPS_MAX} steps"))
    }
}
