//! Pause of the cluster, for drills: it answers requests, but runs no wake-up, job or function, and sends no alert.

use entity::{Context, Handle, Problem, ProblemClass, Table, data};

use super::entity::Meta;
use super::moves::check_move;
use super::refusals::MoveError;
use super::roster::ClusterMetadata;

const PAUSED: ProblemClass = ProblemClass { status: 503, code: "cluster_paused" };

/// Whether the cluster is paused, in the row 0.
pub enum Pauses {}

impl Table for Pauses {
    const NAME: &'static str = "pauses";
    const TAG: u8 = 13;
    type Key = u32;
    type Row = SetPause;
}

/// Pauses or resumes the cluster.
#[data]
#[derive(Copy)]
pub struct SetPause {
    /// Whether schedules and other timers, queues, functions, crawls and the notifications of alerts wait.
    pub is_paused: bool,
}

impl Handle<SetPause> for Meta {
    fn handle(&mut self, set: SetPause, cx: &mut Context<'_, Self>) -> Result<(), MoveError> {
        check_move(cx)?;
        cx.put::<Pauses>(&0, &set);
        Ok(())
    }
}

impl ClusterMetadata {
    /// Fails if the cluster is paused. Call it before work that acts on external systems.
    pub fn check_not_paused(&self) -> Result<(), Problem> {
        let why = "The cluster is paused. An operator ends that with `roost resume`.";
        if self.is_paused { Err(PAUSED.because(why)) } else { Ok(()) }
    }
}
