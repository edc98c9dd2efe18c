//! Invariants of migrations: a shard runs in one group at a time, and begins there with the rows that it had at its seal.

use std::collections::BTreeMap;

use bytes::Bytes;
use cluster::meta::ClusterMetadata;
use cluster::record::Record;
use cluster::sharing::{GroupId, Residence, ResidenceStage};
use cluster::slots::ShardId;
use cluster::storage;

use crate::finding::{Finding, Oracle};

type MigratedRows = BTreeMap<Bytes, Bytes>;

/// What the committed records of each group have made of each shard.
#[derive(Default)]
pub(super) struct MigrationChecker {
    stays: BTreeMap<(GroupId, ShardId), (Option<ResidenceStage>, MigratedRows)>,
    /// The shards that run nowhere, with their last epoch and rows.
    sealed: BTreeMap<ShardId, (u32, MigratedRows)>,
}

impl MigrationChecker {
    /// Takes in the next record of a shard in a group. Returns whether it is one of an executor.
    pub(super) fn record(
        &mut self,
        group: GroupId,
        shard: ShardId,
        record: &Record,
    ) -> Result<bool, Finding> {
        let (stage, rows) = self.stays.entry((group, shard)).or_default();
        for write in record.writes.iter().filter(|it| !storage::is_residence(&it.key)) {
            match &write.value {
                Some(row) => rows.insert(write.key.clone(), row.clone()),
                None => rows.remove(&write.key),
            };
        }
        let check = |holds, what| {
            Oracle::Moves.checks(holds, || format!("shard {} in group {group} {what}", shard.0))
        };
        let was_serving = matches!(stage, None | Some(ResidenceStage::Serving));
        let Some(Residence { epoch, stage: next, .. }) = Residence::in_record(record) else {
            check(*stage != Some(ResidenceStage::Sealed), "has a record behind its seal")?;
            return Ok(was_serving);
        };
        match next {
            ResidenceStage::Sealed => {
                let before = self.sealed.insert(shard, (epoch, rows.clone()));
                check(was_serving && before.is_none(), "is sealed, and did not run there")?;
            }
            ResidenceStage::Serving => {
                let is_same =
                    self.sealed.remove(&shard).is_some_and(|it| it.0 + 1 == epoch && it.1 == *rows);
                check(is_same, "begins with other rows than those of its seal")?;
            }
            ResidenceStage::Filling(_) | ResidenceStage::Cleared => {
                let is_needed = self.sealed.contains_key(&shard)
                    && *stage == Some(ResidenceStage::Sealed)
                    && self.sealed[&shard].0 == epoch;
                check(
                    *stage != Some(ResidenceStage::Serving) && !is_needed,
                    "loses its only rows",
                )?;
            }
        }
        *stage = Some(next);
        Ok(false)
    }

    /// What is left to migrate or to remove, if anything is.
    pub(super) fn unsettled(&self, roster: &ClusterMetadata) -> Option<String> {
        if let Some((shard, home)) = roster.homes.iter().find(|it| it.1.migration.is_some()) {
            return Some(format!("shard {} migrates: {home:?}", shard.0));
        }
        let is_over = |(group, shard)| {
            !roster.is_dissolved(group) && roster.home(shard).groups().all(|it| it != group)
        };
        let ((group, shard), _) =
            self.stays.iter().find(|(stay, (_, rows))| !rows.is_empty() && is_over(**stay))?;
        Some(format!("group {group} still has rows of shard {}", shard.0))
    }
}
