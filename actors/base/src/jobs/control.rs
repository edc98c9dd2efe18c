//! Controls of a whole queue: pause and sweep. The first partition decides, and tells the others.

use entity::{Answer, Handle, Never, Table, data};

use crate::jobs::api::{Pause, Sweep, SweepError};
use crate::jobs::partition::{Cx, Partition};

/// Pauses, resumes or sweeps all partitions of a queue. It goes to the first one, and yields the number of the control.
#[data(release = 5)]
pub enum ControlQueue {
    /// Whether they hand out nothing.
    Pause(bool),
    /// The bulk action.
    Sweep(Sweep),
}

/// Carries out a control that the first partition has accepted.
#[data(release = 5)]
pub struct ApplyControl {
    /// Its number among those of the queue, from 1.
    pub number: u64,
    /// The control.
    pub control: ControlQueue,
}

/// Asks whether a partition has carried out the controls up to a number.
#[data(release = 5)]
pub struct IsControlApplied(pub u64);

/// The number of the last control that was carried out; one row at most.
pub enum AppliedControls {}

impl Table for AppliedControls {
    const NAME: &'static str = "applied_controls";
    const TAG: u8 = 17;
    type Key = ();
    type Row = u64;
}

impl Handle<ControlQueue> for Partition {
    fn handle(&mut self, control: ControlQueue, cx: &mut Cx<'_>) -> Result<u64, SweepError> {
        if let ControlQueue::Sweep(sweep) = &control {
            self.check_sweep(sweep, cx)?;
        }

        let number = cx.get::<AppliedControls>(&()).unwrap_or(0) + 1;
        let (apply, own) = (ApplyControl { number, control }, cx.key());
        let Ok(()) = self.handle(apply.clone(), cx);

        cx.send_many(own.queue().partitions().filter(|it| *it != own), &apply);
        Ok(number)
    }
}

impl Handle<ApplyControl> for Partition {
    fn handle(&mut self, apply: ApplyControl, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.put::<AppliedControls>(&(), &apply.number);
        match apply.control {
            ControlQueue::Pause(is_paused) => self.handle(Pause { is_paused }, cx),
            ControlQueue::Sweep(sweep) => {
                let sweep = self.new_sweep(sweep, cx);
                self.handle(sweep, cx)
            }
        }
    }
}

impl Answer<IsControlApplied> for Partition {
    fn answer(&self, asked: IsControlApplied, view: &Cx<'_>) -> Result<bool, Never> {
        Ok(view.get::<AppliedControls>(&()).unwrap_or(0) >= asked.0)
    }
}
