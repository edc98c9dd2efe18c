//! Cluster-wide state of backups and restores.

use std::time::Duration;

use entity::{Context, Id, Time, data, handlers, tables};

use super::api::{BackupError, MetaError};
use super::state::{MetaEntity, is_node};
use crate::transport::NodeId;

/// Duration of the lease for making a backup, unless it is renewed.
pub const BACKUP_LEASE: Duration = Duration::from_secs(30);

tables! {
    /// The state of backups, in the row 0.
    8: pub Backups "backups": u32 => BackupState;
    /// The restore that has founded the cluster, in the row 0.
    9: pub Restores "restores": u32 => SetRestore;
}

#[data]
#[derive(Copy)]
pub struct BackupState {
    /// Unique id of this cluster. A cluster restored from its backups has another one.
    pub cluster: Id,
    /// The node that holds the backup lease, and its expiry.
    pub lease: Option<(NodeId, Time)>,
    /// The time of the newest complete backup.
    pub newest: Option<Time>,
}

/// Takes or renews the backup lease. Only one node holds it, because removing old backups must not overlap with writing
/// new ones. Replies with [`BackupState::cluster`].
#[data]
pub struct LeaseBackup {
    pub node: NodeId,
}

/// Releases the backup lease.
#[data]
pub struct EndBackup {
    pub node: NodeId,
    /// The time of the backup, if it is complete.
    pub reached: Option<Time>,
}

/// Begins a restore, before the cluster is founded, or takes it to a later stage. Anything else has no effect.
/// Replies with the stage that it is in.
#[data]
#[derive(Copy)]
pub struct SetRestore {
    /// The incarnation of the new cluster.
    pub incarnation: u64,
    pub stage: RestoreStage,
}

#[data]
#[derive(Copy, Default, Ord, PartialOrd)]
pub enum RestoreStage {
    /// Rows are imported. No shard has an executor.
    Rows,
    /// Blobs are imported. No client is served, and no job runs.
    Blobs,
    /// The cluster serves.
    #[default]
    Done,
}

#[handlers(backups)]
impl MetaEntity {
    #[command(14, frees_space)]
    fn lease_backup(&mut self, lease: LeaseBackup, cx: &mut Context) -> Result<Id, BackupError> {
        if !is_node(cx) {
            return Err(BackupError::Forbidden);
        }
        let state = cx.get::<Backups>(&0);
        let held = state.and_then(|it| it.lease);
        if held.is_some_and(|(node, until)| node != lease.node && until > cx.now()) {
            return Err(BackupError::Running);
        }

        let state = state.unwrap_or(BackupState { cluster: cx.id(), lease: None, newest: None });
        let lease = Some((lease.node, cx.now() + BACKUP_LEASE));
        cx.put::<Backups>(&0, &BackupState { lease, ..state });
        Ok(state.cluster)
    }

    #[command(15, frees_space)]
    fn end_backup(&mut self, end: EndBackup, cx: &mut Context) -> Result<(), MetaError> {
        if !is_node(cx) {
            return Err(MetaError::Forbidden);
        }
        if let Some(state) = cx.get::<Backups>(&0) {
            let lease = state.lease.filter(|(node, _)| *node != end.node);
            let newest = state.newest.max(end.reached);
            cx.put::<Backups>(&0, &BackupState { lease, newest, ..state });
        }
        Ok(())
    }

    #[command(16)]
    fn set_restore(
        &mut self,
        set: SetRestore,
        cx: &mut Context,
    ) -> Result<RestoreStage, MetaError> {
        if !is_node(cx) {
            return Err(MetaError::Forbidden);
        }
        let before = cx.get::<Restores>(&0);
        if before.map_or(self.cluster.incarnation == 0, |it| it.stage < set.stage) {
            cx.put::<Restores>(&0, &set);
        }
        Ok(cx.get::<Restores>(&0).map_or_default(|it| it.stage))
    }
}
