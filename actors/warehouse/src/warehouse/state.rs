//! Warehouse entity: settings, the progress of loads and maintenance, reports, and deleted accounts.

use base::accounts::api::{Credentials, Open, OpenError, PasswordHash, Profile, UserId};
use base::jobs::api::{JobId, NewJob, QueueOwnerId};
use base::outcome::{PARTLY_DONE, UNFINISHED, await_messages, partly_done};
use base::schedules::api::{
    CalendarTime, DeleteSchedule, PreviewSchedule, ScheduleError, ScheduleName, SetSchedule,
};
use entity::builtin::prelude::*;
use entity::digest::{hex, sha256};
use entity::operation::NOT_FINALIZED;
use files::objects::api::{
    CreateBucket, CreateBucketError, ReadBucket, StorageId, Versioning, is_service_bucket,
};

use crate::warehouse::types::{
    DAYS_MAX, ERASED_MAX, ERROR_BYTES_MAX, ErasedAccounts, HOURLY, LOAD_SECONDS_MAX,
    NAME_CHARS_MAX, NoteClosed, NoteOwner, REPORTS_MAX, REPORTS_QUEUE, ReportError, ReportZone,
    SQL_BYTES_MAX, SetSqlReport, SqlReport, SqlReportList, Upkeep, WarehouseError, WarehouseId,
    WarehouseSettings, WarehouseView, number, reports_queue,
};

/// Most shards of a cluster, as the meta group allows them.
const SHARDS_MAX: u32 = 1_024;

#[data]
#[derive(Default)]
pub struct Warehouse {
    view: WarehouseView,
    /// Whether the built-in reports were added. Those that were deleted do not come back.
    is_seeded: bool,
}

type Cx<'a> = Context<'a, Warehouse>;

tables! {
    /// Deleted accounts, numbered from 0. They stay, since events that name them may come at any time.
    1: pub Erased "erased": u64 => UserId;
    /// The accounts of all [`NoteClosed`].
    5: pub NotedAccounts "noted": UserId => ();
    /// The account of the last [`NoteOwner`].
    6: pub LastOwner "last_owner": () => UserId;
    2: pub Reports "reports": ScheduleName => SqlReport;
    /// The time zone of all reports, once it was set.
    3: pub Zones "zone": () => ReportZone;
    /// Has a row once the product reports were added, so that deleted ones do not come back.
    4: pub Upgraded "upgraded": () => ();
    /// Has a row after [`ForgetCaptureKeys`].
    7: pub KeysMoved "keys_moved": () => ();
}

impl WarehouseSettings {
    fn check(&self) -> Result<(), WarehouseError> {
        let numbers = [
            ("kept_days", self.kept_days, DAYS_MAX),
            ("snapshot_days", self.snapshot_days, DAYS_MAX),
            ("load_seconds", self.load_seconds, LOAD_SECONDS_MAX),
        ];
        let wrong = numbers.into_iter().find(|(_, number, most)| !(1..=*most).contains(number));
        wrong.map_or(Ok(()), |(field, _, most)| Err(invalid(field, &format!("1 to {most}"))))
    }

    /// Refuses a change of the owner or the bucket, which would leave batches behind.
    fn check_after(&self, before: Option<&Self>) -> Result<(), WarehouseError> {
        let is_moved = before.is_some_and(|it| it.owner != self.owner || it.bucket != self.bucket);
        if is_moved { Err(WarehouseError::Moved) } else { Ok(()) }
    }
}

fn invalid(field: &str, expected: &str) -> WarehouseError {
    WarehouseError::Invalid { field: field.to_owned(), expected: expected.to_owned() }
}

fn shortened(mut error: String) -> String {
    error.truncate(error.floor_char_boundary(ERROR_BYTES_MAX));
    error
}

#[actor(
    "warehouse.warehouse", key = WarehouseId, tables(Erased, Reports, Zones, Upgraded, NotedAccounts,
    LastOwner, KeysMoved)
)]
impl Warehouse {
    #[command(1)]
    fn warehouse_settings(
        &mut self,
        mut set: WarehouseSettings,
        cx: &mut Context,
    ) -> Result<(), WarehouseError> {
        set.check()?;
        set.check_after(self.view.settings.as_ref())?;

        // The sender may have read the capture keys before they were moved into the keyring.
        if cx.get::<KeysMoved>(&()).is_some() {
            set.capture_keys.clear();
        }
        cx.send(&cx.key(), &NoteOwner(set.owner));
        if self.view.settings.replace(set).is_none() {
            self.view.upkeeps.wanted += 1;
        }
        if !std::mem::replace(&mut self.is_seeded, true) {
            add_built_in(&BUILT_IN, cx);
            upgrade(cx);
        }
        Ok(())
    }

    /// Turns the warehouse off. Its files and reports stay.
    #[command(2, frees_space, json)]
    fn close_warehouse(&mut self, cx: &mut Context) {
        if let Some(settings) = &self.view.settings {
            cx.send(&cx.key(), &NoteOwner(settings.owner));
        }
        (self.view.settings, self.view.loaded_until, self.view.error) = Default::default();
    }

    #[command(14)]
    fn note_owner(&mut self, note: NoteOwner, cx: &mut Context) {
        cx.put::<LastOwner>(&(), &note.0);
    }

    #[command(13, frees_space)]
    fn note_closed(&mut self, NoteClosed(user): NoteClosed, cx: &mut Context) {
        self.note_erased(cx, vec![user]);
        cx.put::<NotedAccounts>(&user, &());
    }

    /// Notes deleted accounts, whose rows have to go. If the owner is among them, the warehouse is turned off.
    #[command(3, frees_space)]
    fn note_erased(
        &mut self,
        cx: &mut Context,
        /// At most [`ERASED_MAX`].
        users: Vec<UserId>,
    ) {
        cx.prefetch::<NotedAccounts>(users.iter().copied());
        for user in users {
            if cx.get::<NotedAccounts>(&user).is_some() {
                continue;
            }
            cx.put::<Erased>(&self.view.erasures.wanted, &user);
            self.view.erasures.wanted += 1;
            if self.view.settings.as_ref().is_some_and(|it| it.owner == user) {
                self.close_warehouse(cx);
            }
        }
    }

    /// Notes how a load has ended.
    #[command(4)]
    fn note_load(
        &mut self,
        cx: &mut Context,
        /// When the load began, if it has left no batch.
        until: Option<Time>,
        /// Why it has failed, at most [`ERROR_BYTES_MAX`].
        error: Option<String>,
    ) {
        if self.is_seeded && upgrade(cx) {
            // Requests an upkeep, which publishes the results that an older warehouse has.
            self.view.upkeeps.wanted += 1;
        }
        self.view.loaded_until = self.view.loaded_until.max(until);
        self.view.error = error.map(shortened);
    }

    /// Has the daily upkeep run now: it removes expired files and the rows of deleted accounts, and takes the snapshots.
    #[command(5, json)]
    fn request_upkeep(&mut self) {
        self.view.upkeeps.wanted += 1;
    }

    /// Notes that an upkeep has ended, and requests snapshots from the shards.
    #[command(6)]
    fn note_upkeep(
        &mut self,
        cx: &mut Context,
        /// How many upkeeps had been requested when this one began.
        requests: u64,
        /// How many deleted accounts are in no file any more.
        erased: u64,
        /// How many shards there are.
        shards: u32,
    ) {
        let WarehouseView { erasures, upkeeps, upkeep, .. } = &mut self.view;
        erasures.done = erasures.done.max(erased);
        upkeeps.done = upkeeps.done.max(requests);
        *upkeep = Some(Upkeep { at: cx.now(), shards_left: (0..shards.min(SHARDS_MAX)).collect() });
    }

    /// Notes that a shard has written its snapshots.
    #[command(7)]
    fn note_snapshot(
        &mut self,
        _: &mut Context,
        /// The end of the upkeep that requested them.
        at: Time,
        shard: u32,
    ) {
        if let Some(upkeep) = self.view.upkeep.as_mut().filter(|it| it.at == at) {
            upkeep.shards_left.retain(|it| *it != shard);
        }
    }

    /// Asks for the settings and the progress of the warehouse.
    #[query(1, json)]
    fn read_warehouse(&self) -> WarehouseView {
        self.view.clone()
    }

    /// Returns the last owner of the files.
    #[query(6)]
    #[data(release = 5)]
    fn read_last_owner(&self, cx: &Context) -> Option<UserId> {
        cx.get::<LastOwner>(&())
    }

    /// Reads deleted accounts, in the order in which they were noted.
    #[query(2)]
    fn list_erased(
        &self,
        cx: &Context,
        /// How many are skipped.
        from: u64,
    ) -> ErasedAccounts {
        let rows = cx.scan::<Erased>(&from, ERASED_MAX);
        ErasedAccounts { users: rows.into_iter().map(|it| it.1).collect() }
    }

    #[command(8)]
    fn set_sql_report(&mut self, set: SetSqlReport, cx: &mut Context) -> Result<(), ReportError> {
        set.check()?;
        match cx.get::<Reports>(&set.name) {
            Some(before) if set.schedule.is_none() => unschedule(&before.report, cx),
            None if cx.scan_all::<Reports>(REPORTS_MAX).len() == REPORTS_MAX => {
                return Err(ReportError::Full);
            }
            Some(_) | None => {}
        }

        let name = set.name.clone();
        store(set, cx);
        self.run_sql_report(cx, name)
    }

    /// Deletes a report with its schedule. The next upkeep removes its results.
    #[command(9, frees_space, json)]
    fn delete_sql_report(
        &mut self,
        cx: &mut Context,
        /// Which one.
        name: ScheduleName,
    ) -> Result<(), ReportError> {
        let found = cx.get::<Reports>(&name).ok_or(ReportError::Unknown)?;
        cx.remove::<Reports>(&name);
        unschedule(&found.report, cx);
        Ok(())
    }

    /// Enqueues a job that computes the results which are missing, or older than the files of their days.
    #[command(10, json)]
    fn run_sql_report(
        &mut self,
        cx: &mut Context,
        /// Which report.
        name: ScheduleName,
    ) -> Result<(), ReportError> {
        cx.get::<Reports>(&name).ok_or(ReportError::Unknown)?;
        enqueue(&name, cx);
        Ok(())
    }

    /// Notes how a run has ended.
    #[command(11)]
    fn note_run(
        &mut self,
        cx: &mut Context,
        name: ScheduleName,
        /// Why it has failed, at most [`ERROR_BYTES_MAX`].
        error: Option<String>,
    ) {
        if let Some(SqlReport { report, .. }) = cx.get::<Reports>(&name) {
            let (ran_at, error) = (Some(cx.now()), error.map(shortened));
            cx.put::<Reports>(&name, &SqlReport { report, ran_at, error });
        }
    }

    /// Asks for all reports, in the order of their names.
    #[query(3, json)]
    fn list_sql_reports(&self, cx: &Context) -> SqlReportList {
        let rows = cx.scan_all::<Reports>(REPORTS_MAX);
        SqlReportList { reports: rows.into_iter().map(|it| it.1).collect() }
    }

    /// Asks for a report.
    #[query(4, json)]
    fn read_sql_report(
        &self,
        cx: &Context,
        /// Which one.
        name: ScheduleName,
    ) -> Result<SqlReport, ReportError> {
        cx.get::<Reports>(&name).ok_or(ReportError::Unknown)
    }

    #[command(12)]
    #[expect(
        clippy::unnecessary_wraps,
        reason = "the description of its route lists these refusals"
    )]
    fn report_zone(&mut self, set: ReportZone, cx: &mut Context) -> Result<(), WarehouseError> {
        if cx.get::<Zones>(&()).unwrap_or_default() != set {
            cx.put::<Zones>(&(), &set);
            for (name, _) in cx.scan_all::<Reports>(REPORTS_MAX) {
                enqueue(&name, cx);
            }
        }
        Ok(())
    }

    /// Asks for the time zone of queries and reports.
    #[query(5, json)]
    fn read_report_zone(&self, cx: &Context) -> ReportZone {
        cx.get::<Zones>(&()).unwrap_or_default()
    }

    /// Permanently removes the capture keys from the settings, once the keyring has them.
    #[command(15)]
    #[data(release = 5)]
    fn forget_capture_keys(&mut self, cx: &mut Context) {
        if let Some(settings) = &mut self.view.settings {
            settings.capture_keys.clear();
        }
        cx.put::<KeysMoved>(&(), &());
    }
}

// Reports. Each one that runs by itself has a schedule of the system.

/// Name, days and SQL of the built-in reports. `DuckDB` and Spark read this SQL alike.
const BUILT_IN: [(&str, u32, &str); 8] = [
    ("active-users", 30, include_str!("sql/active-users.sql")),
    ("funnel", 7, include_str!("sql/funnel.sql")),
    ("latency", 1, include_str!("sql/latency.sql")),
    ("missed-searches", 1, include_str!("sql/missed-searches.sql")),
    ("retention", 31, include_str!("sql/retention.sql")),
    ("top-posts", 1, include_str!("sql/top-posts.sql")),
    ("top-videos", 1, include_str!("sql/top-videos.sql")),
    ("watch-time", 1, include_str!("sql/watch-time.sql")),
];

/// The built-in reports that older warehouses lack.
const PRODUCT_REPORTS: [(&str, u32, &str); 2] = [
    ("product-funnel", 14, include_str!("sql/product-funnel.sql")),
    ("product-retention", 31, include_str!("sql/product-retention.sql")),
];

/// The start of all schedules: 2026-01-01T00:00:00Z.
const START: Time = Time(1_767_225_600_000_000);

/// Adds the product reports once. Returns whether that was now.
fn upgrade(cx: &mut Cx<'_>) -> bool {
    let is_due = cx.get::<Upgraded>(&()).is_none();
    if is_due {
        cx.put::<Upgraded>(&(), &());
        add_built_in(&PRODUCT_REPORTS, cx);
    }
    is_due
}

/// Adds built-in reports, unless their names or their room are taken.
fn add_built_in(reports: &[(&str, u32, &str)], cx: &mut Cx<'_>) {
    let room = REPORTS_MAX - cx.scan_all::<Reports>(REPORTS_MAX).len();
    for &(name, days, sql) in reports.iter().take(room) {
        let (name, schedule) = (name.parse().expect("a name"), Some(HOURLY.to_owned()));
        if cx.get::<Reports>(&name).is_none() {
            store(SetSqlReport { name, sql: sql.to_owned(), days, schedule }, cx);
        }
    }
}

fn store(report: SetSqlReport, cx: &mut Cx<'_>) {
    if let Some(schedule) = report.to_schedule() {
        cx.send(&QueueOwnerId::SYSTEM, &schedule);
    }
    cx.put::<Reports>(&report.name.clone(), &SqlReport { report, ran_at: None, error: None });
}

fn enqueue(name: &ScheduleName, cx: &mut Cx<'_>) {
    let job = NewJob::of_text(JobId(cx.id()), name.to_string());
    NewJob { group: Some(name.to_string()), ..job }.enqueue(cx, &reports_queue());
}

fn unschedule(report: &SetSqlReport, cx: &mut Cx<'_>) {
    if let Some(SetSchedule { name, .. }) = report.to_schedule() {
        cx.send(&QueueOwnerId::SYSTEM, &DeleteSchedule { name });
    }
}

impl SetSqlReport {
    fn check(&self) -> Result<(), ReportError> {
        let sizes = [
            ("name", self.name.to_string().len(), NAME_CHARS_MAX, "characters"),
            ("sql", self.sql.len(), SQL_BYTES_MAX, "bytes"),
            ("days", self.days as usize, DAYS_MAX as usize, "days"),
        ];
        let wrong = sizes.into_iter().find(|(_, size, most, _)| !(1..=*most).contains(size));
        wrong.map_or(Ok(()), |(field, _, most, unit)| {
            Err(ReportError::Invalid {
                field: field.into(),
                expected: format!("1 to {most} {unit}"),
            })
        })
    }

    /// Its schedule, if it has one.
    fn to_schedule(&self) -> Option<SetSchedule> {
        let (priority, zone, except, missed) = Default::default();
        Some(SetSchedule {
            name: format!("report-{}", self.name).parse().ok()?,
            queue: REPORTS_QUEUE.to_owned(),
            payload: self.name.to_string(),
            priority,
            start: CalendarTime::Utc(START),
            zone,
            rule: Some(self.schedule.clone()?),
            except,
            missed,
        })
    }
}

/// Turns the warehouse on, or changes it. The first time this adds the built-in reports.
#[operation(errors(
    WarehouseError,
    CreateBucketError,
    OpenError,
    NOT_FINALIZED,
    PARTLY_DONE,
    UNFINISHED
))]
async fn set_warehouse(
    cx: &RequestContext,
    /// The account that has the files, and in whose quota they count. When not given, a warehouse that is on keeps its owner,
    /// and any other gets one that cannot log in.
    owner: Option<UserId>,
    /// Its bucket, which is created if it is missing: at most 63 characters.
    bucket: String,
    /// For how many days events and results are kept: 1 to 3,660, 400 when not given.
    #[serde(default = "number::<400>")]
    kept_days: u32,
    /// For how many days snapshots are kept: 1 to 3,660, 7 when not given.
    #[serde(default = "number::<7>")]
    snapshot_days: u32,
    /// Pause between two loads of new events into the files, in seconds: 1 to 3,600, 60 when not given.
    #[serde(default = "number::<60>")]
    load_seconds: u32,
) -> Result<(), Problem> {
    let before = cx.ask(&WarehouseId::ONLY, &ReadWarehouse {}).await?.settings;
    let known = match owner.or(before.as_ref().map(|it| it.owner)) {
        None => last_owner(cx).await?,
        given => given,
    };
    let owner = if let Some(owner) = known { owner } else { UserId(cx.request().await?) };
    let settings = WarehouseSettings {
        owner,
        bucket,
        capture_keys: before.iter().flat_map(|it| it.capture_keys.clone()).collect(),
        kept_days,
        snapshot_days,
        load_seconds,
    };
    settings.check()?;
    settings.check_after(before.as_ref())?;
    if known.is_some() && cx.try_ask(&owner, &Profile {}).await?.is_err() {
        return Err(invalid("owner", "the id of an account").into());
    }

    let (storage, bucket) = (StorageId(owner), settings.bucket.clone());
    match cx.try_ask(&storage, &ReadBucket { bucket: bucket.clone() }).await? {
        // Earlier versions would keep the rows of deleted accounts.
        Ok(found) if found.rules.versioning != Versioning::Off || is_service_bucket(&bucket) => {
            return Err(invalid("bucket", "an ordinary bucket without versions").into());
        }
        Ok(_) if known.is_some() => return cx.call(&WarehouseId::ONLY, &settings).await,
        Ok(_) => {}
        // The bucket comes first, so that a wrong name opens no account.
        Err(_missing) => cx.call(&storage, &CreateBucket { bucket }).await?,
    }
    if known.is_none() {
        open_owner(owner, cx).await?;
    }
    cx.try_call(&WarehouseId::ONLY, &settings).await?.map_err(partly_done)
}

/// The owner of a warehouse that is off, if it has no password.
async fn last_owner(cx: &RequestContext) -> Result<Option<UserId>, Problem> {
    let Some(owner) = cx.ask(&WarehouseId::ONLY, &ReadLastOwner {}).await? else { return Ok(None) };
    Ok((cx.try_ask(&owner, &Credentials {}).await? == Ok(PasswordHash::NONE)).then_some(owner))
}

/// Opens an account that no password matches.
async fn open_owner(owner: UserId, cx: &RequestContext) -> Result<(), Problem> {
    let suffix = hex(&sha256(owner.to_string().as_bytes())[..6]);
    let handle = format!("warehouse_{suffix}").parse().expect("it has the form of a handle");
    cx.call(&owner, &Open { handle, password_hash: PasswordHash::NONE }).await?;
    await_messages(cx, async || Ok(cx.try_ask(&owner, &Profile {}).await?.ok().map(drop))).await
}

#[operation(errors(ReportError, ScheduleError, WarehouseError))]
async fn set_sql_report(request: &SetSqlReport, cx: &RequestContext) -> Result<(), Problem> {
    request.check()?;
    cx.ask(&WarehouseId::ONLY, &ReadWarehouse {}).await?.settings.ok_or(WarehouseError::Off)?;
    if let Some(SetSchedule { start, zone, rule, .. }) = request.to_schedule() {
        cx.ask(&QueueOwnerId::SYSTEM, &PreviewSchedule { start, zone, rule }).await?;
    }
    cx.call(&WarehouseId::ONLY, request).await
}
