//! `roost backups` and `roost resume`: creates, shows and restores backups.

use std::fs;
use std::path::{self, PathBuf};

use axum::http::Method;
use clap::{Args, Subcommand};
use entity::Time;
use serde::Deserialize;
use serde_json::json;

use super::options::{ClientOptions, OperateError, WaitArgs, print, read};
use super::table::{bytes, escaped};

const PATH: &str = "backups";

/// The verbs of `roost backups` that ask a cluster for its backups.
#[derive(Clone, Debug, Subcommand)]
pub enum BackupVerb {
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
        waiting: WaitArgs,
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

impl BackupVerb {
    pub async fn run(self) -> Result<(), OperateError> {
        let (order, waiting) = match self {
            Self::Create { target, verify, keep_days, waiting } => (
                json!({ "target": absolute(target), "verify": verify, "keep_days": keep_days }),
                waiting,
            ),
            Self::Status(client) => {
                let answer = client.send(Method::GET, PATH, None).await?;
                print(&client, &answer, &read::<BackupStatusBody>(&answer)?.overview());
                return Ok(());
            }
        };
        let begun = waiting.client.send(Method::POST, PATH, Some(order)).await?;
        let (answer, _) = waiting.follow(PATH, begun, BackupStatusBody::progress).await?;
        let BackupStatusBody { last, warnings, .. } = read(&answer)?;
        let mut lines =
            vec![last.map_or("The backup goes on; see `roost backups status`.".to_owned(), |it| {
                it.text()
            })];
        // The node may not know yet that the cluster has recorded this backup.
        lines.extend(warnings.iter().filter(|it| !it.is_about_age()).map(BackupFailureBody::text));
        print(&waiting.client, &answer, &lines.join("\n"));
        Ok(())
    }
}

/// Makes a target path absolute. A URL is left unchanged.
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

const RESTORE_PATH: &str = "restores";

/// The verb `roost backups restore`.
#[derive(Clone, Debug, Subcommand)]
pub enum RestoreVerb {
    /// Restores one store or bucket from a backup into the running cluster. It appears under its new name when it is whole.
    #[command(after_help = EXAMPLES)]
    Restore(RestoreArgs),
}

/// What to restore.
#[derive(Args, Clone, Debug)]
pub struct RestoreArgs {
    /// A folder on the machine of the node that is asked, or `s3://bucket/prefix`.
    target: String,
    /// The key-value store, as the backup names it.
    #[arg(long, value_name = "NAME", required_unless_present = "bucket")]
    #[arg(conflicts_with_all = ["bucket", "account"])]
    store: Option<String>,
    /// The bucket, as the backup names it.
    #[arg(long, value_name = "NAME", requires = "account")]
    bucket: Option<String>,
    /// The owner of the bucket.
    #[arg(long, value_name = "HANDLE")]
    account: Option<String>,
    /// The name that it gets, which has to be free.
    #[arg(long = "as", value_name = "NAME")]
    name: String,
    /// Restores the latest moment up to this one, such as 2027-01-31T12:00:00Z [default: the newest]
    #[arg(long, value_name = "TIME")]
    until: Option<Time>,
    /// File with the age identity of an encrypted backup. It is sent to the node, which does not store it.
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
    /// Leaves out the objects whose content is damaged or missing in the backup.
    #[arg(long, conflicts_with = "store")]
    skip_lost_blobs: bool,
    #[command(flatten)]
    waiting: WaitArgs,
}

const EXAMPLES: &str = "\
Examples:
  roost backups restore /mnt/backup/roost --store jobs --as jobs-before --until 2027-01-31T12:00:00Z
  roost backups restore s3://backups/roost --account ann --bucket photos --as old \\
    --identity backup.key

A whole cluster is restored by `roost node --restore`.";

/// Ends the pause of a cluster that was restored with --paused: it does all that has waited.
#[derive(Args, Clone, Debug)]
#[command(after_help = "Examples:\n  roost resume")]
pub struct ResumeArgs {
    #[command(flatten)]
    client: ClientOptions,
}

#[derive(Deserialize)]
struct RestoreStatusBody {
    name: Option<String>,
    progress: Option<String>,
    restored: Option<String>,
    left_out: Vec<String>,
    failure: Option<BackupFailureBody>,
}

impl RestoreVerb {
    pub async fn run(self) -> Result<(), OperateError> {
        let Self::Restore(restore) = self;
        restore.run().await
    }
}

impl RestoreArgs {
    async fn run(self) -> Result<(), OperateError> {
        let Self {
            target,
            store,
            bucket,
            account,
            name,
            until,
            identity,
            skip_lost_blobs,
            waiting,
        } = self;
        let identity = identity.map(|file| {
            fs::read_to_string(&file).map_err(|error| {
                let why = format!("backup_identity_invalid: {}: {error}", file.display());
                OperateError::Refused(why)
            })
        });
        let order = json!({
            "target": absolute(target), "store": store, "bucket": bucket, "account": account,
            "name": name, "until": until, "identity": identity.transpose()?, "skip_lost_blobs": skip_lost_blobs,
        });
        let begun = waiting.client.send(Method::POST, RESTORE_PATH, Some(order)).await?;
        let (answer, _) = waiting
            .follow(RESTORE_PATH, begun, |it: &RestoreStatusBody| it.progress(&name))
            .await?;
        let RestoreStatusBody { restored, left_out, .. } = read(&answer)?;
        let mut lines = vec![match restored {
            Some(at) => format!("Restored {name} as of {at}."),
            None => format!("The restore goes on; {name} appears when it is whole."),
        }];
        lines.extend(left_out.iter().map(|it| format!("Not restored: {it}.")));
        print(&waiting.client, &answer, &lines.join("\n"));
        Ok(())
    }
}

impl RestoreStatusBody {
    fn progress(&self, name: &str) -> Result<Option<String>, OperateError> {
        match (self.name.as_deref() == Some(name), &self.progress, &self.failure) {
            (true, Some(progress), _) => Ok(Some(progress.clone())),
            (true, None, Some(BackupFailureBody { code, detail })) => {
                Err(OperateError::Refused(format!("{code}: {detail}")))
            }
            (true, None, None) if self.restored.is_some() => Ok(None),
            _ => Err(OperateError::Refused(
                "restore_interrupted: the node has restarted, or another one has answered. Repeat the command at one node.".to_owned(),
            )),
        }
    }
}

impl ResumeArgs {
    pub async fn run(self) -> Result<(), OperateError> {
        let resume = Some(json!({ "is_paused": false }));
        let answer = self.client.send(Method::PUT, "pause", resume).await?;
        print(&self.client, &answer, "The cluster runs its schedules, jobs and functions.");
        Ok(())
    }
}
