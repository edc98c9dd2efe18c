//! The cluster as an invariant sees it.

use std::any::{Any, TypeId, type_name};

use entity::{Caller, Kind, Operation, Problem, Query, Time};
use workload::{Call, QueryBackend, SettledWorld};

use super::history::result;
use super::outside::OutsideModels;
use crate::world::cluster::ExecutorWorld;

/// The cluster at rest: every call is answered, every message is handled, and time stands still.
pub struct SettledCluster<'a> {
    pub(super) world: &'a mut ExecutorWorld,
    pub(super) models: &'a OutsideModels,
    pub(super) caller: Caller,
}

impl<'a> SettledCluster<'a> {
    /// Sends a query to an entity.
    ///
    /// # Errors
    ///
    /// The entity's refusal.
    #[track_caller]
    pub fn ask<Q: Query>(
        &mut self,
        key: &<Q::Kind as Kind>::Key,
        query: &Q,
    ) -> Result<Q::Reply, Q::Error> {
        match self.world.answer(Call::query(key, query).by(self.caller.clone())) {
            Ok(outcome) => result(&outcome),
            Err(failure) => panic!("{failure}"),
        }
    }

    /// Runs an operation that only reads. Panics if it sends a command.
    ///
    /// # Errors
    ///
    /// The problem that a client would get.
    #[track_caller]
    pub fn perform<O: Operation>(&mut self, operation: &O) -> Result<O::Reply, Problem> {
        let mut world = SettledWorld::of(self.world);
        match world.run_or_refusal(&self.caller, async |cx| operation.run(&cx).await) {
            Ok((outcome, _)) => outcome,
            Err(failure) => panic!("an invariant cannot run this operation: {failure}"),
        }
    }

    /// A model of the outside world, as the [stand-ins](super::Simulation::activity) have left it. Panics if none
    /// takes it.
    #[track_caller]
    pub fn outside<M: Any>(&self) -> &'a M {
        match self.models.get(&TypeId::of::<M>()).and_then(|it| it.downcast_ref()) {
            Some(model) => model,
            None => panic!("no stand-in takes a {}", type_name::<M>()),
        }
    }

    /// Sends the following queries as `caller`. The default is [`Caller::Operator`].
    pub fn act_as(&mut self, caller: Caller) {
        self.caller = caller;
    }

    /// The virtual time.
    pub fn now(&self) -> Time {
        self.world.now
    }
}
