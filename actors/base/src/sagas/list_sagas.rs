//! Operations for operators: the sagas that run, and one saga.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::page::{PageLimit, page};
use crate::sagas::api::{CoordinatorId, ListRunning, ReadSaga, SagaId, SagaView, UnknownSagaError};

/// Lists the sagas that run, oldest first: those that are stuck come before the others.
#[data]
pub struct ListSagas {
    /// Begins behind this saga, with the first one when not given.
    pub cursor: Option<SagaId>,
    /// Most sagas wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the sagas that run.
#[data]
pub struct SagasPage {
    /// Oldest first, at most as many as wanted.
    pub items: Vec<SagaView>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<SagaId>,
}

/// Asks for one saga. The outcome of a saga is kept until a thousand others have ended on its coordinator.
#[data]
pub struct FindSaga {
    /// Which one.
    pub saga: SagaId,
}

impl Operation for ListSagas {
    type Reply = SagasPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<SagasPage, Stop> {
        let wanted = ListRunning { after: self.cursor, limit: self.limit };
        let all = (0..=u8::MAX).map(|it| (CoordinatorId(it), wanted.clone()));
        let found = cx.ask_many(all)?.into_iter().flatten();
        let mut found: Vec<_> = found.flat_map(|it| it.sagas).map(|it| (it.saga, it)).collect();
        found.sort_by_key(|(saga, _)| *saga);
        let (sagas, next) = page(found, self.limit.items());
        Ok(SagasPage { items: sagas.into_iter().map(|(_, it)| it).collect(), next })
    }
}

impl Operation for FindSaga {
    type Reply = SagaView;

    fn problems() -> Vec<ProblemClass> {
        UnknownSagaError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<SagaView, Stop> {
        Ok(cx.ask(&self.saga.coordinator(), &ReadSaga { saga: self.saga })??)
    }
}
