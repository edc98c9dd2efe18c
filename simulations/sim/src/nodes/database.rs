//! `FoundationDB` as the ledger: a model that all nodes reach, also across a partition, and what goes wrong with it.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use cluster::record::Record;
use cluster::slots::ShardId;
use fdb::Fdb;
use fdb::model::FdbFaults;
use fdb::port::Error;
use raft::machine::{AppliedChange, AppliedRaftEntry};
use raft::proposal::ApplyVerdict;
use tokio::time::sleep;

use super::cluster::{NodeWorld, NodeWorldPhase};
use super::machine::SharedNodeSetup;
use super::moves::SPLITS_MAX;
use crate::chance::Rng;

const PREFIX: &str = "world";

/// A sound database.
pub(super) const CALM: FdbFaults = FdbFaults {
    read: Duration::from_millis(1),
    commit: Duration::from_millis(2),
    failures: 0,
    page_rows: None,
    outage: None,
};

impl SharedNodeSetup {
    /// The database as a node has it. Its cache is too small for most seeds.
    pub(super) fn fdb(&self) -> Option<Fdb> {
        let cache_bytes = Rng::of(self.plan.seed, "database: cache").magnitude(2_000..=2_000_000);
        let database = Arc::new(self.database.clone()?);
        Some(Fdb::new(database, PREFIX, ("1", PREFIX), cache_bytes.try_into().expect("small")))
    }
}

impl NodeWorld {
    /// Registers the cluster, and has the oracles of records see what lands.
    pub(super) async fn open_database(&self) {
        let (Some(model), Some(fdb)) = (&self.parts.database, self.parts.fdb()) else { return };
        fdb.register(true).await.expect("it is empty and sound");
        let (witness, sockets) =
            (Arc::clone(&self.witness), self.sockets.as_ref().map(|it| it.watch()));
        let landed = move |ShardId(group), index, records: Vec<Record>| {
            let step = |verdict, record| AppliedRaftEntry {
                index,
                reign: (0, 0),
                verdict,
                record,
                voters: Vec::new(),
            };
            let mut steps: Vec<_> =
                records.into_iter().map(|it| step(ApplyVerdict::Accepted, Some(it))).collect();
            steps.extend(steps.is_empty().then(|| step(ApplyVerdict::Claimed, None)));
            sockets
                .as_ref()
                .inspect(|it| it(&AppliedChange { group, applied: index, steps: Some(&steps) }));
            witness.with(|witness| {
                let judged = steps.iter().try_for_each(|it| witness.took_effect(group, it));
                judged.unwrap_or_else(|finding| witness.blame(finding));
            });
        };
        model.watch(PREFIX, self.parts.plan.shards + SPLITS_MAX, Box::new(landed));
    }

    /// Changes the weather again and again while things go wrong.
    pub(super) fn trouble_database(self: &Rc<Self>) {
        let Some(model) = self.parts.database.clone() else { return };
        let (world, mut chance) =
            (Rc::clone(self), Rng::of(self.parts.plan.seed, "database: weather"));
        tokio::task::spawn_local(async move {
            while world.phase.get() == NodeWorldPhase::Faults {
                let outage = *chance.pick(&[Error::TIMED_OUT, Error::LOCKED, Error::THROTTLED[0]]);
                model.set(FdbFaults {
                    read: Duration::from_micros(chance.magnitude(200..=20_000)),
                    commit: Duration::from_micros(chance.magnitude(1_000..=50_000)),
                    failures: *chance.pick(&[0, 10, 50, 200]),
                    page_rows: *chance.pick(&[None, Some(1), Some(3), Some(20)]),
                    outage: (chance.below(8) == 0).then_some(outage),
                });
                world.note("weather", &[], &[]);
                sleep(Duration::from_millis(chance.magnitude(200..=15_000))).await;
            }
        });
    }
}
