//! Operation that sets a schedule: its queue has to be there.

use entity::{Caller, Operating, Operation, ProblemClass, Refusal, Stop};

use crate::jobs::api::{QueueError, QueueOwnerId, ReadQueue};
use crate::schedules::api::{ScheduleError, ScheduleView, SetSchedule};

impl Operation for SetSchedule {
    type Reply = ScheduleView;

    fn problems() -> Vec<ProblemClass> {
        [ScheduleError::PROBLEMS, QueueError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ScheduleView, Stop> {
        let is_operator = matches!(cx.caller(), Caller::Operator);
        let owner = if is_operator { QueueOwnerId::SYSTEM } else { QueueOwnerId(cx.account()?) };
        self.check(owner)?;
        let queue = self.queue_of(owner)?;
        // A queue of the system is there as soon as it has a job.
        if queue.account().is_some() {
            cx.ask(&owner, &ReadQueue { queue })??;
        }
        Ok(cx.call(&owner, self)??)
    }
}
