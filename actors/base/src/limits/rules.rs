//! Rule book entity with the rules that operators set at run time, and the counts of how often each rule was applied.

use std::collections::BTreeMap;

use entity::registry::Rows;
use entity::{
    Answer, Context, Entity, Handle, Never, Operating, Operation, ProblemClass, Stop, Table, data,
};

use crate::limits::api::{
    BookId, Counts, DeleteLimit, DeleteLimitError, ListReports, ListRules, REPORTS_MAX, RULES_MAX,
    Report, ReportList, RuleBooks, RuleList, SetLimit, SetLimitError, Source, Tallies,
};
use crate::limits::rule::LimitName;

/// The rules of operators; all of them are in a table.
#[data]
#[derive(Default)]
pub struct RuleBook {}

impl Entity for RuleBook {
    type Kind = RuleBooks;
    type Tables = (Rows<Kept>,);
}

/// Rules by name.
pub enum Kept {}

impl Table for Kept {
    const NAME: &'static str = "rules";
    const TAG: u8 = 1;
    type Key = LimitName;
    type Row = SetLimit;
}

impl Handle<SetLimit> for RuleBook {
    fn handle(&mut self, rule: SetLimit, cx: &mut Context<'_, Self>) -> Result<(), SetLimitError> {
        rule.check()?;
        let is_new = cx.get::<Kept>(&rule.name).is_none();
        if is_new && cx.scan_all::<Kept>(RULES_MAX).len() == RULES_MAX {
            return Err(SetLimitError::TooMany);
        }

        cx.put::<Kept>(&rule.name, &rule);
        Ok(())
    }
}

impl Handle<DeleteLimit> for RuleBook {
    fn handle(
        &mut self,
        DeleteLimit { name }: DeleteLimit,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), DeleteLimitError> {
        if cx.get::<Kept>(&name).is_none() {
            return Err(DeleteLimitError::Unknown);
        }

        cx.remove::<Kept>(&name);
        Ok(())
    }
}

impl Answer<ListRules> for RuleBook {
    fn answer(&self, _: ListRules, view: &Context<'_, Self>) -> Result<RuleList, Never> {
        let rules = view.scan_all::<Kept>(RULES_MAX);
        Ok(RuleList { rules: rules.into_iter().map(|(_, rule)| rule).collect() })
    }
}

// Tally entity: how often each node has applied each rule since it started.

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

// Operation that lists the rules of a cluster, and how often each was applied.

/// Lists the rules of rate limits: those of operators, and those of the settings that none of them replaces.
#[data]
pub struct ListLimits {}

/// The rules of a cluster.
#[data]
pub struct LimitList {
    /// By name, at most 64 of operators and 64 of settings.
    pub items: Vec<Limit>,
}

/// A rule, and how often it was applied.
#[data]
pub struct Limit {
    /// The rule.
    pub rule: SetLimit,
    /// Where it comes from.
    pub source: Source,
    /// Requests since the nodes started, of all nodes together. They report every few seconds.
    pub counts: Counts,
}

impl Operation for ListLimits {
    type Reply = LimitList;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LimitList, Stop> {
        let Ok(book) = cx.ask(&BookId::ONLY, &ListRules {})?;
        let Ok(tally) = cx.ask(&BookId::ONLY, &ListReports {})?;
        let of_operators = book.rules.into_iter().map(|rule| {
            let (source, counts) = (Source::Operator, Counts::default());
            (rule.name.clone(), Limit { rule, source, counts })
        });
        let mut limits: BTreeMap<_, Limit> = of_operators.collect();
        for report in tally.reports {
            match limits.get_mut(&report.rule.name) {
                Some(limit) => limit.counts = limit.counts.and(report.counts),
                // The node has not noticed yet that an operator has deleted it.
                None if report.source == Source::Operator => {}
                None => {
                    let (name, source) = (report.rule.name.clone(), report.source);
                    let limit = Limit { rule: report.rule, source, counts: report.counts };
                    limits.insert(name, limit);
                }
            }
        }
        Ok(LimitList { items: limits.into_values().collect() })
    }
}
