//! Schedules, their views, limits and refusals.

use entity::builtin::prelude::*;

use crate::jobs::api::{PAYLOAD_BYTES_MAX, Priority};
use crate::schedules::calendar_time::{CalendarTime, LocalTime, ScheduleException};
use crate::schedules::schedule_name::ScheduleName;
use crate::zone::Zone;

/// Most schedules of an account, or of the system. The one that ended first makes room for a new one.
pub const SCHEDULES_MAX: u32 = 200;

/// Longest recurrence rule, in bytes.
pub const RULE_BYTES_MAX: usize = 500;

/// Most runs that a recurrence rule can count. An end by time has no such limit.
pub const COUNT_MAX: u32 = 10_000;

/// Most times at which a schedule makes an exception.
pub const EXCEPTIONS_MAX: usize = 50;

/// Longest time between two runs, in years: a Sunday that is a 29 February may be that far away. It ends the search for
/// dates that do not exist.
pub const AHEAD_YEARS_MAX: i64 = 40;

/// Runs that a schedule shows in advance.
pub const NEXT_RUNS: usize = 5;

/// After how many seconds a run that has not begun counts as missed: longer than a failover takes.
pub const MISSED_SECONDS: u32 = 60;

/// Most missed runs in a row that [`Missed::All`] makes up for.
pub const MADE_UP_MAX: u32 = 1_000;

/// Creates a schedule, or replaces the one of this name, whose missed runs are forgotten. A repeat changes nothing.
#[data(json)]
pub struct SetSchedule {
    /// 1 to 64 characters of A-Z, a-z, 0-9, `-` and `_`.
    pub name: ScheduleName,
    /// The queue that gets a job at each time: one of the account by its name, or one of the system such as
    /// `mail.send`. At most 80 characters.
    pub queue: String,
    /// The input of the job, mostly as JSON: at most 50,000 bytes.
    #[serde(default)]
    pub payload: String,
    /// How urgent the jobs are.
    #[serde(default)]
    pub priority: Priority,
    /// When it runs, or when its rule begins: on the clock of its zone, as `2026-03-29T08:00:00`, or in UTC with a
    /// `Z`. The rule takes from it what it does not say itself, such as the time of the day.
    pub start: CalendarTime,
    /// Its time zone, such as `Europe/Berlin`: UTC when not given.
    #[serde(default)]
    pub zone: Zone,
    /// A recurrence rule of RFC 5545, such as `FREQ=WEEKLY;BYDAY=MO,TH`, or a cron expression, such as
    /// `30 8 * * MON,THU`: at most 500 bytes. It runs once when not given.
    pub rule: Option<String>,
    /// Times of the rule at which it does not run, or whole days such as `2026-12-25`: at most 50.
    #[serde(default)]
    pub except: Vec<ScheduleException>,
    /// The policy for runs that were missed because the cluster was down, or the schedule paused.
    #[serde(default)]
    pub missed: Missed,
}

/// The policy for runs that are late by more than a minute.
#[data(json)]
#[derive(Copy, Default)]
pub enum Missed {
    /// There is one for all that were missed.
    #[default]
    Once,
    /// There is none.
    Skip,
    /// There is one for each, the oldest first: at most 1,000 in a row.
    All,
}

/// Schedules of an owner.
#[data(json)]
pub struct ScheduleList {
    /// At most as many as were wanted.
    pub items: Vec<ScheduleView>,
    /// The cursor of the next page, if there is one.
    pub next: Option<ScheduleName>,
}

/// A schedule as its owner sees it.
#[data(json)]
pub struct ScheduleView {
    /// As it was set. A list shows the first 500 bytes of its payload.
    pub schedule: SetSchedule,
    /// Whether it enqueues nothing.
    pub is_paused: bool,
    /// The next runs: at most 5, in a list one. There is none when it is paused or has ended.
    pub upcoming: Vec<ScheduledRun>,
    /// When the last run was due that has enqueued a job.
    pub last_due_at: Option<Time>,
    /// The last run whose job was refused by the queue.
    pub last_error: Option<FailedRun>,
    /// When it was created.
    pub created_at: Time,
    /// When it was changed last.
    pub changed_at: Time,
}

/// A time at which a schedule runs.
#[data(json)]
#[derive(Copy)]
pub struct ScheduledRun {
    /// The time of the run.
    pub at: Time,
    /// The local time in the zone of the schedule.
    pub local: LocalTime,
}

/// A run without a job.
#[data(json)]
pub struct FailedRun {
    /// When it was due.
    pub due_at: Time,
    /// Why there is no job, at most 200 bytes.
    pub error: String,
}

/// When a schedule would run.
#[data(json)]
pub struct SchedulePreview {
    /// The next runs: at most 5.
    pub upcoming: Vec<ScheduledRun>,
}

refusals! {
    /// Why a schedule is not set.
    pub ScheduleError {
        Queue => 422 "queue_name" "This is no name of a queue; accounts name one of their own, such as reports, operators one of the system, such as mail.send.",
        Payload { bytes: u64 } => 422 "job_payload_size" "The payload has {bytes} bytes; use at most {PAYLOAD_BYTES_MAX}, and the name of a file for more.",
        Exceptions { count: u64 } => 422 "schedule_exceptions" "There are {count} exceptions; use at most {EXCEPTIONS_MAX}, or another rule.",
        RuleSize { bytes: u64 } => 422 "schedule_rule_size" "The rule has {bytes} bytes; use at most {RULE_BYTES_MAX}.",
        RuleSyntax { part: String } => 422 "schedule_rule_syntax" "`{part}` is no part of a recurrence rule of RFC 5545 or of a cron expression; write a rule such as FREQ=WEEKLY;BYDAY=MO,TH, with INTERVAL and COUNT from 1 to {COUNT_MAX}, or five fields such as 30 8 * * MON,THU.",
        RulePart { part: String } => 422 "schedule_rule_part" "`{part}` cannot be used with the FREQ and the other parts of this rule; leave it out, or use another FREQ.",
        Often => 422 "schedule_too_often" "The schedule would run more than once a minute; use FREQ=MINUTELY or coarser, and one BYSECOND.",
        Never => 422 "schedule_never" "The schedule would never run: its rule means no date, such as 31 February, or none in {AHEAD_YEARS_MAX} years.",
        Past => 422 "schedule_past" "The schedule would not run any more: all its times have passed.",
        Count => 409 "schedule_count" "There are {SCHEDULES_MAX} schedules already; delete one first.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }

    /// Why there is nothing to do with a schedule.
    pub UnknownScheduleError {
        Unknown => 404 "schedule_unknown" "There is no such schedule; one that has ended makes room for others.",
    }
}
