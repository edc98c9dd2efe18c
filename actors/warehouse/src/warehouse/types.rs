//! Shared types of the warehouse: ids, limits, replies and refusals.

use base::accounts::api::UserId;
use base::jobs::api::QueueId;
use base::schedules::api::ScheduleName;
use base::zone::Zone;
use entity::builtin::prelude::*;

/// Names the warehouse.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct WarehouseId(pub u8);

entity::key! { WarehouseId(u8) }

impl WarehouseId {
    /// The only one.
    pub const ONLY: Self = Self(0);
}

/// The schedule of the built-in reports.
pub const HOURLY: &str = "@hourly";

/// Longest retention, and longest window of a report, in days: ten years.
pub const DAYS_MAX: u32 = 3_660;

/// Longest pause between two loads, in seconds.
pub const LOAD_SECONDS_MAX: u32 = 3_600;

/// Most reports. All of them fit into one answer.
pub const REPORTS_MAX: usize = 100;

/// Longest name of a report, in characters. With a prefix it names a schedule.
pub const NAME_CHARS_MAX: usize = 50;

/// Longest SQL of a report, in bytes.
pub const SQL_BYTES_MAX: usize = 8_000;

/// Longest reason of a failure that is kept, in bytes.
pub const ERROR_BYTES_MAX: usize = 1_000;

/// Most accounts in one command or answer.
pub const ERASED_MAX: usize = 1_000;

/// The queue of reports. The payload of a job is the name of one.
pub const REPORTS_QUEUE: &str = "reports.run";

/// [`REPORTS_QUEUE`], for workers.
pub fn reports_queue() -> QueueId {
    QueueId::system(REPORTS_QUEUE)
}

/// The settings of the warehouse. As a command they turn it on, or change it.
#[data(json)]
pub struct WarehouseSettings {
    /// The account that has the files. They count in its quota, and its access keys read them.
    pub owner: UserId,
    /// Its bucket, which is created if it is missing: at most 63 characters.
    pub bucket: String,
    /// Keys with which products may send events, until a migration moves them into the keyring: at most 20.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub capture_keys: Vec<String>,
    /// For how many days events and results are kept: 1 to 3,660, 400 when not given.
    #[serde(default = "number::<400>")]
    pub kept_days: u32,
    /// For how many days snapshots are kept: 1 to 3,660, 7 when not given.
    #[serde(default = "number::<7>")]
    pub snapshot_days: u32,
    /// Pause between two loads of new events into the files, in seconds: 1 to 3,600, 60 when not given.
    #[serde(default = "number::<60>")]
    pub load_seconds: u32,
}

pub(super) fn number<const N: u32>() -> u32 {
    N
}

/// Remembers the owner of the files for the time when the warehouse is off. It tells itself so.
#[data(release = 5)]
pub struct NoteOwner(pub UserId);

/// As [`NoteErased`], at the moment of a deletion. The same deletion is not noted again from the event log.
#[data(release = 5)]
pub struct NoteClosed(pub UserId);

/// The warehouse.
#[data(json)]
#[derive(Default)]
pub struct WarehouseView {
    /// None while it is off.
    pub settings: Option<WarehouseSettings>,
    /// The files have all events that were acknowledged before this time.
    pub loaded_until: Option<Time>,
    /// Why the last load or upkeep has failed, at most 1,000 bytes.
    pub error: Option<String>,
    /// Deleted accounts, and how many of them are in no file any more.
    pub erasures: Backlog,
    /// Requests for an upkeep, and how many of them were served.
    pub upkeeps: Backlog,
    /// The last upkeep.
    pub upkeep: Option<Upkeep>,
}

/// Two counts that only grow.
#[data(json)]
#[derive(Copy, Default)]
pub struct Backlog {
    /// How many were asked for.
    pub wanted: u64,
    /// How many are done.
    pub done: u64,
}

/// An upkeep that has ended.
#[data(json)]
pub struct Upkeep {
    /// When.
    pub at: Time,
    /// The shards whose snapshots are still missing: at most all.
    pub shards_left: Vec<u32>,
}

/// Some deleted accounts.
#[data]
pub struct ErasedAccounts {
    /// At most [`ERASED_MAX`]; none at the end.
    pub users: Vec<UserId>,
}

/// Creates or replaces a report, and runs it. It has one result for each day with events.
#[data(json)]
pub struct SetSqlReport {
    /// 1 to 50 characters of A-Z, a-z, 0-9, `-` and `_`.
    pub name: ScheduleName,
    /// One `SELECT`, at most 8,000 bytes.
    pub sql: String,
    /// How many days its tables have, up to the day of the result: 1 to 3,660, 1 when not given.
    #[serde(default = "number::<1>")]
    pub days: u32,
    /// When it runs, as a cron expression or a recurrence rule in UTC: at most 500 bytes. Only on request when not given.
    pub schedule: Option<String>,
}

/// Sets the time zone in which the days of queries and reports begin. If it changes, all reports run again.
#[data(json)]
#[derive(Default)]
pub struct ReportZone {
    /// UTC until it is set.
    pub zone: Zone,
}

/// Reports.
#[data(json)]
pub struct SqlReportList {
    /// At most 100.
    #[serde(rename = "items")]
    pub reports: Vec<SqlReport>,
}

/// A report, and its last run.
#[data(json)]
pub struct SqlReport {
    /// As it was set.
    pub report: SetSqlReport,
    /// When its last run has ended.
    pub ran_at: Option<Time>,
    /// Why that has failed, at most 1,000 bytes.
    pub error: Option<String>,
}

refusals! {
    /// Why the warehouse stays as it is, or does not answer.
    pub WarehouseError {
        Invalid { field: String, expected: String } => 422 "warehouse_invalid" "The field {field} needs {expected}.",
        Moved => 409 "warehouse_elsewhere" "The warehouse is in another bucket; turn it off first.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
        Off => 409 "warehouse_off" "The warehouse is off; give it a bucket at /v2/operator/warehouse.",
    }

    /// Why a report stays as it is.
    pub ReportError {
        Unknown => 404 "sql_report_unknown" "There is no such report.",
        Invalid { field: String, expected: String } => 422 "sql_report_invalid" "The field {field} needs {expected}.",
        Full => 409 "sql_reports_full" "There are at most {REPORTS_MAX} reports; delete one.",
    }
}
