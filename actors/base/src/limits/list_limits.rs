//! Operation that lists the rules of a cluster, and how often each was applied.

use std::collections::BTreeMap;

use entity::{Operating, Operation, ProblemClass, Stop, data};

use crate::limits::api::{BookId, Counts, ListReports, ListRules, SetLimit, Source};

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
