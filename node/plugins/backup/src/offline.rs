//! Listing and verification of a target without a cluster.

use std::path::Path;

use config::{Config, SettingError};
use entity::{Problem, Time};
use serde::Serialize;

use crate::archive::{Archive, unless_damaged};
use crate::manifest::Manifest;
use crate::problems::{DAMAGED, IDENTITY_WRONG, INCOMPLETE, NOT_FOUND};
use crate::settings::BackupSettings;
use crate::verification::verify;

/// A backup target that is only read.
#[derive(Debug)]
pub struct OfflineTarget {
    settings: BackupSettings,
    target: String,
}

/// The backups of a target.
#[derive(Debug, Serialize)]
pub struct TargetContents {
    /// Oldest first.
    pub chains: Vec<ChainSummary>,
    /// Paths of the objects that verification has found damaged or missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub damaged: Option<Vec<String>>,
}

#[derive(Debug, Serialize)]
pub struct ChainSummary {
    /// The first moment that it covers.
    pub from: Time,
    /// The last restorable moment.
    pub until: Time,
    pub backups: usize,
    /// The name of its cluster. None if no manifest is sound; what follows is unknown then.
    pub cluster: Option<String>,
    /// The size of its snapshots and logs before compression.
    pub row_bytes: u64,
    /// The beginnings of the public keys that it is encrypted to.
    pub recipients: Vec<String>,
    /// Blobs that the cluster could not read for its last backup.
    pub missing_blobs: usize,
    /// The moment up to which verification has found it sound.
    pub sound_until: Option<Time>,
    /// Whether it is encrypted, and no identity for it was given.
    pub is_locked: bool,
}

impl OfflineTarget {
    /// Takes the S3 service from the section `[backup]`.
    pub fn new(config: &Config, target: String) -> Result<Self, SettingError> {
        Ok(Self { settings: BackupSettings::read(config)?, target })
    }

    /// Checks that the target is empty, so that a new cluster can begin its backups there.
    pub async fn check_empty(&self) -> Result<(), Problem> {
        Archive::read(&self.settings.place(&self.target), None)?.check_empty().await
    }

    /// Lists the chains. It reads one manifest of each.
    ///
    /// Fails if the target has no backup.
    pub async fn list(&self) -> Result<TargetContents, Problem> {
        let archive = Archive::read(&self.settings.place(&self.target), None)?;
        Ok(TargetContents { chains: self.chains(&archive).await?, damaged: None })
    }

    async fn chains(&self, archive: &Archive) -> Result<Vec<ChainSummary>, Problem> {
        let chains = Some(summaries(archive).await?).filter(|it| !it.is_empty());
        chains.ok_or_else(|| NOT_FOUND.because(format!("{} has no complete backup.", self.target)))
    }

    /// Reads all objects, and with an identity file decrypts them. `on_read` gets the size of each.
    ///
    /// Fails as [`OfflineTarget::list`] does, or if no identity fits the newest chain.
    pub async fn verify(
        &self,
        identity: Option<&Path>,
        on_read: impl Fn(u64),
    ) -> Result<TargetContents, Problem> {
        let archive = Archive::read(&self.settings.place(&self.target), identity)?;
        let mut chains = self.chains(&archive).await?;
        if let Some(newest) = chains.last().filter(|it| identity.is_some() && it.cluster.is_some())
        {
            let (until, recipients) = (newest.until, newest.recipients.clone());
            if recipients.is_empty() {
                return Err(IDENTITY_WRONG.because(format!(
                    "The backup of {until} is not encrypted. Set `recipients` on all nodes, or leave out --identity."
                )));
            }
            archive.unlock(&Manifest { until, recipients, ..Manifest::default() })?;
        }
        let found = verify(&archive, async |bytes| on_read(bytes)).await?;
        chains.retain(|it| found.sound_until.contains_key(&it.from));
        for chain in &mut chains {
            chain.sound_until = found.sound_until[&chain.from].min(Some(chain.until));
        }
        Ok(TargetContents { chains, damaged: Some(found.damage.into_keys().collect()) })
    }
}

impl TargetContents {
    /// Why the target has failed its verification.
    pub fn failure(&self) -> Option<Problem> {
        let (damaged, missing) = (self.damaged.as_ref()?.len(), self.chains.last()?.missing_blobs);
        if damaged > 0 {
            let sound = self.chains.iter().filter_map(|it| it.sound_until).max();
            let sound = sound.map_or("No backup is whole".to_owned(), |it| {
                format!("The latest moment that is whole is {it}")
            });
            return Some(DAMAGED.because(format!(
                "Damaged or missing objects: {damaged}. {sound}. While the cluster lives, `roost backups create TARGET --verify` makes a sound backup. If only blobs are lost, a restore with --skip-lost-blobs brings back the rest."
            )));
        }
        (missing > 0).then(|| {
            INCOMPLETE.because(format!(
                "The newest backup lacks blobs that the cluster could not read: {missing}. A restore needs --skip-lost-blobs."
            ))
        })
    }
}

/// The chains of an archive, each by its last sound manifest.
pub(crate) async fn summaries(archive: &Archive) -> Result<Vec<ChainSummary>, Problem> {
    let mut chains = Vec::new();
    for (from, mut untils) in archive.chains().await? {
        let (until, backups) = (*untils.last().expect("a chain has a manifest"), untils.len());
        let mut last = None;
        while last.is_none()
            && let Some(until) = untils.pop()
        {
            last = unless_damaged(archive.manifest(from, until).await)?;
        }
        let cluster = last.as_ref().map(|it| it.cluster.clone());
        let last = last.unwrap_or_default();
        chains.push(ChainSummary {
            from,
            until,
            backups,
            cluster,
            row_bytes: last.snapshot_bytes.saturating_add(last.log_bytes),
            is_locked: archive.unlock(&last).is_err(),
            recipients: last.recipients,
            missing_blobs: last.missing.len(),
            sound_until: None,
        });
    }
    Ok(chains)
}
