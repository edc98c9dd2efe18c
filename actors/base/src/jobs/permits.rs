//! Permits: they make `running_max` hold for all partitions of a queue together.
//!
//! The first partition has as many permits as the limit. A partition asks it for one for each ready job, spends one when
//! it hands out a job, and returns it when the lease ends. So the partitions take turns, also under a backlog.
//!
//! Rows and messages name the settings that they belong to, by the time of those. New settings void all permits, and none
//! is granted until every partition has reported the jobs that still run.

use entity::builtin::prelude::*;

use crate::jobs::partition::{Cx, Partition};
use crate::jobs::queue::PartitionId;

/// Returns permits to the first partition, and asks it for more.
#[data(release = 5)]
pub struct ReportPermits {
    /// When the settings were made.
    pub changed_at: Time,
    /// How many more permits the sender has than the first partition knows; negative for those that it returns.
    pub change: i64,
    /// How many it wants from now on.
    pub demand: PermitDemand,
}

/// The permits that a partition waits for.
#[data]
pub struct PermitDemand {
    pub partition: PartitionId,
    pub count: u64,
}

/// Gives a partition permits. With none it asks for the first report.
#[data(release = 5)]
pub struct GrantPermits {
    /// When the settings were made.
    pub changed_at: Time,
    pub count: u64,
}

tables! {
    /// The permits of a partition of a limited queue; one row at most.
    16: pub Permits "permits": () => PermitState;
}

/// The permits of a partition.
#[data]
#[derive(Default)]
pub struct PermitState {
    held: HeldPermits,
    /// Only the first partition uses it.
    pool: PermitPool,
}

/// The permits that a partition was granted.
#[data]
#[derive(Copy, Default)]
pub struct HeldPermits {
    changed_at: Time,
    is_reported: bool,
    /// Granted, and not spent.
    spare: u64,
    /// As the first partition counts them once all messages have arrived: spare ones, and those of running jobs.
    counted: u64,
    /// The first partition owes at least so many.
    wanted: u64,
}

/// The permits of a whole queue.
#[data]
#[derive(Default)]
pub struct PermitPool {
    changed_at: Time,
    /// One bit for each partition that has reported.
    reporters: u32,
    granted: u64,
    /// In the order of their turns, at most one for each partition.
    demands: Vec<PermitDemand>,
}

#[handlers(permits)]
impl Partition {
    #[command(19, frees_space)]
    fn handle_report_permits(&mut self, report: ReportPermits, cx: &mut Context) {
        let ReportPermits { changed_at, change, demand } = report;
        let mut state = cx.get::<Permits>(&()).unwrap_or_default();
        let pool = &mut state.pool;
        if changed_at < pool.changed_at {
            return;
        }
        // The sender may know new settings before this partition does.
        if changed_at > pool.changed_at {
            *pool = PermitPool { changed_at, ..PermitPool::default() };
            // A partition without ready jobs would not notice that the cluster was finalized.
            cx.send_many(
                demand.partition.queue().partitions(),
                &GrantPermits { changed_at, count: 0 },
            );
        }

        pool.reporters |= 1 << demand.partition.number();
        pool.granted = pool.granted.saturating_add_signed(change);
        match pool.demands.iter_mut().find(|it| it.partition == demand.partition) {
            Some(earlier) => *earlier = demand,
            None => pool.demands.push(demand),
        }
        pool.demands.retain(|it| it.count > 0);
        cx.put::<Permits>(&(), &state);

        self.grant_permits(cx);
    }

    #[command(20, frees_space)]
    fn handle_grant_permits(&mut self, grant: GrantPermits, cx: &mut Context) {
        if grant.changed_at != self.changed_at {
            return;
        }

        let (was, mut state) = (self.takeable(cx), self.permits(cx));
        state.held.spare += grant.count;
        state.held.counted += grant.count;
        state.held.wanted = state.held.wanted.saturating_sub(grant.count);
        cx.put::<Permits>(&(), &state);

        self.announce(was, cx);
    }
}

impl Partition {
    /// How many jobs its permits allow it to hand out; none if it needs no permits.
    pub(super) fn spare_permits(&self, cx: &Cx<'_>) -> Option<u64> {
        self.shared_limit(cx).map(|_| self.permits(cx).held.spare)
    }

    /// Spends a permit on a job that begins to run.
    pub(super) fn spend_permit(&self, cx: &mut Cx<'_>) {
        if self.shared_limit(cx).is_some() {
            let mut state = self.permits(cx);
            state.held.spare = state.held.spare.checked_sub(1).expect("there was room for the job");
            cx.put::<Permits>(&(), &state);
        }
    }

    /// Returns the permits that neither a running nor a ready job needs, and asks for those that are missing.
    pub(super) fn report_permits(&self, cx: &mut Cx<'_>) {
        let Some(limit) = self.shared_limit(cx) else { return };
        let state = self.permits(cx);
        let ready = if self.is_paused { 0 } else { self.ready().min(limit) };
        let spare = state.held.spare.min(ready);
        let (counted, wanted) = (self.counts.running + spare, ready - spare);
        // A demand that has shrunk needs no message: a needless permit is returned when it comes.
        let is_known = state.held.is_reported && counted == state.held.counted;
        if is_known && spare == state.held.spare && wanted <= state.held.wanted {
            return;
        }

        let (changed_at, partition) = (self.changed_at, cx.key());
        let change = counted.cast_signed() - state.held.counted.cast_signed();
        let held = HeldPermits { changed_at, is_reported: true, spare, counted, wanted };
        cx.put::<Permits>(&(), &PermitState { held, ..state });

        let first = partition.queue().first_partition();
        let demand = PermitDemand { partition, count: wanted };
        cx.send(&first, &ReportPermits { changed_at, change, demand });
    }

    /// Grants the free permits of the queue to the partitions whose turn it is.
    pub(super) fn grant_permits(&self, cx: &mut Cx<'_>) {
        let Some(limit) = self.shared_limit(cx) else { return };
        let (mut state, changed_at) = (self.permits(cx), self.changed_at);
        let pool = &mut state.pool;
        let has_all_reports =
            pool.reporters.count_ones() == u32::from(cx.key().queue().partition_count());
        if pool.changed_at != changed_at || !has_all_reports {
            return;
        }
        while pool.granted < limit && !pool.demands.is_empty() {
            let mut demand = pool.demands.remove(0);
            let count = demand.count.min(limit - pool.granted);
            cx.send(&demand.partition, &GrantPermits { changed_at, count });
            pool.granted += count;
            demand.count -= count;
            if demand.count > 0 {
                pool.demands.push(demand);
            }
        }
        cx.put::<Permits>(&(), &state);
    }

    /// The limit, if it is shared with other partitions. Release 4 applies it to each of them.
    fn shared_limit(&self, cx: &Cx<'_>) -> Option<u64> {
        let limit = self.settings.running_max?;
        let is_shared = cx.release().is_finalized() && cx.key().queue().partition_count() > 1;
        is_shared.then_some(limit.into())
    }

    /// Its row, without the permits of earlier settings.
    fn permits(&self, cx: &Cx<'_>) -> PermitState {
        let mut state = cx.get::<Permits>(&()).unwrap_or_default();
        if state.held.changed_at != self.changed_at {
            state.held = HeldPermits { changed_at: self.changed_at, ..HeldPermits::default() };
        }
        state
    }
}
