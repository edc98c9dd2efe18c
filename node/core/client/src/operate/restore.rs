//! `roost backups restore`, which brings back one store or bucket, and `roost resume`, which ends the pause of a drill.

use std::fs;
use std::path::PathBuf;

use axum::http::Method;
use clap::{Args, Subcommand};
use entity::Time;
use serde::Deserialize;
use serde_json::json;

use super::asking::{ClientOptions, OperateError};
use super::backup::absolute;
use super::progress::{Waiting, print, read};

const RESTORE_PATH: &str = "restores";

/// The verb `roost backups restore`.
#[derive(Clone, Debug, Subcommand)]
pub enum RestoreVerb {
    /// Restores one store or bucket from a backup into the running cluster. It appears under its new name when it is whole.
    #[command(after_help = EXAMPLES)]
    Restore(Restore),
}

/// What to restore.
#[derive(Args, Clone, Debug)]
pub struct Restore {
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
    waiting: Waiting,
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
pub struct Resume {
    #[command(flatten)]
    asking: ClientOptions,
}

#[derive(Deserialize)]
struct RestoreStatusBody {
    name: Option<String>,
    progress: Option<String>,
    restored: Option<String>,
    left_out: Vec<String>,
    failure: Option<RestoreFailureBody>,
}

#[derive(Deserialize)]
struct RestoreFailureBody {
    code: String,
    detail: String,
}

impl RestoreVerb {
    /// Does what the command says.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn run(self) -> Result<(), OperateError> {
        let Self::Restore(restore) = self;
        restore.run().await
    }
}

impl Restore {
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
        let begun = waiting.asking.send(Method::POST, RESTORE_PATH, Some(order)).await?;
        let (answer, _) = waiting
            .follow(RESTORE_PATH, begun, |it: &RestoreStatusBody| it.progress(&name))
            .await?;
        let RestoreStatusBody { restored, left_out, .. } = read(&answer)?;
        let mut lines = vec![match restored {
            Some(at) => format!("Restored {name} as of {at}."),
            None => format!("The restore goes on; {name} appears when it is whole."),
        }];
        lines.extend(left_out.iter().map(|it| format!("Not restored: {it}.")));
        print(&waiting.asking, &answer, &lines.join("\n"));
        Ok(())
    }
}

impl RestoreStatusBody {
    fn progress(&self, name: &str) -> Result<Option<String>, OperateError> {
        match (self.name.as_deref() == Some(name), &self.progress, &self.failure) {
            (true, Some(progress), _) => Ok(Some(progress.clone())),
            (true, None, Some(RestoreFailureBody { code, detail })) => {
                Err(OperateError::Refused(format!("{code}: {detail}")))
            }
            (true, None, None) if self.restored.is_some() => Ok(None),
            _ => Err(OperateError::Refused(
                "restore_interrupted: the node has restarted, or another one has answered. Repeat the command at one node.".to_owned(),
            )),
        }
    }
}

impl Resume {
    /// Does what the command says.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn run(self) -> Result<(), OperateError> {
        let resume = Some(json!({ "is_paused": false }));
        let answer = self.asking.send(Method::PUT, "pause", resume).await?;
        print(&self.asking, &answer, "The cluster runs its schedules, jobs and functions.");
        Ok(())
    }
}
