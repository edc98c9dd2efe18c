//! Tally entity: how often each node has applied each rule since it started.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::limits::api::{ListReports, REPORTS_MAX, Report, ReportList, Tallies};
use crate::limits::rule::LimitName;

/// Reports of nodes. It is forgotten with its shard's leader; then the nodes report again.
#[data]
#[derive(Default)]
pub struct Tally {}

impl Entity for Tally {
    type Kind = Tallies;
    type Tables = (Rows<Applied>,);
}

/// The last report about a rule of each node.
pub enum Applied {}

impl Table for Applied {
    const NAME: &'static str = "applied";
    const TAG: u8 = 1;
    type Key = (LimitName, u32);
    type Row = Report;
}

impl Handle<Report> for Tally {
    fn handle(&mut self, report: Report, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.put::<Applied>(&(report.rule.name.clone(), report.node), &report);
        Ok(())
    }
}

impl Answer<ListReports> for Tally {
    fn answer(&self, _: ListReports, view: &Context<'_, Self>) -> Result<ReportList, Never> {
        let reports = view.scan_all::<Applied>(REPORTS_MAX);
        Ok(ReportList { reports: reports.into_iter().map(|(_, report)| report).collect() })
    }
}
