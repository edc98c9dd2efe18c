//! Costs: the time that the handlers and operations of a node take, by system, caller and entity.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::future::ready;
use std::time::Duration;

use entity::{Data, Release, data};
use tasks::{Moment, Shared};

use crate::host::Parts;
use crate::rpc::Rpc;

/// The [service](crate::rpc) that answers with a [`CostReport`].
const SERVICE: &str = "node.costs";

/// The seconds that a report covers.
const WINDOW_SECONDS: u64 = 5;

/// Most names in each list of a report.
const NAMES_MAX: usize = 10;

/// Milliseconds by name, for systems, callers and entities.
type Sums = [BTreeMap<String, u64>; 3];

/// Systematic sampling: the work that completes a millisecond is charged with all of it. So cheap work needs no name.
#[derive(Debug, Default)]
pub struct Sampler(Duration);

/// The samples of a node.
#[derive(Debug, Default)]
pub struct Costs(Shared<Samples>);

#[derive(Default)]
struct Samples {
    /// By the beginning of each recent second. A thread adds at most a thousand names to one.
    recent: Vec<(Moment, Sums)>,
    totals: BTreeMap<&'static str, u64>,
}

/// The highest recent costs, each as a name and milliseconds per second, the highest first.
#[data]
pub struct CostReport {
    /// By system.
    pub systems: Vec<(String, u64)>,
    /// By caller.
    pub callers: Vec<(String, u64)>,
    /// By entity.
    pub entities: Vec<(String, u64)>,
}

impl Sampler {
    /// Adds the time of some work. Returns the milliseconds to charge it with, if any.
    pub fn add(&mut self, took: Duration) -> Option<u64> {
        self.0 += took;
        let millis = u64::try_from(self.0.as_millis()).ok().filter(|it| *it > 0)?;
        self.0 -= Duration::from_millis(millis);
        Some(millis)
    }
}

impl Costs {
    /// Adds a sample.
    pub fn add(
        &self,
        now: Moment,
        system: &'static str,
        caller: String,
        entity: Option<String>,
        millis: u64,
    ) {
        self.0.with(|Samples { recent, totals }| {
            *totals.entry(system).or_default() += millis;
            if recent.last().is_none_or(|it| (now - it.0).as_secs() > 0) {
                recent.retain(|it| (now - it.0).as_secs() <= WINDOW_SECONDS);
                recent.push((now, Sums::default()));
            }
            let names = [system.to_owned(), caller].into_iter().chain(entity);
            for (sums, name) in recent.last_mut().into_iter().flat_map(|it| &mut it.1).zip(names) {
                *sums.entry(name).or_default() += millis;
            }
        });
    }

    /// The milliseconds of each system since the node began.
    pub fn totals(&self) -> BTreeMap<&'static str, u64> {
        self.0.with(|it| it.totals.clone())
    }

    fn report(&self, now: Moment) -> CostReport {
        let recent = self.0.with(|it| it.recent.clone()).into_iter();
        let whole = recent.filter(|it| (1..=WINDOW_SECONDS).contains(&(now - it.0).as_secs()));
        CostReport::of(whole.map(|it| it.1.map(Vec::from_iter)), WINDOW_SECONDS)
    }
}

impl CostReport {
    /// The sum over all nodes that answer.
    pub async fn gather(rpc: &Rpc) -> Self {
        let reports = rpc.gather::<Self>(SERVICE).await.into_values().flatten();
        Self::of(reports.map(|it| [it.systems, it.callers, it.entities]), 1)
    }

    fn of(parts: impl Iterator<Item = [Vec<(String, u64)>; 3]>, seconds: u64) -> Self {
        let mut sums = Sums::default();
        for (index, list) in parts.flat_map(|it| it.into_iter().enumerate()) {
            for (name, millis) in list {
                *sums[index].entry(name).or_default() += millis;
            }
        }
        let [systems, callers, entities] = sums.map(|sums| {
            let rates = sums.into_iter().map(|(name, millis)| (name, millis / seconds));
            let mut rates: Vec<_> = rates.filter(|it| it.1 > 0).collect();
            rates.sort_by_key(|it| Reverse(it.1));
            rates.truncate(NAMES_MAX);
            rates
        });
        Self { systems, callers, entities }
    }
}

/// Answers with the report of this node.
pub(crate) async fn serve(parts: &Parts) {
    let report = || parts.costs.report(parts.router.peers().context().now());
    parts.rpc.serve(SERVICE, |_| ready(report().encoded(Release::NEWEST).to_vec())).await;
}

#[cfg(test)]
mod tests {
    use tasks::{Drift, NodeContext};

    use super::*;

    #[tokio::test]
    async fn a_rare_costly_caller_ranks_above_a_frequent_cheap_one_and_is_forgotten() {
        let (costs, mut sampler) = (Costs::default(), Sampler::default());
        let began = NodeContext::new(1, Drift::default()).now();
        let at = |millis| began + Duration::from_millis(millis);
        for now in 0..8_000 {
            let rare = (now % 500 == 0).then_some(("rare", 100_000));
            for (name, micros) in rare.into_iter().chain([("frequent", 20)]) {
                if let Some(millis) = sampler.add(Duration::from_micros(micros)) {
                    costs.add(at(now), "chat", name.into(), None, millis);
                }
            }
        }
        let report = costs.report(at(7_999));
        assert_eq!(report.callers, [("rare".into(), 200), ("frequent".into(), 20)]);
        assert_eq!((report.systems, report.entities), (vec![("chat".into(), 220)], vec![]));
        assert_eq!((costs.report(at(14_000)).callers, costs.totals()["chat"]), (vec![], 1_760));
    }
}
