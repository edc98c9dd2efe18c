//! Rule book entity with the rules that operators set at run time, and the counts of how often each rule was applied.

use std::collections::BTreeMap;

use entity::builtin::prelude::*;

use crate::limits::rule::{LimitName, SetLimit};
use crate::limits::types::{
    BookId, Counts, DeleteLimitError, REPORTS_MAX, RULES_MAX, Report, ReportList, RuleList,
    SetLimitError, Source,
};

/// The rules of operators; all of them are in a table.
#[data]
#[derive(Default)]
pub struct RuleBook {}

tables! {
    /// Rules by name.
    1: pub Kept "rules": LimitName => SetLimit;
    /// The last report about a rule of each node.
    1: pub Applied "applied": (LimitName, u32) => Report;
}

#[actor("limits.rules", key = BookId, tables(Kept))]
impl RuleBook {
    #[command(1, frees_space)]
    fn set_limit(&mut self, rule: SetLimit, cx: &mut Context) -> Result<(), SetLimitError> {
        rule.check()?;
        let is_new = cx.get::<Kept>(&rule.name).is_none();
        if is_new && cx.scan_all::<Kept>(RULES_MAX).len() == RULES_MAX {
            return Err(SetLimitError::TooMany);
        }

        cx.put::<Kept>(&rule.name, &rule);
        Ok(())
    }

    /// Removes a rule. One of the settings with the same name holds again.
    #[command(2, frees_space, json)]
    fn delete_limit(
        &mut self,
        cx: &mut Context,
        /// Which one.
        name: LimitName,
    ) -> Result<(), DeleteLimitError> {
        if cx.get::<Kept>(&name).is_none() {
            return Err(DeleteLimitError::Unknown);
        }

        cx.remove::<Kept>(&name);
        Ok(())
    }

    /// Asks for the rules of operators.
    #[query(1)]
    fn list_rules(&self, cx: &Context) -> RuleList {
        let rules = cx.scan_all::<Kept>(RULES_MAX);
        RuleList { rules: rules.into_iter().map(|(_, rule)| rule).collect() }
    }
}

// Tally entity: how often each node has applied each rule since it started.

/// Reports of nodes. It is forgotten with its shard's leader; then the nodes report again.
#[data(json)]
#[derive(Default)]
pub struct Tally {}

#[actor("limits.tally", key = BookId, ephemeral, tables(Applied))]
impl Tally {
    #[command(1, frees_space)]
    fn report(&mut self, report: Report, cx: &mut Context) {
        cx.put::<Applied>(&(report.rule.name.clone(), report.node), &report);
    }

    /// Asks how often rules were applied.
    #[query(1)]
    fn list_reports(&self, cx: &Context) -> ReportList {
        let reports = cx.scan_all::<Applied>(REPORTS_MAX);
        ReportList { reports: reports.into_iter().map(|(_, report)| report).collect() }
    }
}

// Operation that lists the rules of a cluster, and how often each was applied.

/// The rules of a cluster.
#[json]
pub struct LimitList {
    /// By name, at most 64 of operators and 64 of settings.
    pub items: Vec<Limit>,
}

/// A rule, and how often it was applied.
#[data(json)]
pub struct Limit {
    /// The rule.
    pub rule: SetLimit,
    /// Where it comes from.
    pub source: Source,
    /// Requests since the nodes started, of all nodes together. They report every few seconds.
    pub counts: Counts,
}

/// Lists the rules of rate limits: those of operators, and those of the settings that none of them replaces.
#[operation]
async fn list_limits(cx: &RequestContext) -> Result<LimitList, Problem> {
    let book = cx.ask(&BookId::ONLY, &ListRules {}).await?;
    let tally = cx.ask(&BookId::ONLY, &ListReports {}).await?;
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
