//! Groups: how many jobs of one may run at once, and which come next.

use entity::Time;

use crate::jobs::api::JobId;
use crate::jobs::partition::{Blocked, Cx, Group, Groups, Job, Lane, Partition, Queued, Ready};

/// Most jobs of a group that become ready at once. The others follow when one of these ends.
const UNBLOCKED_MAX: usize = 100;

impl Partition {
    /// Makes a job ready, or lets it wait behind others of its group.
    pub(super) fn offer(&mut self, id: JobId, job: &Job, cx: &mut Cx<'_>) {
        let queued = Queued { job: id, priority: job.priority, since: cx.now() };
        let Some(name) = &job.group else { return self.add_ready(job.sequence, queued, cx) };
        let mut group = cx.get::<Groups>(name).unwrap_or_default();
        let is_next = group.blocked == 0 || job.sequence < group.from;
        if is_next && self.room_in(group) > 0 {
            group.ready += 1;
            self.add_ready(job.sequence, queued, cx);
        } else {
            group.from =
                if group.blocked == 0 { job.sequence } else { group.from.min(job.sequence) };
            group.blocked += 1;
            self.counts.blocked += 1;
            cx.put::<Blocked>(&(name.clone(), job.sequence), &queued);
            // Of jobs that were taken together the last one comes back to an empty place. That is for the first one.
            self.make_ready(name, &mut group, 1, cx);
        }
        cx.put::<Groups>(name, &group);
    }

    /// How many more of its jobs may become ready.
    fn room_in(&self, group: Group) -> u32 {
        self.settings.running_per_group_max.saturating_sub(group.running + group.ready)
    }

    /// Changes the counts of a job's group, if it has one, without letting others follow.
    pub(super) fn count_in_group(job: &Job, cx: &mut Cx<'_>, count: impl FnOnce(&mut Group)) {
        if let Some(name) = &job.group {
            let mut group = cx.get::<Groups>(name).unwrap_or_default();
            count(&mut group);
            cx.put::<Groups>(name, &group);
        }
    }

    /// Lets the next jobs of a job's group be taken, as far as there is room.
    pub(super) fn follow(&mut self, job: &Job, cx: &mut Cx<'_>) {
        let Some(name) = &job.group else { return };
        let mut group = cx.get::<Groups>(name).unwrap_or_default();
        self.make_ready(name, &mut group, UNBLOCKED_MAX, cx);
        if group == (Group { from: group.from, ..Group::default() }) {
            cx.remove::<Groups>(name);
        } else {
            cx.put::<Groups>(name, &group);
        }
    }

    /// Makes the first blocked jobs of a group ready, as far as there is room: at most `limit`.
    fn make_ready(&mut self, name: &str, group: &mut Group, limit: usize, cx: &mut Cx<'_>) {
        let count = u64::from(self.room_in(*group)).min(group.blocked);
        let count = usize::try_from(count).unwrap_or(usize::MAX).min(limit);
        if count == 0 {
            return;
        }
        for ((_, sequence), queued) in cx.scan::<Blocked>(&(name.to_owned(), group.from), count) {
            // Numbers before it that are missing belong to other groups.
            group.from = sequence;
            self.unblock(name, sequence, group, cx);
            group.ready += 1;
            self.add_ready(sequence, Queued { since: cx.now(), ..queued }, cx);
        }
    }

    /// Removes a job from those that wait behind others.
    pub(super) fn unblock(
        &mut self,
        name: &str,
        sequence: u64,
        group: &mut Group,
        cx: &mut Cx<'_>,
    ) {
        group.blocked -= 1;
        if group.from == sequence {
            group.from += 1;
        }
        self.counts.blocked -= 1;
        cx.remove::<Blocked>(&(name.to_owned(), sequence));
    }

    /// Since when the job waits that has been ready for longest.
    pub(super) fn oldest_ready_at(&self, cx: &Cx<'_>) -> Option<Time> {
        let first = |(priority, lane): (usize, &Lane)| {
            let from = (u8::try_from(priority).expect("a few"), lane.from);
            cx.scan::<Ready>(&from, usize::from(lane.count > 0)).pop()
        };
        self.lanes.iter().enumerate().filter_map(first).map(|(_, it)| it.since).min()
    }
}
