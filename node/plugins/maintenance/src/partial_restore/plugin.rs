//! Partial restore of a key-value store or a bucket, one at a time on each node.

use std::future::ready;
use std::path::PathBuf;
use std::sync::Arc;
use std::{fs, io};

use backup::{Archive, BackupSettings, RestorePoint, check_target, run_apart};
use base::accounts::api::HandleName;
use blobs::ObjectClient;
use boot::secret::ClusterSecret;
use client::operate::backup::RestoreVerb;
use config::{Config, SettingError};
use entity::{Method, Permission, Problem, ProblemClass, Time, data};
use files::objects::api::is_service_bucket;
use gateway::Plugin;
use gateway::action::{ActionSpec, EmptyBody};
use gateway::part::{Mount, OpenError, Part};
use gateway::problem::INVALID_INPUT;
use stores::stores::api::StoreName;
use tasks::Shared;

use crate::partial_restore::extract::{BackupExtract, scratch_failed};
use crate::partial_restore::{bucket, store};

/// Adds the restore of one store or bucket, and the command `backups restore`.
pub fn plugin() -> Plugin {
    Plugin::new("partial-restore")
        .with(blob_maintenance::plugin())
        .after("backup")
        .with(key_migration::plugin())
        .services(stores::services())
        .part::<PartialRestore>()
        .verbs("backups", RestoreVerb::run)
}

const PATH: &str = "/v2/operator/restores";

/// The scratch folder, within the data folder.
const FOLDER: &str = "restore";

const RUNNING: ProblemClass = ProblemClass { status: 409, code: "restore_running" };

/// Restores of single stores and buckets.
#[derive(Debug)]
pub struct PartialRestore(BackupSettings);

struct PartialRestoreService {
    objects: ObjectClient,
    settings: BackupSettings,
    secret: ClusterSecret,
    folder: PathBuf,
    free_bytes_min: u64,
    /// The order that runs, and how it or the last one is doing.
    state: Shared<(Option<StartRestore>, RestoreView)>,
}

/// Restores a store, or a bucket of an account.
#[data(json, secret)]
struct StartRestore {
    /// An absolute folder on the machine of this node, or `s3://bucket/prefix`.
    target: String,
    /// The store, as the backup names it.
    store: Option<StoreName>,
    /// The bucket, as the backup names it.
    bucket: Option<String>,
    /// The handle that the owner of the bucket has now.
    account: Option<HandleName>,
    /// The name that it gets, which has to be free.
    name: String,
    /// The latest moment to restore; the newest one when not given.
    until: Option<Time>,
    /// For an encrypted backup: the text of a file with age identities. It is not stored.
    identity: Option<String>,
    /// Whether objects are left out whose content the backup has lost.
    #[serde(default)]
    skip_lost_blobs: bool,
}

/// The parsed source of a restore.
enum RestoreSource {
    Store { old: StoreName, new: StoreName },
    Bucket { account: HandleName, old: String },
}

/// The restore that was started on this node last.
#[data(json)]
#[derive(Default)]
struct RestoreView {
    /// The new name. Null if the node has run no restore since it has started.
    name: Option<String>,
    /// How far it is; null when it has ended.
    progress: Option<String>,
    /// The moment that it has restored, once it is complete.
    restored: Option<Time>,
    /// What it has not restored.
    left_out: Vec<String>,
    /// Why it has failed.
    failure: Option<RestoreFailure>,
}

/// Why a restore has failed.
#[data(json)]
struct RestoreFailure {
    /// A stable code.
    code: String,
    /// The cause in a sentence.
    detail: String,
}

impl Part for PartialRestore {
    fn read(config: &Config) -> Result<Self, SettingError> {
        BackupSettings::read(config).map(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let restores = Arc::new(PartialRestoreService {
            objects: node.need(),
            settings: self.0,
            secret: node.secret.clone(),
            folder: node.config.data.join(FOLDER),
            // The scratch rows must not fill the disk to where the node refuses writes.
            free_bytes_min: 2 * (node.config.disk_free_min_mib << 20),
            state: Shared::default(),
        });
        restores.clear().map_err(|it| OpenError::Io(restores.folder.display().to_string(), it))?;

        let problems = &[RUNNING];
        let action =
            |name, method, summary| ActionSpec { name, method, path: PATH, summary, problems };
        let permission = Permission::ALL.naming(&["target", "store", "bucket", "account", "name"]);
        node.permit(permission, &["ReadRestore", "StartRestore"]);
        let summary = "Shows the restore of a store or bucket that was started on this node last.";
        node.action(
            &action("ReadRestore", Method::Get, summary),
            &restores,
            |it, _, EmptyBody {}| ready(Ok(it.state.with(|it| it.1.clone()))),
        );
        let summary = "Starts to restore a store or a bucket from a backup, under a new name.";
        node.action(&action("StartRestore", Method::Post, summary), &restores, |it, _, order| {
            ready(it.start(order))
        });
        Ok(())
    }
}

impl StartRestore {
    fn source(&self) -> Result<RestoreSource, String> {
        check_target(&self.target).map_err(|why| format!("target: {why}."))?;
        match (self.store.clone(), self.bucket.clone(), self.account.clone()) {
            (Some(old), None, None) => {
                let new = self.name.parse().map_err(|why| format!("name: {why}."))?;
                Ok(RestoreSource::Store { old, new })
            }
            (None, Some(old), Some(_)) if is_service_bucket(&old) => {
                Err("bucket: a name that begins with a dot belongs to a service.".to_owned())
            }
            (None, Some(old), Some(account)) => Ok(RestoreSource::Bucket { account, old }),
            _ => Err("Give either `store`, or `bucket` with `account`.".to_owned()),
        }
    }
}

impl PartialRestoreService {
    fn start(self: &Arc<Self>, order: StartRestore) -> Result<RestoreView, Problem> {
        let source = order.source().map_err(|why| INVALID_INPUT.because(why))?;
        let (is_new, view) = self.state.with(|(running, view)| match running {
            Some(running) if *running == order => Ok((false, view.clone())),
            Some(_) => Err(RUNNING.because("This node is restoring something else. Wait for it.")),
            None => {
                let (name, progress) = (Some(order.name.clone()), Some("starting".to_owned()));
                *view = RestoreView { name, progress, ..RestoreView::default() };
                *running = Some(order.clone());
                Ok((true, view.clone()))
            }
        })?;
        if is_new {
            let (this, apart) = (Arc::clone(self), Arc::clone(self));
            self.objects.client().supervisor().spawn("backup.restore", async move {
                run_apart(move || async move { apart.run(&order, &source).await }).await;
                this.state.with(|(running, view)| (*running, view.progress) = (None, None));
            });
        }
        Ok(view)
    }

    async fn run(&self, order: &StartRestore, source: &RestoreSource) {
        match Box::pin(self.restore(order, source)).await {
            Ok((at, left_out)) => {
                tracing::info!(name = order.name, %at, "restored from a backup");
                self.state.with(|(_, it)| (it.restored, it.left_out) = (Some(at), left_out));
            }
            Err(Problem { class: ProblemClass { code, .. }, detail }) => {
                tracing::error!(name = order.name, code, detail, "restore failed");
                let failure = RestoreFailure { code: code.to_owned(), detail };
                self.state.with(|(_, it)| it.failure = Some(failure));
            }
        }
        if let Err(error) = self.clear() {
            tracing::warn!(%error, "removing the scratch folder of a restore failed");
        }
    }

    /// Returns the moment that it has restored, and what it has left out.
    async fn restore(
        &self,
        order: &StartRestore,
        source: &RestoreSource,
    ) -> Result<(Time, Vec<String>), Problem> {
        let mut archive =
            Archive::read(&self.settings.place(&order.target), None)?.with_secret(&self.secret);
        if let Some(text) = &order.identity {
            archive = archive.with_identities(text)?;
        }
        let at = RestorePoint::latest(&archive, &order.target, order.until).await?;
        let moment = RestorePoint::open(&archive, at).await?;
        let report = |text: &str| self.state.with(|(_, it)| it.progress = Some(text.to_owned()));
        self.clear().map_err(scratch_failed)?;
        let extract =
            &mut BackupExtract::open(&moment, &self.folder, self.free_bytes_min, &report)?;
        let left_out = match source {
            RestoreSource::Store { old, new } => {
                store::restore(&self.objects, extract, old, new).await?
            }
            RestoreSource::Bucket { account, old } => {
                let StartRestore { name, skip_lost_blobs, .. } = order;
                bucket::restore(&self.objects, extract, account, old, name, *skip_lost_blobs)
                    .await?
            }
        };
        Ok((at, left_out))
    }

    fn clear(&self) -> io::Result<()> {
        if self.folder.exists() { fs::remove_dir_all(&self.folder) } else { Ok(()) }
    }
}
