//! Warehouse entity: reports. Each one that runs by itself has a schedule of the system.

use base::jobs::api::{JobId, NewJob, QueueOwnerId};
use base::schedules::api::{CalendarTime, DeleteSchedule, ScheduleName, SetSchedule};
use entity::{Answer, Handle, Never, Table, Time};

use crate::warehouse::api::{
    DAYS_MAX, DeleteSqlReport, HOURLY, ListSqlReports, NAME_CHARS_MAX, NoteRun, REPORTS_MAX,
    REPORTS_QUEUE, ReadReportZone, ReadSqlReport, ReportError, ReportZone, RunSqlReport,
    SQL_BYTES_MAX, SetSqlReport, SqlReport, SqlReportList, WarehouseError, reports_queue,
};
use crate::warehouse::state::{Cx, Warehouse, shortened};

/// Name, days and SQL of the built-in reports. `DuckDB` and Spark read this SQL alike.
pub(super) const BUILT_IN: [(&str, u32, &str); 8] = [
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
pub(super) fn upgrade(cx: &mut Cx<'_>) -> bool {
    let is_due = cx.get::<Upgraded>(&()).is_none();
    if is_due {
        cx.put::<Upgraded>(&(), &());
        add_built_in(&PRODUCT_REPORTS, cx);
    }
    is_due
}

/// Adds built-in reports, unless their names or their room are taken.
pub(super) fn add_built_in(reports: &[(&str, u32, &str)], cx: &mut Cx<'_>) {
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
