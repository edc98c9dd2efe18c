//! Settings, reports, limits and refusals of the warehouse.

use std::fmt;
use std::str::FromStr;

use base::accounts::api::UserId;
use base::jobs::api::QueueId;
use base::schedules::api::ScheduleName;
use base::zone::Zone;
use entity::builtin::prelude::*;
use files::objects::api::ObjectPrecondition;

#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct WarehouseId(pub u8);

entity::key! { WarehouseId(u8) }

impl WarehouseId {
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

/// Records the owner of the files for the time when the warehouse is off. The warehouse sends this to itself.
#[data(release = 5)]
pub struct NoteOwner(pub UserId);

/// As `NoteErased`, at the moment of a deletion. The same deletion is not noted again from the event log.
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

// Layout of the bucket: a folder for each table and day, as in `events/day=2026-01-31/000001.parquet`.
//
// New events are merged into the last file of their day, which is replaced if it has not changed meanwhile. A full file
// takes none ever again. So no event is in two files at any moment, however many loaders run or die. The merged
// file gets the next number and supersedes the last one, so that no name ever changes its bytes.

/// The owner's bucket for batches of events that are acknowledged and not loaded yet. Clients of S3 do not see it.
pub const BATCH_BUCKET: &str = ".warehouse";

const DAY_MICROS: u64 = 86_400_000_000;

/// A calendar day, counted from 1970-01-01, and written so.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Day(pub u64);

impl Day {
    /// The day of a time in UTC.
    pub fn of(time: Time) -> Self {
        Self(time.0 / DAY_MICROS)
    }

    /// The day of a time in a zone. Days before 1970 count as the first one.
    pub fn in_zone(time: Time, zone: &Zone) -> Self {
        zone.local(time).date().to_string().parse().unwrap_or(Self(0))
    }

    /// The first and the last day of a zone that overlap this day of UTC.
    pub fn overlapping(self, zone: &Zone) -> [Self; 2] {
        let start = self.0 * DAY_MICROS;
        [start, start + DAY_MICROS - 1].map(|it| Self::in_zone(Time(it), zone))
    }

    /// The day in the key of a file.
    pub fn in_key(key: &str) -> Option<Self> {
        key.strip_suffix(".parquet")?.rsplit('/').nth(1)?.split_once("day=")?.1.parse().ok()
    }

    /// The first of `days` days that end with this one.
    #[must_use]
    pub fn first_of(self, days: u32) -> Self {
        Self((self.0 + 1).saturating_sub(days.into()))
    }
}

impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Time(self.0 * DAY_MICROS).to_string()[..10])
    }
}

impl FromStr for Day {
    type Err = <Time as FromStr>::Err;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        format!("{text}T00:00:00Z").parse().map(Self::of)
    }
}

/// The last file with events of a day.
#[derive(Clone, Debug)]
pub struct LastFile {
    /// Its number, from 1.
    pub number: u32,
    /// Its `ETag` when it was read, at most 40 characters.
    pub etag: String,
    /// Whether it has ever been full.
    pub is_full: bool,
}

/// The number of the file that takes new events, and the condition under which it is written.
pub fn next_file(last: Option<LastFile>) -> (u32, ObjectPrecondition) {
    match last {
        Some(LastFile { number, is_full: false, .. }) if probe::mutant!(LoadUnconditional) => {
            (number, ObjectPrecondition::Any)
        }
        Some(LastFile { number, etag, is_full: false }) => {
            (number, ObjectPrecondition::Matches(etag))
        }
        Some(LastFile { number, is_full: true, .. }) => (number + 1, ObjectPrecondition::Absent),
        None => (1, ObjectPrecondition::Absent),
    }
}
