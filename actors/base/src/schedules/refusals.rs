//! Errors of schedules: HTTP status, stable code, and message.

use entity::refusals;

use crate::jobs::api::PAYLOAD_BYTES_MAX;
use crate::schedules::api::{
    AHEAD_YEARS_MAX, COUNT_MAX, EXCEPTIONS_MAX, RULE_BYTES_MAX, SCHEDULES_MAX,
};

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
