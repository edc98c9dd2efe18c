//! `roost recover`: a backup or a new cluster from the surviving data folders.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::error::Error;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use backup::recover::{LossPolicy, RecoverySources, RecoverySurvey, SurveyReport};
use boot::assembly::DataDirIdentity;
use boot::secret::ClusterSecret;
use boot::{sealing_keys, world};
use clap::{Args, Command, FromArgMatches};
use client::operate::backup::absolute;
use client::operate::table::{TextTable, bytes, escaped, or_dash};
use config::Config;
use entity::Problem;
use fdb::Fdb;
use tokio::time::Instant;

use super::node::NodeArgs;
use super::progress::RecoveryProgressBar;
use crate::launch::{self, Program, ledger_database, safe_defaults};

/// Interval of progress lines, where there is no terminal for a bar.
const LINE_PERIOD: Duration = Duration::from_secs(2);

/// Makes a backup or a new cluster from the data folders of stopped nodes, after the quorum is lost for good.
///
/// It first reports which shards and blobs the folders have, how recent they are, and what may be missing. Without --to
/// that is all. It never changes the folders.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct RecoverArgs {
    /// Data folders of stopped nodes of one cluster. Name all that are left.
    #[arg(value_name = "FOLDER", required = true)]
    folders: Vec<PathBuf>,
    /// Settings of the old cluster: its shared blob store, its ledger, and the S3 service and recipients of backups.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Prints the report as JSON.
    #[arg(long)]
    json: bool,
    /// Writes a backup there: an empty folder, or `s3://bucket/prefix`.
    #[arg(long, value_name = "TARGET")]
    to: Option<String>,
    /// Goes on despite damage, and without the shards and blobs that no folder has.
    #[arg(long, requires = "to")]
    accept_loss: bool,
    /// Then founds the new cluster from that backup, and serves. All flags behind it are those of `roost node`.
    #[arg(long, value_name = "FLAG", requires = "to", num_args = 0.., allow_hyphen_values = true)]
    start: Option<Vec<String>>,
}

const EXAMPLES: &str = "\
Examples:
  roost recover /var/lib/roost
  roost recover /mnt/a /mnt/b --config old.toml --to s3://backups/recovered
  roost recover old-data --to recovered --start --cluster home-2 --data new-data \\
    --secret-file secret

docs/disasters.md has the whole procedure; the package installs it in /usr/share/doc/roost.";

impl RecoverArgs {
    /// Reports, writes the backup, and runs the node, as the flags request. After an error the folders are unchanged.
    pub async fn run(mut self, mut program: Program) -> Result<(), Box<dyn Error>> {
        self.to = self.to.map(absolute);
        let node = self.node();
        let config = program.load(self.config.as_deref())?;
        world::raise_files();
        let mut sources = RecoverySources::open(&self.folders).map_err(refusal)?;
        if let Some(folder) = self.to.as_ref().map(Path::new).filter(|it| it.is_absolute()) {
            sources.check_outside(folder).map_err(refusal)?;
        }
        if let Some(node) = &node {
            check_new(&node.config(&program)?, &sources)?;
        }
        sources.ledger = open_ledger(&config, &sources).await?;
        // The backup is encrypted like those of the old cluster.
        program.is_production = true;
        let safe = safe_defaults(&config, &program, sources.is_founded_safe())?;
        self.back_up(safe.as_ref().unwrap_or(&config), &sources).await?;
        drop(sources);
        if let Some(node) = node {
            inherit_keys(&self.folders, &node.config(&program)?)?;
            node.run(program).await?;
        }
        Ok(())
    }

    /// The arguments of the node that `--start` runs. Wrong flags end the process, as they do in `roost node`.
    fn node(&self) -> Option<NodeArgs> {
        let name = format!("{} node", config::program::name());
        let mut line = vec![name.as_str(), "--restore", self.to.as_deref()?];
        line.extend(self.accept_loss.then_some("--skip-lost-blobs"));
        line.extend(self.start.as_ref()?.iter().map(String::as_str));
        let matches = NodeArgs::augment_args(Command::new("node")).get_matches_from(line);
        Some(NodeArgs::from_arg_matches(&matches).unwrap_or_else(|error| error.exit()))
    }

    async fn back_up(
        &self,
        config: &Config,
        sources: &RecoverySources,
    ) -> Result<(), Box<dyn Error>> {
        let (bar, shown_at) = (RecoveryProgressBar::default(), Cell::new(Instant::now()));
        // A closed output is no reason to end a recovery.
        let say = |text: &str| drop(bar.suspend(|| writeln!(io::stderr(), "{text}")));
        let progress = |what: &str| {
            if !bar.show(what) && shown_at.get().elapsed() >= LINE_PERIOD {
                shown_at.set(Instant::now());
                say(what);
            }
        };
        let mut survey = RecoverySurvey::take(sources, config, &progress).await.map_err(refusal)?;
        let report = &survey.report;
        let text = if self.json { serde_json::to_string(report)? } else { describe(report) };
        bar.suspend(|| writeln!(io::stdout(), "{text}")).ok();
        let Some(target) = &self.to else {
            say("Nothing was written. --to TARGET makes a backup of this: see docs/disasters.md.");
            return Ok(());
        };

        let file = Some(&config.secret_file).filter(|it| it.is_file());
        let secret = file.map(|it| ClusterSecret::read(it)).transpose()?;
        let losses = if self.accept_loss { LossPolicy::Accepted } else { LossPolicy::Refused };
        let known: BTreeSet<_> = survey.report.missing_blobs.iter().cloned().collect();
        let written = survey.write(target, secret.as_ref(), losses).await;
        let missing = &survey.report.missing_blobs;
        for blob in missing.iter().filter(|it| written.is_ok() || !known.contains(*it)) {
            say(&format!("There is no sound copy of {blob}."));
        }
        written.map_err(refusal)?;
        say(&format!("The backup is in {target}."));
        if self.start.is_none() {
            let skip = if missing.is_empty() { "" } else { " --skip-lost-blobs" };
            let name = config::program::name();
            say(&format!(
                "`{name} node --restore {target}{skip}` founds a cluster from it, with another `cluster` and an empty \
                 data folder: see docs/disasters.md."
            ));
        }
        Ok(())
    }
}

/// Refuses settings of the new cluster before the work, rather than after it.
fn check_new(new: &Config, sources: &RecoverySources) -> Result<(), String> {
    if new.cluster == sources.cluster {
        return Err(format!(
            "restore_name_in_use: The old cluster is called {} too. Set another `cluster` for the new one, so that \
             old nodes are refused. See docs/disasters.md.",
            new.cluster
        ));
    }
    sources.check_outside(&new.data).map_err(refusal)?;
    // Such a folder would resume the backup of an earlier attempt, whatever this one finds.
    if DataDirIdentity::load(&new.data)
        .map_err(|it| it.to_string())?
        .is_some_and(|it| it.number.is_some())
    {
        return Err(format!(
            "restore_cluster_exists: {} has a cluster already. If an earlier recovery has begun it, `roost node \
             --restore` with that target goes on. To begin again, name an empty folder. See docs/disasters.md.",
            new.data.display()
        ));
    }
    Ok(())
}

/// Gives the new node the former sealing keys of the old ones. No backup has them, and rows may still need them.
fn inherit_keys(folders: &[PathBuf], new: &Config) -> Result<(), Box<dyn Error>> {
    let keys: Vec<_> = folders.iter().flat_map(|it| sealing_keys::salvage(it).lines).collect();
    DataDirIdentity::check(&new.data, &new.cluster, &launch::name(new)?, world::disk())?;
    Ok(boot::file::replace(&new.data.join(sealing_keys::FILE), &keys.join(&b'\n'))?)
}

/// Opens `FoundationDB` for reading, if the rows of the cluster are there.
async fn open_ledger(
    config: &Config,
    sources: &RecoverySources,
) -> Result<Option<Fdb>, Box<dyn Error>> {
    match (sources.ledger_id(), ledger_database(config)?) {
        (None, None) => Ok(None),
        (Some(id), Some(database)) => {
            let fdb = Fdb::new(database, &config.ledger_prefix, (id, &sources.cluster), 0);
            fdb.register(false).await?;
            Ok(Some(fdb))
        }
        _ => Err("ledger_changed: The folders name another `ledger`. Give the settings of the old cluster with \
                  --config. See docs/disasters.md."
            .into()),
    }
}

fn describe(report: &SurveyReport) -> String {
    let mut table =
        TextTable::new(&["shard", "state", "last write", "size", "read from", "replicas not read"]);
    for it in &report.shards {
        table.row(vec![
            it.shard.to_string(),
            (if it.is_missing { "MISSING" } else { "found" }).to_owned(),
            or_dash(&it.last_write.map_or_default(|it| it.to_string())),
            bytes(it.bytes),
            or_dash(it.source.as_deref().unwrap_or_default()),
            or_dash(&it.absent_replicas.join(", ")),
        ]);
    }
    let (missing, size) = (report.missing_blobs.len(), bytes(report.blob_bytes));
    let mut lines =
        vec![format!("Blobs: {} found ({size}), {missing} missing.", report.blobs - missing)];
    if report.shards.iter().any(|it| !it.absent_replicas.is_empty()) {
        let warning = "Writes after the last one of a shard are lost, if the replicas that were not read took any.";
        lines.push(warning.to_owned());
    }
    lines.extend(report.damage.iter().chain(&report.warnings).map(|it| escaped(it)));
    let absent = Some(report.absent_nodes.join(", ")).filter(|it| !it.is_empty());
    let absent = absent.map_or_default(|it| format!(", without the folders of {it}"));
    format!("Cluster {}{absent}.\n\n{table}\n{}", escaped(&report.cluster), lines.join("\n"))
}

fn refusal(Problem { class, detail }: Problem) -> String {
    format!("{}: {detail} See docs/disasters.md.", class.code)
}
