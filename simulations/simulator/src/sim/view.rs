//! The cluster as an invariant sees it.

use entity::{Caller, Kind, Query, Time};
use workload::{Call, QueryBackend};

use super::history::result;
use crate::world::cluster::ExecutorWorld;

/// The cluster at rest: every call is answered, every message is handled, and time stands still.
pub struct SettledCluster<'a> {
    pub(super) world: &'a mut ExecutorWorld,
    pub(super) caller: Caller,
}

impl SettledCluster<'_> {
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

    /// Sends the following queries as `caller`. The default is [`Caller::Operator`].
    pub fn act_as(&mut self, caller: Caller) {
        self.caller = caller;
    }

    /// The virtual time.
    pub fn now(&self) -> Time {
        self.world.now
    }
}
