//! `roost backups`: lists and verifies a backup target without a cluster, and generates keys for it.

use std::error::Error;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use backup::{KeyPair, OfflineTarget, TargetContents};
use boot::secret::ClusterSecret;
use clap::{Args, Subcommand};
use client::operate::table::{TextTable, bytes, escaped};
use entity::Problem;
use indicatif::{ProgressBar, ProgressStyle};

use crate::launch::Program;

/// Most damaged objects that are listed after the table. JSON has all.
const SHOWN_MAX: usize = 20;

/// Lists and verifies the backups of a target without a cluster; makes keys for their encryption.
#[derive(Args, Clone, Debug)]
pub struct OfflineBackupsArgs {
    #[command(subcommand)]
    command: OfflineBackupVerb,
}

#[derive(Clone, Debug, Subcommand)]
enum OfflineBackupVerb {
    /// Shows which moments a target covers.
    #[command(
        after_help = "Examples:\n  roost backups list s3://backups/roost --config roost.toml"
    )]
    List(BackupTargetArgs),
    /// Reads all of a target, and fails if an object is damaged or missing. It changes nothing.
    #[command(
        after_help = "Examples:\n  roost backups verify /mnt/backup/roost --identity backup.key"
    )]
    Verify {
        #[command(flatten)]
        target: BackupTargetArgs,
        /// Also decrypts everything, with the private keys in this file.
        #[arg(long, value_name = "FILE")]
        identity: Option<PathBuf>,
    },
    /// Writes a new private key to a file, and prints its public key for the setting `recipients`.
    #[command(after_help = "Examples:\n  roost backups keygen backup.key")]
    Keygen {
        /// It must not exist.
        file: PathBuf,
        /// Makes a hybrid key of ML-KEM-768 and X25519, which older programs for age cannot use.
        #[arg(long)]
        post_quantum: bool,
        /// Derives the key from the cluster secret in this file, as a cluster without `recipients` does.
        #[arg(long, value_name = "FILE", conflicts_with = "post_quantum")]
        from_secret: Option<PathBuf>,
        /// Prints JSON instead of the bare key.
        #[arg(long)]
        json: bool,
    },
}

#[derive(Args, Clone, Debug)]
struct BackupTargetArgs {
    /// A folder on this machine, or `s3://bucket/prefix`.
    #[arg(value_name = "TARGET")]
    place: String,
    /// Configuration file, whose section `[backup]` names the S3 service and its credentials.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Prints JSON instead of a table.
    #[arg(long)]
    json: bool,
}

impl OfflineBackupsArgs {
    pub async fn run(self, program: &Program) -> Result<(), Box<dyn Error>> {
        let message = |it: Problem| format!("{}: {}", it.class.code, it.detail);
        match self.command {
            OfflineBackupVerb::List(target) => {
                target.print(&target.open(program)?.list().await.map_err(message)?, "");
            }
            OfflineBackupVerb::Verify { target, identity } => {
                let style =
                    ProgressStyle::with_template("verifying: {bytes} read, {bytes_per_sec}")?;
                let (opened, bar) =
                    (target.open(program)?, ProgressBar::no_length().with_style(style));
                let found = Box::pin(opened.verify(identity.as_deref(), |it| bar.inc(it))).await;
                bar.finish_and_clear();
                let found = found.map_err(message)?;
                if let Some(failure) = found.failure() {
                    target.print(&found, "");
                    return Err(message(failure).into());
                }
                let verdict = if found.chains.iter().any(|it| it.is_locked) {
                    "All objects fit their checksums. To decrypt them all, name the private keys with --identity FILE.\n"
                } else {
                    "All backups are sound.\n"
                };
                target.print(&found, verdict);
            }
            OfflineBackupVerb::Keygen { file, post_quantum, from_secret, json } => {
                let shown = file.display();
                let secret = from_secret.as_deref().map(ClusterSecret::read).transpose()?;
                let pair = secret
                    .as_ref()
                    .map_or_else(|| KeyPair::generate(post_quantum), KeyPair::of)
                    .and_then(|pair| save(&pair, &file).map(|()| pair))
                    .map_err(|why| format!("backup_keygen_failed: {shown}: {why}"))?;
                let object = serde_json::json!({ "recipient": pair.recipient }).to_string();
                writeln!(io::stdout(), "{}", if json { &object } else { &pair.recipient })?;
                if secret.is_some() {
                    return Ok(());
                }
                writeln!(
                    io::stderr(),
                    "Add this public key to `recipients` in the section [backup]. Keep {shown} away from the nodes, in two places: no restore works without it."
                )?;
            }
        }
        Ok(())
    }
}

impl BackupTargetArgs {
    fn open(&self, program: &Program) -> Result<OfflineTarget, Box<dyn Error>> {
        let config = program.load(self.config.as_deref())?;
        Ok(OfflineTarget::new(&config, self.place.clone())?)
    }

    fn print(&self, contents: &TargetContents, verdict: &str) {
        let text = if self.json {
            serde_json::to_string(contents).expect("it is plain data") + "\n"
        } else {
            table(contents) + verdict
        };
        // A closed output is no failure.
        io::stdout().write_all(text.as_bytes()).ok();
    }
}

fn table(contents: &TargetContents) -> String {
    let head = ["from", "until", "backups", "cluster", "rows", "encrypted to", "state"];
    let mut table = TextTable::new(&head);
    for chain in &contents.chains {
        let state = match chain.sound_until {
            Some(until) if until < chain.until => format!("DAMAGED after {until}"),
            None if contents.damaged.is_some() || chain.cluster.is_none() => "DAMAGED".to_owned(),
            _ if chain.missing_blobs > 0 => format!("LACKS BLOBS: {}", chain.missing_blobs),
            Some(_) if chain.is_locked => "sound, not decrypted".to_owned(),
            Some(_) => "sound".to_owned(),
            None => "not verified".to_owned(),
        };
        table.row(vec![
            chain.from.to_string(),
            chain.until.to_string(),
            chain.backups.to_string(),
            chain.cluster.clone().unwrap_or("-".to_owned()),
            bytes(chain.row_bytes),
            if chain.recipients.is_empty() {
                "-".to_owned()
            } else {
                chain.recipients.join("…, ") + "…"
            },
            state,
        ]);
    }
    let damaged = contents.damaged.iter().flatten().take(SHOWN_MAX);
    damaged.fold(table.to_string(), |text, it| text + "damaged or missing: " + &escaped(it) + "\n")
}

fn save(pair: &KeyPair, path: &Path) -> io::Result<()> {
    let mut file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    writeln!(file, "# public key: {}\n{}", pair.recipient, pair.identity)?;
    file.sync_all()
}
