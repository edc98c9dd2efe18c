//! Owner entity: the schedules of an account, or of the system, and what is due next.
//!
//! A run is enqueued in the record that advances its schedule, so it is neither lost nor repeated. The next run is
//! stored as a wall-clock time rather than an instant, because time zones may change until then.

use std::time::Duration;

use entity::builtin::prelude::*;

use crate::accounts::api::UserId;
use crate::closing::go_on;
use crate::jobs::api::{
    DeduplicationKey, Enqueue, JobId, NewJob, PAYLOAD_BYTES_MAX, PREVIEW_BYTES_MAX, QueueError,
    QueueId, QueueOwnerId, ReadQueue,
};
use crate::page::PageLimit;
use crate::schedules::calendar_time::{CalendarTime, LocalTime};
use crate::schedules::schedule_name::ScheduleName;
use crate::schedules::timing::ScheduleTiming;
use crate::schedules::types::{
    FailedRun, MADE_UP_MAX, MISSED_SECONDS, Missed, NEXT_RUNS, SCHEDULES_MAX, ScheduleError,
    ScheduleList, SchedulePreview, ScheduleView, SetSchedule, UnknownScheduleError,
};
use crate::zone::Zone;

/// Most schedules that one [`Look`] handles.
const TICK_SCHEDULES_MAX: usize = 32;

/// Most bytes of payloads that one [`Look`] handles before the last. Each is written twice, and all that a command
/// writes has to fit into half a record.
const TICK_BYTES_MAX: usize = 150_000;

/// Most schedules deleted by one command, which reads their payloads.
const DELETED_MAX: usize = 32;

/// Least time between two ticks, so that schedules which are due together share a record.
const PACE: Duration = Duration::from_millis(5);

/// A deadline within this time gets a direct wake-up: schedules may run every minute.
const NEAR: Duration = Duration::from_mins(2);

/// A run that is further away is computed again this long before it: a new release may know that clocks change.
const COMPUTED_AGAIN: Duration = Duration::from_hours(48);

/// How long a run is known by its deduplication key, in seconds.
const UNIQUE_SECONDS: u32 = 60 * 60;

/// End of the names of queues that keep an order. Their jobs belong to groups.
const FIFO: &str = ".fifo";

type Cx<'a> = Context<'a, ScheduleOwner>;

#[data]
#[derive(Default)]
pub struct ScheduleOwner {
    count: u32,
    /// Time of its next wake-up.
    looks_at: Option<Time>,
}

tables! {
    1: pub Schedules "schedules": ScheduleName => Schedule;
    /// The deadline of each active schedule.
    2: pub Due "due": (Time, ScheduleName) => ();
    /// Schedules without further runs, by the time at which they ended.
    3: pub Ended "ended": (Time, ScheduleName) => ();
}

#[data]
pub struct Schedule {
    set: SetSchedule,
    is_paused: bool,
    /// Local time of the next run, in the zone of its [`ScheduleTiming`].
    next: Option<LocalTime>,
    /// Its key in [`Due`].
    due_at: Option<Time>,
    /// Its key in [`Ended`].
    ended_at: Option<Time>,
    /// Missed runs in a row that were made up for.
    made_up: u32,
    last_due_at: Option<Time>,
    /// When the last run was due that the queue has refused.
    refused_at: Option<Time>,
    created_at: Time,
    changed_at: Time,
}

impl SetSchedule {
    /// Resolves the queue's name for an owner.
    fn queue_of(&self, owner: QueueOwnerId) -> Result<QueueId, ScheduleError> {
        let queue = if owner == QueueOwnerId::SYSTEM {
            self.queue.parse().ok().filter(|it: &QueueId| it.account().is_none())
        } else {
            QueueId::of_account(UserId(owner.0), &self.queue).ok()
        };
        queue.ok_or(ScheduleError::Queue)
    }

    /// Validates everything except that the queue exists and that a run is in the future.
    fn check(&self, owner: QueueOwnerId) -> Result<ScheduleTiming, ScheduleError> {
        self.queue_of(owner)?;
        let bytes = self.payload.len();
        if bytes > PAYLOAD_BYTES_MAX {
            return Err(ScheduleError::Payload { bytes: bytes as u64 });
        }
        self.timing()
    }

    fn timing(&self) -> Result<ScheduleTiming, ScheduleError> {
        ScheduleTiming::read(self.start, &self.zone, self.rule.as_deref(), &self.except)
    }

    /// The job of a run.
    fn job(&self, id: JobId, queue: &QueueId, due_at: Time) -> NewJob {
        let unique =
            DeduplicationKey { key: format!("{}@{due_at}", self.name), seconds: UNIQUE_SECONDS };
        let group = queue.name().ends_with(FIFO).then(|| self.name.to_string());
        let job = NewJob::of_text(id, self.payload.clone());
        NewJob { priority: self.priority, unique: Some(unique), group, ..job }
    }
}

impl Schedule {
    fn timing(&self) -> ScheduleTiming {
        self.set.timing().expect("checked when it was set")
    }

    fn view(&self, runs: usize) -> ScheduleView {
        let next = self.next.filter(|_| !self.is_paused).map(Into::into);
        let error = |due_at| {
            let error = "The queue has refused the job; it may have been deleted.".to_owned();
            FailedRun { due_at, error }
        };
        ScheduleView {
            schedule: self.set.clone(),
            is_paused: self.is_paused,
            upcoming: self.timing().runs(next, runs, &self.set.zone),
            last_due_at: self.last_due_at,
            last_error: self.refused_at.map(error),
            created_at: self.created_at,
            changed_at: self.changed_at,
        }
    }

    /// Its next deadline: the run, or the recomputation of a distant run.
    fn due_at(&self, now: Time) -> Option<Time> {
        let next = self.next.filter(|_| !self.is_paused)?;
        let at = self.timing().instant(next.into());
        Some(if at.since(now) > COMPUTED_AGAIN { at - COMPUTED_AGAIN } else { at })
    }
}

#[actor("schedules.owner", key = QueueOwnerId, tables(Schedules, Due, Ended))]
impl ScheduleOwner {
    #[command(1)]
    fn set_schedule(
        &mut self,
        set: SetSchedule,
        cx: &mut Context,
    ) -> Result<ScheduleView, ScheduleError> {
        let before = cx.get::<Schedules>(&set.name);
        if let Some(same) = before.as_ref().filter(|it| it.set == set) {
            return Ok(same.view(NEXT_RUNS));
        }
        let next = set.check(cx.key())?.first_after(cx.now())?;
        if before.is_none() && self.count >= SCHEDULES_MAX {
            let ended = cx.scan_all::<Ended>(1).pop().ok_or(ScheduleError::Count)?;
            let ((_, name), ()) = ended;
            self.remove(&cx.get::<Schedules>(&name).expect("what has ended is there"), cx);
        }

        self.count += u32::from(before.is_none());
        let now = cx.now();
        let schedule = Schedule {
            set,
            is_paused: before.as_ref().is_some_and(|it| it.is_paused),
            next: Some(next.into()),
            due_at: before.as_ref().and_then(|it| it.due_at),
            ended_at: before.as_ref().and_then(|it| it.ended_at),
            made_up: 0,
            last_due_at: before.as_ref().and_then(|it| it.last_due_at),
            refused_at: None,
            created_at: before.map_or(now, |it| it.created_at),
            changed_at: now,
        };
        let view = schedule.view(NEXT_RUNS);
        store(schedule, cx);
        self.schedule_wake_up(cx);
        Ok(view)
    }

    /// Pauses a schedule, or lets it go on.
    #[command(2, frees_space, json)]
    fn pause_schedule(
        &mut self,
        cx: &mut Context,
        /// Which one.
        name: ScheduleName,
        /// Whether it enqueues nothing.
        is_paused: bool,
    ) -> Result<(), UnknownScheduleError> {
        let schedule = find(&name, cx)?;
        if schedule.is_paused != is_paused {
            let changed_at = cx.now();
            store(Schedule { is_paused, changed_at, ..schedule }, cx);
            self.schedule_wake_up(cx);
        }
        Ok(())
    }

    /// Deletes a schedule. Jobs that it has enqueued stay in their queue.
    #[command(3, frees_space, json)]
    fn delete_schedule(
        &mut self,
        cx: &mut Context,
        /// Which one.
        name: ScheduleName,
    ) -> Result<(), UnknownScheduleError> {
        let schedule = find(&name, cx)?;
        self.remove(&schedule, cx);
        Ok(())
    }

    /// Deletes all schedules, page by page, because the account was deleted.
    #[command(6, frees_space)]
    #[derive(Copy)]
    fn delete_all_schedules(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were in flight during the first.
        is_last: bool,
    ) {
        let schedules = cx.scan_all::<Schedules>(DELETED_MAX);
        for (_, schedule) in &schedules {
            self.remove(schedule, cx);
        }

        go_on(!schedules.is_empty(), is_last, |is_last| DeleteAllSchedules { is_last }, cx);
    }

    /// Notes that a queue has refused the job of a run.
    #[command(5)]
    fn note_refusal(
        &mut self,
        cx: &mut Context,
        name: ScheduleName,
        /// When the run was due.
        due_at: Time,
    ) {
        if let Some(schedule) = cx.get::<Schedules>(&name) {
            let refused_at = Some(due_at);
            cx.put::<Schedules>(&name, &Schedule { refused_at, ..schedule });
        }
    }

    /// Timer tick of an owner: runs the schedules that are due.
    #[command(4)]
    fn look(&mut self, cx: &mut Context) {
        self.looks_at = self.looks_at.filter(|it| *it > cx.now());
        let mut bytes = 0;
        for ((at, name), ()) in cx.scan_all::<Due>(TICK_SCHEDULES_MAX) {
            if at > cx.now() || bytes > TICK_BYTES_MAX {
                break;
            }
            let schedule = cx.get::<Schedules>(&name).expect("what is due is there");
            bytes += schedule.set.payload.len();
            run(schedule, cx);
        }
        self.schedule_wake_up(cx);
    }

    /// Asks for schedules, in the order of their names.
    #[query(1, json)]
    fn list_schedules(
        &self,
        cx: &Context,
        /// The `next` of the page before; the first page when not given.
        cursor: Option<ScheduleName>,
        /// Most schedules wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> ScheduleList {
        let from = cursor.map_or(ScheduleName::MIN, |it| it.behind());
        let items_max = limit.items();
        let Page { items, next } =
            Page::of_rows(cx.scan::<Schedules>(&from, items_max + 1), items_max);
        let schedules = items.into_iter().map(|(_, mut it)| {
            let preview = it.set.payload.floor_char_boundary(PREVIEW_BYTES_MAX);
            it.set.payload.truncate(preview);
            it.view(1)
        });
        ScheduleList { items: schedules.collect(), next }
    }

    /// Asks for a schedule.
    #[query(2, json)]
    fn read_schedule(
        &self,
        cx: &Context,
        /// Which one.
        name: ScheduleName,
    ) -> Result<ScheduleView, UnknownScheduleError> {
        Ok(find(&name, cx)?.view(NEXT_RUNS))
    }

    /// Asks when a schedule would run, and creates none.
    #[query(3, json)]
    fn preview_schedule(
        &self,
        cx: &Context,
        /// When it runs, or when its rule begins, as for a schedule.
        start: CalendarTime,
        /// Its time zone: UTC when not given.
        #[serde(default)]
        zone: Zone,
        /// A recurrence rule of RFC 5545, or a cron expression: at most 500 bytes. It runs once when not given.
        rule: Option<String>,
    ) -> Result<SchedulePreview, ScheduleError> {
        let timing = ScheduleTiming::read(start, &zone, rule.as_deref(), &[])?;
        let first = timing.first_after(cx.now())?;
        Ok(SchedulePreview { upcoming: timing.runs(Some(first), NEXT_RUNS, &zone) })
    }
}

impl ScheduleOwner {
    fn remove(&mut self, schedule: &Schedule, cx: &mut Cx<'_>) {
        self.count -= 1;
        cx.remove::<Schedules>(&schedule.set.name);
        unindex(schedule, cx);
    }

    /// Schedules a tick for the first deadline. Wake-ups are never cancelled, so one for a distant deadline is set
    /// halfway there: few are then pending, however often schedules change.
    fn schedule_wake_up(&mut self, cx: &mut Cx<'_>) {
        let first = cx.scan_all::<Due>(1).pop();
        let Some(((due_at, _), ())) = first else { return };
        let left = due_at.since(cx.now()).max(PACE);
        if self.looks_at.is_none_or(|it| it > cx.now() + left) {
            let at = cx.now() + if left > NEAR { left / 2 } else { left };
            self.looks_at = Some(at);
            cx.wake_at(at, &Look {});
        }
    }
}

/// Runs a schedule if it is due. A late run follows its [`Missed`] policy.
fn run(mut schedule: Schedule, cx: &mut Cx<'_>) {
    let (timing, now) = (schedule.timing(), cx.now());
    let next = schedule.next.expect("it has not ended").into();
    let due_at = timing.instant(next);
    if due_at <= now {
        let late = Duration::from_secs(MISSED_SECONDS.into());
        let is_missed = now.since(due_at) > late;
        let (is_run, following) = match schedule.set.missed {
            _ if !is_missed => (true, timing.next(next)),
            Missed::Once => (true, timing.next_after(now)),
            Missed::All if schedule.made_up < MADE_UP_MAX => (true, timing.next(next)),
            // A run that is due now does not count as missed.
            Missed::Skip | Missed::All => (false, timing.next_after(now - late)),
        };
        schedule.made_up = if is_missed { schedule.made_up + 1 } else { 0 };
        if is_run {
            enqueue(&schedule.set, due_at, cx);
            schedule.last_due_at = Some(due_at);
        }
        schedule.next = following.map(Into::into);
    }
    store(schedule, cx);
}

/// Stores a schedule, and indexes it in [`Due`] or [`Ended`].
fn store(mut schedule: Schedule, cx: &mut Cx<'_>) {
    unindex(&schedule, cx);
    let (name, now) = (schedule.set.name.clone(), cx.now());
    schedule.due_at = schedule.due_at(now);
    schedule.ended_at = schedule.next.is_none().then(|| schedule.ended_at.unwrap_or(now));
    cx.put::<Schedules>(&name, &schedule);
    if let Some(at) = schedule.due_at {
        cx.put::<Due>(&(at, name), &());
    } else if let Some(at) = schedule.ended_at {
        cx.put::<Ended>(&(at, name), &());
    }
}

/// Removes a schedule from [`Due`] and [`Ended`].
fn unindex(schedule: &Schedule, cx: &mut Cx<'_>) {
    let name = &schedule.set.name;
    if let Some(at) = schedule.due_at {
        cx.remove::<Due>(&(at, name.clone()));
    }
    if let Some(at) = schedule.ended_at {
        cx.remove::<Ended>(&(at, name.clone()));
    }
}

/// Enqueues the job of a run.
fn enqueue(set: &SetSchedule, due_at: Time, cx: &mut Cx<'_>) {
    let queue = set.queue_of(cx.key()).expect("checked when it was set");
    let job = set.job(JobId(cx.id()), &queue, due_at);
    let refused = NoteRefusal { name: set.name.clone(), due_at };
    cx.send_or(&job.partition(&queue), &Enqueue { jobs: vec![job] }, &refused);
}

fn find(name: &ScheduleName, cx: &Cx<'_>) -> Result<Schedule, UnknownScheduleError> {
    cx.get::<Schedules>(name).ok_or(UnknownScheduleError::Unknown)
}

#[operation(errors(ScheduleError, QueueError))]
async fn check_and_set_schedule(
    request: &SetSchedule,
    cx: &RequestContext,
) -> Result<ScheduleView, Problem> {
    let is_operator = matches!(cx.caller(), Caller::Operator);
    let owner = if is_operator { QueueOwnerId::SYSTEM } else { QueueOwnerId(cx.account()?) };
    request.check(owner)?;
    let queue = request.queue_of(owner)?;
    // A queue of the system is there as soon as it has a job.
    if queue.account().is_some() {
        cx.ask(&owner, &ReadQueue { queue }).await?;
    }
    cx.call(&owner, request).await
}
