//! One entity or operation alone, for tests that supply its inputs and inspect each of its effects.

use entity::operation::{OperationStep, StepResponse};
use entity::registry::Registry;
use entity::transaction::{HandlerEffects, Transaction, TransactionScope};
use entity::{
    Caller, Context, Durability, Entity, Execution, Key, Problem, Release, RequestContext, Service,
    Time,
};

use crate::world::StoredEntity;

pub(super) struct SingleEntity<E> {
    registry: Registry,
    key: Vec<u8>,
    stored: StoredEntity,
    pub(super) head: E,
    pub(super) now: Time,
    /// Effects of the last turn. Only its rows are applied.
    pub(super) effects: HandlerEffects,
}

impl<E: Entity> SingleEntity<E> {
    pub(super) fn new(service: Service, key: &impl Key, head: E) -> Self {
        let (stored, now, effects) = Default::default();
        let registry = entity::service::registry(&[service]);
        Self { registry, key: key.to_bytes(), stored, head, now, effects }
    }

    pub(super) fn turn<T>(&mut self, work: impl FnOnce(&mut E, &mut Context<'_, E>) -> T) -> T {
        let scope = TransactionScope {
            key: &self.key,
            durability: Durability::Durable,
            caller: &Caller::Operator,
            now: self.now,
            shard: 1,
            release: Release::NEWEST,
            settings: &self.registry.settings,
            events: &self.registry.events,
            state: &self.stored,
        };
        self.effects = HandlerEffects::default();
        let mut cx = Context::new(Transaction::new(&scope, &mut self.effects));
        let result = work(&mut self.head, &mut cx);
        self.stored.write(self.effects.rows.clone());
        result
    }
}

/// Runs an operation whose steps have the given results. The error is the first step that is left without one.
pub(super) fn run_scripted<T, F: Future<Output = Result<T, Problem>> + Send>(
    caller: &Caller,
    results: impl IntoIterator<Item = StepResponse>,
    operation: impl FnOnce(RequestContext) -> F,
) -> Result<Result<T, Problem>, OperationStep> {
    let mut results = results.into_iter();
    Execution::new(caller, Release::NEWEST, operation).run(|step| results.next().ok_or(step))
}
