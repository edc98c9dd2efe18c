//! Command line of `roost sync`.

use std::io::{self, IsTerminal, Write};
use std::path::PathBuf;
use std::sync::atomic::Ordering::Relaxed;

use clap::Args;
use drive::drive::api::DrivePath;
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};

use crate::error::at;
use crate::patterns::read_text;
use crate::watch::Events;
use crate::{Device, Options, Summary, SyncError};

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
    /// Address of the site, or of several of its nodes.
    #[arg(
        long,
        value_name = "URL,...",
        value_delimiter = ',',
        default_value = "http://127.0.0.1:8080"
    )]
    to: Vec<String>,
    /// File with the token of the account, as `POST /v1/sessions` replies it.
    #[arg(long, value_name = "FILE", default_value = "token")]
    token_file: PathBuf,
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
        let Self { folder, path, watch, ignore: mut ignored, allow_deletes, to, token_file } = self;
        let token = read_text(&token_file)?.trim().to_owned();
        // A token that lies in the folder stays on this machine.
        if let (Ok(token_file), Ok(folder)) = (token_file.canonicalize(), folder.canonicalize()) {
            ignored.extend(
                token_file.strip_prefix(folder).ok().map(|it| format!("/{}", it.display())),
            );
        }
        let confirm = if allow_deletes { |_, _| true } else { ask };
        let style = ProgressStyle::with_template("{msg} {wide_bar} {bytes}/{total_bytes} {eta}")
            .expect("it is a template");
        let progress = ProgressBar::new(0).with_style(style);
        let mut device =
            Device::open(Options { folder, path, to, token, ignored, confirm }, progress)?;
        let events = watch.then(|| Events::of(&device)).transpose()?;
        let mut said = None;
        loop {
            let traffic = [&device.traffic().sent_bytes, &device.traffic().received_bytes]
                .map(|it| it.load(Relaxed));
            match (device.sync().await, &events) {
                (Err(error @ (SyncError::Unreachable(_) | SyncError::Changing)), Some(_)) => {
                    eprintln!("{error}");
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
