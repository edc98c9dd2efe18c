//! End of a saga, for operations that wait for it.

use entity::{Operating, Stop};

use crate::sagas::api::{ReadSaga, SagaId, SagaState};
use crate::waiting::poll;

/// Waits until a saga is done or compensated; none when that takes longer than a second or two.
pub fn await_end(saga: SagaId, cx: &mut Operating<'_>) -> Result<Option<SagaState>, Stop> {
    poll(cx, |cx| {
        // The message that begins it may still be on its way.
        let found = cx.ask(&saga.coordinator(), &ReadSaga { saga })?.ok();
        Ok(found.map(|it| it.state).filter(|it| match it {
            SagaState::Done | SagaState::Compensated => true,
            SagaState::Running | SagaState::Decided | SagaState::Compensating => false,
        }))
    })
}
