//! The executor's port [`Workers`], on the clock and the threads of a node.

use std::sync::Arc;
use std::time::Duration;

use cluster::executor::{DetachedRun, FinishedRun, Workers};
use cluster::limits::STEP_TIME;
use cluster::slots::ShardId;
use entity::registry::Registry;
use entity::transaction::RowSource;
use entity::{Address, Caller};
use raft::group::Group;
use tasks::{Moment, Offload, Stopwatch};
use tokio::sync::mpsc;

use crate::costs::{Class, CostLabels, Costs, Sampler};

/// Delay that simulations inject.
const LATE: Duration = Duration::from_millis(15);

/// The workers of one activation.
pub(crate) struct ShardWorkers {
    pub(crate) shard: ShardId,
    pub(crate) group: Group,
    /// The committed rows, unless they are those of the group.
    pub(crate) rows: Option<Arc<dyn RowSource + Send + Sync>>,
    pub(crate) threads: Offload,
    /// Bounded by the executor's queue.
    pub(crate) finished: mpsc::UnboundedSender<(FinishedRun, Duration)>,
    pub(crate) began: Moment,
    pub(crate) registry: Arc<Registry>,
    pub(crate) costs: Arc<Costs>,
    pub(crate) sampler: Sampler,
    pub(crate) step: Stopwatch,
}

impl Workers for ShardWorkers {
    fn elapsed(&self) -> Duration {
        self.group.context().now() - self.began
    }

    fn start(&self, run: DetachedRun) {
        let (shard, group, rows) = (self.shard, self.group.clone(), self.rows.clone());
        let finished = self.finished.clone();
        let (costs, registry) = (Arc::clone(&self.costs), Arc::clone(&self.registry));
        let work = move || {
            if finished.is_closed() {
                return;
            }
            let (began, stopwatch) = (group.context().now(), Stopwatch::start());
            let labels = labels_of(&registry, run.address(), run.caller());
            let ticket = labels.map(|it| costs.begin_run(began, it));
            let result = match rows {
                Some(rows) => run.run(&*rows),
                None => run.run(&group.rows(shard)),
            };
            let now = group.context().now();
            let took = stopwatch.own_time(now - began);
            if let Some(ticket) = ticket {
                costs.end_run(now, ticket, took);
            }
            // The activation may have ended meanwhile.
            finished.send((result, took)).ok();
        };
        if probe::buggify!(HandlerSlow) {
            let context = self.group.context().clone();
            self.group.context().spawn(async move {
                context.sleep(LATE).await;
                work();
            });
        } else {
            self.threads.start(work);
        }
    }

    fn begin_step(&mut self) {
        self.step = Stopwatch::start();
    }

    fn own_time(&self, took: Duration) -> Duration {
        self.step.own_time(took)
    }

    fn note_wait(&self, waited: Duration) {
        if waited >= STEP_TIME {
            self.costs.note_wait(self.group.context().now(), Class::Interactive, waited);
        }
    }

    fn charge(&mut self, to: &Address, caller: &Caller, took: Duration) {
        let Some(millis) = self.sampler.add(took) else { return };
        if let Some(labels) = labels_of(&self.registry, to, caller) {
            self.costs.charge(self.group.context().now(), labels, millis);
        }
    }
}

fn labels_of(registry: &Registry, to: &Address, caller: &Caller) -> Option<CostLabels> {
    let family = registry.kind(to.kind)?;
    let system = family.name.split_once('.').map_or(family.name, |it| it.0);
    let entity = format!("{} {}", family.name, (family.show_key)(&to.key));
    let caller = match caller {
        Caller::Account(id) => format!("account {id}"),
        Caller::Operator => "operator".to_owned(),
        Caller::Anyone => "anonymous".to_owned(),
        Caller::Entity(_) | Caller::Itself => "messages and wake-ups".to_owned(),
    };
    Some(CostLabels { system, caller, entity })
}
