//! Quiescence: an idle group has no heartbeats and no timers. The nodes vouch for it instead, in one message for all groups.
//!
//! Only timers stop. A quiesced member handles appends, votes and reads as ever, so safety does not depend on any of this.

use std::time::Duration;

use tasks::Moment;
use tokio::sync::watch;

use crate::group::Group;

/// Whether a member runs its timers.
#[derive(Debug, Default)]
pub(crate) struct Quiescence(watch::Sender<QuiescenceState>);

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
enum QuiescenceState {
    #[default]
    Active,
    /// It leads, and sends no heartbeats.
    Leading,
    /// It follows, and calls no election before this moment.
    Following(Moment),
}

impl Group {
    /// Stops the heartbeats of a leader whose followers do not expect any.
    pub fn quiesce_leader(&self) {
        probe::sometimes!(GroupQuiesced);
        self.enter(|_| QuiescenceState::Leading);
    }

    /// Suspends a follower's election timer for a while.
    pub fn quiesce_follower(&self, duration: Duration) {
        self.enter(|_| QuiescenceState::Following(self.context().now() + duration));
    }

    /// Starts the timers again, unless it is a follower whose time is not over. A leader sends a heartbeat at once.
    pub async fn end_quiescence(&self) {
        let now = self.context().now();
        let stays = |it| matches!(it, QuiescenceState::Following(until) if now < until);
        if self.enter(|it| if stays(it) { it } else { QuiescenceState::Active })
            == QuiescenceState::Leading
        {
            self.log_end(self.raft().trigger().heartbeat().await.map_err(|it| it.to_string()));
        }
    }

    /// Starts the timers again. A leader renews its lease first, without which it takes no proposal.
    pub async fn activate(&self) {
        if self.enter(|_| QuiescenceState::Active) == QuiescenceState::Leading {
            // Boxed: few proposals come here.
            Box::pin(self.is_confirmed()).await;
        }
    }

    /// Waits until the timers run.
    pub async fn active(&self) {
        // The sender is a part of the member.
        self.quiescence()
            .0
            .subscribe()
            .wait_for(|it| *it == QuiescenceState::Active)
            .await
            .map(drop)
            .ok();
    }

    /// Whether the timers are stopped.
    pub fn is_quiesced(&self) -> bool {
        *self.quiescence().0.borrow() != QuiescenceState::Active
    }

    /// Whether it leads, and sends no heartbeats.
    pub(crate) fn is_quiesced_leader(&self) -> bool {
        *self.quiescence().0.borrow() == QuiescenceState::Leading
    }

    /// Starts or stops the election timer after the [gate](Group::gate) has changed.
    pub(crate) fn update_timers(&self) {
        let state = self.quiescence().0.borrow();
        self.switch_timers(*state);
    }

    /// Call it while the state is locked, or an older state could overwrite a newer one.
    fn switch_timers(&self, state: QuiescenceState) {
        let timers = self.raft().runtime_config();
        timers.tick(state == QuiescenceState::Active);
        timers.elect(state == QuiescenceState::Active && self.gate().is_open());
    }

    /// Changes the state, and returns the one before.
    fn enter(&self, next: impl FnOnce(QuiescenceState) -> QuiescenceState) -> QuiescenceState {
        let mut before = QuiescenceState::Active;
        self.quiescence().0.send_if_modified(|state| {
            (before, *state) = (*state, next(*state));
            let is_change =
                (before == QuiescenceState::Active) != (*state == QuiescenceState::Active);
            if is_change {
                self.switch_timers(*state);
            }
            is_change
        });
        before
    }
}
