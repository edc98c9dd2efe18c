//! `roost backups create` and `status`: makes a backup, or shows the newest one.

use std::path;

use axum::http::Method;
use clap::Subcommand;
use serde::Deserialize;
use serde_json::json;

use super::asking::{ClientOptions, OperateError};
use super::progress::{Waiting, print, read};
use super::table::{bytes, escaped};

const PATH: &str = "backups";

/// The verbs of `roost backups` that ask a cluster for its backups.
#[derive(Clone, Debug, Subcommand)]
pub enum Backups {
    /// Makes a backup while the cluster serves.
    #[command(after_help = "Examples:\n  roost backups create /mnt/backup/roost\n  \
        roost backups create s3://backups/roost --verify --keep-days 30")]
    Create {
        /// A folder on the machine of the node that is asked, or `s3://bucket/prefix`. Only what is not there yet is written.
        target: String,
        /// Reads all of the target first, and writes again what is damaged.
        #[arg(long)]
        verify: bool,
        /// Removes the backups in the target that are older than this.
        #[arg(long, value_name = "DAYS")]
        keep_days: Option<u32>,
        /// The cluster, and whether to wait.
        #[command(flatten)]
        waiting: Waiting,
    },
    /// Shows the newest backup, and the one that is running.
    #[command(after_help = "Examples:\n  roost backups status")]
    Status(ClientOptions),
}

#[derive(Deserialize)]
pub(super) struct BackupStatusBody {
    running: bool,
    written_bytes: u64,
    last: Option<BackupReportBody>,
    failure: Option<BackupFailureBody>,
    newest: Option<String>,
    schedule: Option<BackupScheduleBody>,
    verified: Option<String>,
    #[serde(default)]
    warnings: Vec<BackupFailureBody>,
}

#[derive(Deserialize)]
struct BackupScheduleBody {
    node: String,
    target: String,
    last: Option<BackupReportBody>,
    failure: Option<BackupFailureBody>,
}

#[derive(Deserialize)]
struct BackupReportBody {
    until: String,
    oldest: String,
    written_bytes: u64,
    damaged: u64,
    lost_blobs: u64,
}

#[derive(Deserialize)]
struct BackupFailureBody {
    code: String,
    detail: String,
}

impl Backups {
    /// Does what the command says.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn run(self) -> Result<(), OperateError> {
        let (order, waiting) = match self {
            Self::Create { target, verify, keep_days, waiting } => (
                json!({ "target": absolute(target), "verify": verify, "keep_days": keep_days }),
                waiting,
            ),
            Self::Status(asking) => {
                let answer = asking.send(Method::GET, PATH, None).await?;
                print(&asking, &answer, &read::<BackupStatusBody>(&answer)?.overview());
                return Ok(());
            }
        };
        let begun = waiting.asking.send(Method::POST, PATH, Some(order)).await?;
        let (answer, _) = waiting.follow(PATH, begun, BackupStatusBody::progress).await?;
        let BackupStatusBody { last, warnings, .. } = read(&answer)?;
        let mut lines =
            vec![last.map_or("The backup goes on; see `roost backups status`.".to_owned(), |it| {
                it.text()
            })];
        // The node may not have heard yet that the cluster has noted this backup.
        lines.extend(warnings.iter().filter(|it| !it.is_about_age()).map(BackupFailureBody::text));
        print(&waiting.asking, &answer, &lines.join("\n"));
        Ok(())
    }
}

/// A target as it is meant in any working directory. What begins like a URL stays as it is.
pub fn absolute(target: String) -> String {
    let folder = Some(&target)
        .filter(|it| !it.split('/').next().is_some_and(|first| first.contains(':')))
        .and_then(|it| path::absolute(it).ok());
    folder.map_or(target, |it| it.display().to_string())
}

impl BackupStatusBody {
    fn progress(&self) -> Result<Option<String>, OperateError> {
        match (self.running, &self.failure, &self.last) {
            (true, ..) => Ok(Some(format!("Backing up: {} written.", bytes(self.written_bytes)))),
            (false, Some(failure), _) => Err(OperateError::Refused(failure.text())),
            (false, None, Some(_)) => Ok(None),
            (false, None, None) => Err(OperateError::Refused(
                "backup_interrupted: the node has restarted. Repeat the command; what is written is not written again.".to_owned(),
            )),
        }
    }

    /// The newest backup and the warnings, a line for each.
    pub(super) fn summary(&self) -> Vec<String> {
        let newest = self.newest.as_ref().map(|it| format!("The newest backup is of {it}."));
        let newest = Some(newest.unwrap_or("This cluster has no backup.".to_owned()));
        let newest = newest.filter(|_| !self.warnings.iter().any(BackupFailureBody::is_about_age));
        newest.into_iter().chain(self.warnings.iter().map(BackupFailureBody::text)).collect()
    }

    fn overview(&self) -> String {
        let mut lines = self.summary();
        if self.running {
            lines.extend(self.progress().into_iter().flatten());
        }
        lines.extend(
            self.failure
                .iter()
                .filter(|it| !self.warnings.iter().any(|told| told.detail.ends_with(&it.detail)))
                .map(|it| format!("The last one started on this node has failed: {}", it.text())),
        );
        if let Some(BackupScheduleBody { node, target, last, failure }) = &self.schedule {
            lines.push(format!("{node} backs up to {target} by schedule."));
            lines.extend(last.iter().map(BackupReportBody::text));
            lines.extend(
                self.verified.iter().map(|it| format!("The target was last verified at {it}.")),
            );
            let failure =
                failure.iter().filter(|it| self.warnings.iter().all(|told| told.code != it.code));
            lines.extend(failure.map(|it| format!("The last one has failed: {}", it.text())));
        }
        lines.join("\n")
    }
}

impl BackupReportBody {
    fn text(&self) -> String {
        let Self { until, oldest, written_bytes, damaged, lost_blobs } = self;
        let written = bytes(*written_bytes);
        let mut lines = vec![format!(
            "Backed up as of {until}: {written} written. The target reaches back to {oldest}."
        )];
        if *damaged > 0 {
            lines.push(format!("Damaged objects in the target: {damaged}. This backup needs none of them, earlier ones may."));
        }
        if *lost_blobs > 0 {
            lines.push(format!(
                "Blobs that the cluster has lost: {lost_blobs}. A restore needs --skip-lost-blobs."
            ));
        }
        lines.join("\n")
    }
}

impl BackupFailureBody {
    fn text(&self) -> String {
        escaped(&format!("{}: {}", self.code, self.detail))
    }

    fn is_about_age(&self) -> bool {
        ["backup_missing", "backup_overdue"].contains(&self.code.as_str())
    }
}
