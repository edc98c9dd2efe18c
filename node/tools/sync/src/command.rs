//! Command line of `roost sync`.

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use clap::Args;
use client::access::{Access, Role, account_token_file, login_folder};
use drive::drive::api::DrivePath;
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};

use crate::error::at;
use crate::patterns::read_text;
use crate::watch::Events;
use crate::{Device, Options, Summary, SyncError};

/// Pause of `--watch` after a wrong certificate or a redirect.
const RECONNECT_PAUSE: Duration = Duration::from_secs(30);

/// Keeps a folder and the drive of an account the same, in both directions.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct SyncFolder {
    /// The folder on this machine. It has to exist.
    folder: PathBuf,
    /// The folder in the drive [default: that of the runs before, or /]
    #[arg(long, value_name = "PATH")]
    path: Option<DrivePath>,
    /// Goes on, and synchronizes whenever either side changes.
    #[arg(long)]
    watch: bool,
    /// Leaves alone what fits a pattern, written as in .gitignore. The file .roostignore in the folder has more.
    #[arg(long, value_name = "PATTERN")]
    ignore: Vec<String>,
    /// Does not ask before it deletes more than half of the files, here or in the drive.
    #[arg(long)]
    allow_deletes: bool,
    /// Address of the site, or of several nodes [default: that of `roost login`; with a token file 127.0.0.1:8080]
    #[arg(long, value_name = "URL,...", value_delimiter = ',')]
    to: Vec<String>,
    /// PEM file with certificate authorities to trust besides those of the system.
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// File with the token of the account, in place of the login [default: token, if it exists]
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  roost sync Documents
  roost sync Photos --path /Photos --watch --ignore '*.tmp'
  roost sync Documents --to https://example.org --token-file token";

impl SyncFolder {
    /// Synchronizes once, or until it is ended.
    ///
    /// # Errors
    ///
    /// [`SyncError`]; also if a file is left out of a single run.
    pub async fn run(self) -> Result<(), SyncError> {
        let Self { folder, path, watch, ignore: mut ignored, allow_deletes, .. } = self;
        let token_file = account_token_file(self.token_file);
        let token = token_file.as_deref().map(read_text).transpose()?;
        let token = token.map(|it| it.trim().to_owned());
        let access = Access::find(Role::Account, &self.to, self.ca_file.as_deref(), token)?;
        // Credentials that lie in the folder stay on this machine.
        let credentials = [token_file, login_folder()].into_iter().flatten();
        ignored.extend(credentials.filter_map(|it| pattern_of(&it, &folder)));
        let confirm = if allow_deletes { |_, _| true } else { ask };
        let style = ProgressStyle::with_template("{msg} {wide_bar} {bytes}/{total_bytes} {eta}")
            .expect("it is a template");
        let progress = ProgressBar::new(0).with_style(style);
        let mut device =
            Device::open(Options { folder, path, access, ignored, confirm }, progress)?;
        let events = watch.then(|| Events::of(&device)).transpose()?;
        let mut said = None;
        loop {
            let traffic = [&device.traffic().sent_bytes, &device.traffic().received_bytes]
                .map(|it| it.load(Relaxed));
            match (device.sync().await, &events) {
                (Err(error @ (SyncError::Unreachable(_) | SyncError::Changing)), Some(_)) => {
                    eprintln!("{error}");
                }
                // A laptop may be behind a captive portal for a while.
                (Err(error @ SyncError::Api(_)), Some(_)) => {
                    eprintln!("{error}");
                    tokio::time::sleep(RECONNECT_PAUSE).await;
                }
                (summary, _) => {
                    let summary = summary?;
                    report(&summary, &device, traffic, &mut said)
                        .map_err(at("standard output".as_ref()))?;
                    let Some(events) = &events else {
                        return summary
                            .failed
                            .is_empty()
                            .then_some(())
                            .ok_or(SyncError::Incomplete(summary.failed.len()));
                    };
                    events.next(&device).await;
                }
            }
        }
    }
}

/// The pattern for a path that is within the folder, or will be once it is created.
fn pattern_of(path: &Path, folder: &Path) -> Option<String> {
    let resolve = |it: &Path| Some(it.canonicalize().ok()?.join(path.strip_prefix(it).ok()?));
    let path = path.ancestors().find_map(resolve)?;
    Some(format!("/{}", path.strip_prefix(folder.canonicalize().ok()?).ok()?.display()))
}

/// Prints what a run has done, unless it did nothing and has the notes that were `said` last.
fn report(
    summary: &Summary,
    device: &Device,
    before: [u64; 2],
    said: &mut Option<String>,
) -> io::Result<()> {
    let Summary { uploaded, downloaded, moved, deleted, conflicts, special, failed } = summary;
    let notes = conflicts.iter().map(|it| format!("conflict: {it}\n"));
    let notes = notes.chain(
        special.iter().map(|it| format!("skipped: {it}: a symbolic link or special file\n")),
    );
    let notes: String =
        notes.chain(failed.iter().map(|(it, why)| format!("failed: {it}: {why}\n"))).collect();
    if uploaded + downloaded + moved + deleted == 0 && said.as_ref() == Some(&notes) {
        return Ok(());
    }
    let sent = HumanBytes(device.traffic().sent_bytes.load(Relaxed) - before[0]);
    let received = HumanBytes(device.traffic().received_bytes.load(Relaxed) - before[1]);
    let notes = said.insert(notes);
    writeln!(
        io::stdout(),
        "{notes}{uploaded} uploaded, {downloaded} downloaded, {moved} moved, {deleted} deleted; {sent} sent, {received} received"
    )
}

/// Asks at the terminal, if there is one.
fn ask(deleted: usize, all: usize) -> bool {
    if !io::stdin().is_terminal() {
        return false;
    }
    eprint!("{deleted} of {all} files would be deleted. Go on? [y/N] ");
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).is_ok() && matches!(answer.trim(), "y" | "Y" | "yes")
}
