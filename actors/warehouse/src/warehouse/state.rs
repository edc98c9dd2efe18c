//! Warehouse entity: settings, the progress of loads and maintenance, reports, and deleted accounts.

use base::accounts::api::UserId;
use base::jobs::api::{JobId, NewJob, QueueOwnerId};
use base::schedules::api::{CalendarTime, DeleteSchedule, ScheduleName, SetSchedule};
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, Time, data};

use crate::warehouse::api::{
    CloseWarehouse, DAYS_MAX, DeleteSqlReport, ERASED_MAX, ERROR_BYTES_MAX, ErasedAccounts, HOURLY,
    LOAD_SECONDS_MAX, ListErased, ListSqlReports, NAME_CHARS_MAX, NoteClosed, NoteErased, NoteLoad,
    NoteOwner, NoteRun, NoteSnapshot, NoteUpkeep, REPORTS_MAX, REPORTS_QUEUE, ReadLastOwner,
    ReadReportZone, ReadSqlReport, ReadWarehouse, ReportError, ReportZone, RequestUpkeep,
    RunSqlReport, SQL_BYTES_MAX, SetSqlReport, SqlReport, SqlReportList, Upkeep, WarehouseError,
    WarehouseSettings, WarehouseView, Warehouses, reports_queue,
};
use crate::warehouse::migration::KeysMoved;

/// Most shards of a cluster, as the meta group allows them.
const SHARDS_MAX: u32 = 1_024;

/// The warehouse.
#[data]
#[derive(Default)]
pub(super) struct Warehouse {
    pub(super) view: WarehouseView,
    /// Whether the built-in reports were added. Those that were deleted do not come back.
    is_seeded: bool,
}

pub(super) type Cx<'a> = Context<'a, Warehouse>;

impl Entity for Warehouse {
    type Kind = Warehouses;
    type Tables = (
        Rows<Erased>,
        Rows<Reports>,
        Rows<Zones>,
        Rows<Upgraded>,
        Rows<Noted>,
        Rows<LastOwner>,
        Rows<KeysMoved>,
    );
}

/// Deleted accounts, numbered from 0. They stay, since events that name them may come at any time.
pub(super) enum Erased {}

impl Table for Erased {
    const NAME: &'static str = "erased";
    const TAG: u8 = 1;
    type Key = u64;
    type Row = UserId;
}

/// The accounts of all [`NoteClosed`].
pub(super) enum Noted {}

impl Table for Noted {
    const NAME: &'static str = "noted";
    const TAG: u8 = 5;
    type Key = UserId;
    type Row = ();
}

/// The account of the last [`NoteOwner`].
pub(super) enum LastOwner {}

impl Table for LastOwner {
    const NAME: &'static str = "last_owner";
    const TAG: u8 = 6;
    type Key = ();
    type Row = UserId;
}

impl WarehouseSettings {
    pub(super) fn check(&self) -> Result<(), WarehouseError> {
        let numbers = [
            ("kept_days", self.kept_days, DAYS_MAX),
            ("snapshot_days", self.snapshot_days, DAYS_MAX),
            ("load_seconds", self.load_seconds, LOAD_SECONDS_MAX),
        ];
        let wrong = numbers.into_iter().find(|(_, number, most)| !(1..=*most).contains(number));
        wrong.map_or(Ok(()), |(field, _, most)| Err(invalid(field, &format!("1 to {most}"))))
    }

    /// Refuses to follow settings with another bucket, where batches would be left behind.
    pub(super) fn check_after(&self, before: Option<&Self>) -> Result<(), WarehouseError> {
        let is_moved = before.is_some_and(|it| it.owner != self.owner || it.bucket != self.bucket);
        if is_moved { Err(WarehouseError::Moved) } else { Ok(()) }
    }
}

pub(super) fn invalid(field: &str, expected: &str) -> WarehouseError {
    WarehouseError::Invalid { field: field.to_owned(), expected: expected.to_owned() }
}

fn shortened(mut error: String) -> String {
    error.truncate(error.floor_char_boundary(ERROR_BYTES_MAX));
    error
}

impl Handle<WarehouseSettings> for Warehouse {
    fn handle(
        &mut self,
        mut set: WarehouseSettings,
        cx: &mut Cx<'_>,
    ) -> Result<(), WarehouseError> {
        set.check()?;
        set.check_after(self.view.settings.as_ref())?;

        // The sender may have read them before they were moved.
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
}

impl Handle<CloseWarehouse> for Warehouse {
    fn handle(&mut self, _: CloseWarehouse, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(settings) = &self.view.settings {
            cx.send(&cx.key(), &NoteOwner(settings.owner));
        }
        (self.view.settings, self.view.loaded_until, self.view.error) = Default::default();
        Ok(())
    }
}

impl Handle<NoteOwner> for Warehouse {
    fn handle(&mut self, note: NoteOwner, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.put::<LastOwner>(&(), &note.0);
        Ok(())
    }
}

impl Handle<NoteClosed> for Warehouse {
    fn handle(&mut self, NoteClosed(user): NoteClosed, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.handle(NoteErased { users: vec![user] }, cx)?;
        cx.put::<Noted>(&user, &());
        Ok(())
    }
}

impl Handle<NoteErased> for Warehouse {
    fn handle(&mut self, note: NoteErased, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.prefetch::<Noted>(note.users.iter().copied());
        for user in note.users {
            if cx.get::<Noted>(&user).is_some() {
                continue;
            }
            cx.put::<Erased>(&self.view.erasures.wanted, &user);
            self.view.erasures.wanted += 1;
            if self.view.settings.as_ref().is_some_and(|it| it.owner == user) {
                self.handle(CloseWarehouse {}, cx)?;
            }
        }
        Ok(())
    }
}

impl Handle<NoteLoad> for Warehouse {
    fn handle(&mut self, note: NoteLoad, cx: &mut Cx<'_>) -> Result<(), Never> {
        if self.is_seeded && upgrade(cx) {
            // It publishes the results that an older warehouse has.
            self.view.upkeeps.wanted += 1;
        }
        self.view.loaded_until = self.view.loaded_until.max(note.until);
        self.view.error = note.error.map(shortened);
        Ok(())
    }
}

impl Handle<RequestUpkeep> for Warehouse {
    fn handle(&mut self, _: RequestUpkeep, _: &mut Cx<'_>) -> Result<(), Never> {
        self.view.upkeeps.wanted += 1;
        Ok(())
    }
}

impl Handle<NoteUpkeep> for Warehouse {
    fn handle(&mut self, note: NoteUpkeep, cx: &mut Cx<'_>) -> Result<(), Never> {
        let WarehouseView { erasures, upkeeps, upkeep, .. } = &mut self.view;
        erasures.done = erasures.done.max(note.erased);
        upkeeps.done = upkeeps.done.max(note.requests);
        *upkeep =
            Some(Upkeep { at: cx.now(), shards_left: (0..note.shards.min(SHARDS_MAX)).collect() });
        Ok(())
    }
}

impl Handle<NoteSnapshot> for Warehouse {
    fn handle(&mut self, note: NoteSnapshot, _: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(upkeep) = self.view.upkeep.as_mut().filter(|it| it.at == note.at) {
            upkeep.shards_left.retain(|it| *it != note.shard);
        }
        Ok(())
    }
}

impl Answer<ReadWarehouse> for Warehouse {
    fn answer(&self, _: ReadWarehouse, _: &Cx<'_>) -> Result<WarehouseView, Never> {
        Ok(self.view.clone())
    }
}

impl Answer<ReadLastOwner> for Warehouse {
    fn answer(&self, _: ReadLastOwner, view: &Cx<'_>) -> Result<Option<UserId>, Never> {
        Ok(view.get::<LastOwner>(&()))
    }
}

impl Answer<ListErased> for Warehouse {
    fn answer(&self, list: ListErased, view: &Cx<'_>) -> Result<ErasedAccounts, Never> {
        let rows = view.scan::<Erased>(&list.from, ERASED_MAX);
        Ok(ErasedAccounts { users: rows.into_iter().map(|it| it.1).collect() })
    }
}

// Warehouse entity: reports. Each one that runs by itself has a schedule of the system.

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

/// All reports.
pub(super) enum Reports {}

impl Table for Reports {
    const NAME: &'static str = "reports";
    const TAG: u8 = 2;
    type Key = ScheduleName;
    type Row = SqlReport;
}

/// The time zone of all reports, once it was set.
pub(super) enum Zones {}

impl Table for Zones {
    const NAME: &'static str = "zone";
    const TAG: u8 = 3;
    type Key = ();
    type Row = ReportZone;
}

/// Has a row once the product reports were added, so that deleted ones do not come back.
pub(super) enum Upgraded {}

impl Table for Upgraded {
    const NAME: &'static str = "upgraded";
    const TAG: u8 = 4;
    type Key = ();
    type Row = ();
}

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
    pub(super) fn check(&self) -> Result<(), ReportError> {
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
    pub(super) fn to_schedule(&self) -> Option<SetSchedule> {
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

impl Handle<SetSqlReport> for Warehouse {
    fn handle(&mut self, set: SetSqlReport, cx: &mut Cx<'_>) -> Result<(), ReportError> {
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
        self.handle(RunSqlReport { name }, cx)
    }
}

impl Handle<DeleteSqlReport> for Warehouse {
    fn handle(&mut self, delete: DeleteSqlReport, cx: &mut Cx<'_>) -> Result<(), ReportError> {
        let found = cx.get::<Reports>(&delete.name).ok_or(ReportError::Unknown)?;
        cx.remove::<Reports>(&delete.name);
        unschedule(&found.report, cx);
        Ok(())
    }
}

impl Handle<RunSqlReport> for Warehouse {
    fn handle(&mut self, run: RunSqlReport, cx: &mut Cx<'_>) -> Result<(), ReportError> {
        cx.get::<Reports>(&run.name).ok_or(ReportError::Unknown)?;
        enqueue(&run.name, cx);
        Ok(())
    }
}

impl Handle<NoteRun> for Warehouse {
    fn handle(&mut self, note: NoteRun, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(SqlReport { report, .. }) = cx.get::<Reports>(&note.name) {
            let (ran_at, error) = (Some(cx.now()), note.error.map(shortened));
            cx.put::<Reports>(&note.name, &SqlReport { report, ran_at, error });
        }
        Ok(())
    }
}

impl Answer<ListSqlReports> for Warehouse {
    fn answer(&self, _: ListSqlReports, view: &Cx<'_>) -> Result<SqlReportList, Never> {
        let rows = view.scan_all::<Reports>(REPORTS_MAX);
        Ok(SqlReportList { reports: rows.into_iter().map(|it| it.1).collect() })
    }
}

impl Answer<ReadSqlReport> for Warehouse {
    fn answer(&self, read: ReadSqlReport, view: &Cx<'_>) -> Result<SqlReport, ReportError> {
        view.get::<Reports>(&read.name).ok_or(ReportError::Unknown)
    }
}

impl Handle<ReportZone> for Warehouse {
    fn handle(&mut self, set: ReportZone, cx: &mut Cx<'_>) -> Result<(), WarehouseError> {
        if cx.get::<Zones>(&()).unwrap_or_default() != set {
            cx.put::<Zones>(&(), &set);
            for (name, _) in cx.scan_all::<Reports>(REPORTS_MAX) {
                enqueue(&name, cx);
            }
        }
        Ok(())
    }
}

impl Answer<ReadReportZone> for Warehouse {
    fn answer(&self, _: ReadReportZone, view: &Cx<'_>) -> Result<ReportZone, Never> {
        Ok(view.get::<Zones>(&()).unwrap_or_default())
    }
}
