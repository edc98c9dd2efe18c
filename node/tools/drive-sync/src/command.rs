//! Command line of `roost sync`.

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use clap::Args;
use client::access::{ClusterAccess, LoginRole, account_token_file, login_folder};
use client::operate::table::{Table, bytes, escaped};
use drive::drive::api::DrivePath;
use futures::future::LocalBoxFuture;
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use rustix::io::Errno;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::error::at;
use crate::patterns::{read_text, remember};
use crate::status::{Confirmation, StatusFiles, SyncStatus};
use crate::trash::{LocalTrash, TrashLimits};
use crate::watch::FolderWatcher;
use crate::{SyncError, SyncOptions, SyncSummary, SyncedFolder, shares};

/// Poll interval of `--watch` for a confirmation.
const CONFIRMATION_POLL: Duration = Duration::from_millis(500);

/// Keeps a folder and the drive of an account the same, in both directions.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct SyncFolder {
    /// The folder on this machine. It has to exist.
    #[arg(required_unless_present = "Offline")]
    folder: Option<PathBuf>,
    /// The folder in the drive, or in the shared folder [default: that of the runs before, or /]
    #[arg(long, value_name = "PATH")]
    path: Option<DrivePath>,
    /// Name or key of a folder that another account shares with you [default: that of the runs before, or none]
    #[arg(long, value_name = "NAME")]
    share: Option<String>,
    /// Goes on, and synchronizes whenever either side changes.
    #[arg(long)]
    watch: bool,
    /// Leaves alone what fits a pattern, written as in .gitignore, also in later runs. The file .roostignore in the folder has more.
    #[arg(long, value_name = "PATTERN")]
    ignore: Vec<String>,
    /// Goes by each .roostignore as it is now, and synchronizes what only its earlier patterns have kept out. It also works beside a running --watch.
    #[arg(long, conflicts_with = "watch")]
    accept_patterns: bool,
    /// Does not ask before it deletes more than half of the files, here or in the drive. Beside a running --watch, it confirms what that holds.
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
    #[command(flatten)]
    limits: TrashLimits,
    #[command(flatten)]
    offline: Offline,
    /// Restores the versions of this run, as --trash numbers them [default: the newest]
    #[arg(long, value_name = "NUMBER", requires = "restore", conflicts_with_all = ["status", "trash", "watch"])]
    run: Option<u64>,
    #[command(flatten)]
    output: Output,
}

/// The form of what is printed.
#[derive(Args, Clone, Copy, Debug)]
struct Output {
    /// Prints JSON: one line, or with --watch a line for each run that has news.
    #[arg(long)]
    json: bool,
}

impl Output {
    fn print(
        self,
        value: &Value,
        lines: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<(), SyncError> {
        if self.json { print([value.to_string()]) } else { print(lines) }
    }
}

/// Flags that synchronize nothing, and work beside a running `--watch`. Their default folder is the current one.
#[derive(Args, Clone, Debug)]
#[group(multiple = false, conflicts_with_all = ["path", "share", "watch", "ignore", "accept_patterns", "allow_deletes", "days", "mib"])]
struct Offline {
    /// Only shows how the last run has ended, and names the files that it has left out.
    #[arg(long)]
    status: bool,
    /// Only lists the local trash: the files that runs have deleted or replaced here.
    #[arg(long)]
    trash: bool,
    /// Only brings a file back from the local trash, or the missing files of a folder. Nothing is replaced.
    #[arg(long, value_name = "PATH", value_parser = within_folder)]
    restore: Option<DrivePath>,
}

const EXAMPLES: &str = "\
Examples:
  roost sync Documents
  roost sync Photos --path /Photos --watch --ignore '*.tmp'
  roost sync Team --share Projects
  roost sync Documents --status
  roost sync Documents --restore /Notes/tea.txt
  roost sync Documents --to https://example.org --token-file token";

impl SyncFolder {
    /// Synchronizes once, or until it is ended.
    ///
    /// # Errors
    ///
    /// [`SyncError`]; also if a file is left out of a single run.
    pub fn run(self) -> LocalBoxFuture<'static, Result<(), SyncError>> {
        Box::pin(async move {
            let folder = self.folder.as_deref().unwrap_or(Path::new("."));
            match &self.offline {
                Offline { status: true, .. } if self.output.json => {
                    print([StatusFiles::of(folder)?.json().to_string()])
                }
                Offline { status: true, .. } => print(StatusFiles::of(folder)?.describe()),
                Offline { trash: true, .. } => list_trash(folder, self.output),
                Offline { restore: Some(path), .. } => restore(folder, path, self.run, self.output),
                Offline { .. } => match self.open(folder).await {
                    Err(busy @ SyncError::Busy(_)) if !self.watch => self.confirm(folder, busy),
                    device => Box::pin(self.synchronize(device?, folder)).await,
                },
            }
        })
    }

    /// Passes the confirmations on to a running `--watch`. The folder is `busy` if that waits for none of them.
    fn confirm(&self, folder: &Path, busy: SyncError) -> Result<(), SyncError> {
        let files = StatusFiles::of(folder)?;
        let status = files.read();
        let given = [
            (self.allow_deletes && status.has_held_deletes).then_some(Confirmation::Deletes),
            (self.accept_patterns && status.has_changed_patterns).then_some(Confirmation::Patterns),
        ];
        if given.iter().all(Option::is_none) {
            return Err(busy);
        }
        given.into_iter().flatten().try_for_each(|it| files.confirm(it))?;
        let text = "It is confirmed. The running --watch carries it out.";
        self.output.print(&json!({ "is_confirmed": true }), [text])
    }

    async fn open(&self, folder: &Path) -> Result<SyncedFolder, SyncError> {
        let token_file = account_token_file(self.token_file.clone());
        let token = token_file.as_deref().map(read_text).transpose()?;
        let token = token.map(|it| it.trim().to_owned());
        let access =
            ClusterAccess::find(LoginRole::Device, &self.to, self.ca_file.as_deref(), token)?;
        let share = match &self.share {
            Some(wanted) => Some(shares::find(&access, wanted).await?),
            None => None,
        };
        // Credentials that lie in the folder stay on this machine.
        let credentials = [token_file, login_folder()].into_iter().flatten();
        let mut ignored = self.ignore.clone();
        ignored.extend(credentials.filter_map(|it| pattern_of(&it, folder)));
        let confirm = if self.allow_deletes { |_, _| true } else { ask };
        let style = ProgressStyle::with_template("{msg} {wide_bar} {bytes}/{total_bytes} {eta}")
            .expect("it is a template");
        let (folder, path) = (folder.to_owned(), self.path.clone());
        let options = SyncOptions { folder, path, share, access, ignored, confirm };
        SyncedFolder::open(options, ProgressBar::new(0).with_style(style))
    }

    async fn synchronize(&self, mut device: SyncedFolder, folder: &Path) -> Result<(), SyncError> {
        let (files, mut said) = (StatusFiles::of(folder)?, None);
        let _running = files.announce()?;
        device.store.keep_room();
        let all = remember(folder, &device.options.ignored)?;
        device.options.ignored.splice(..0, all);
        if self.accept_patterns {
            device.accept_patterns();
        }
        if !self.watch {
            let failed = self.run_once(&mut device, &files, &mut said).await?.failed.len();
            return if failed == 0 { Ok(()) } else { Err(SyncError::Incomplete(failed)) };
        }
        let (mut watch, mut is_holding, mut is_retaining) =
            (FolderWatcher::of(&mut device)?, false, false);
        loop {
            // A question at the terminal would stop all other files. A confirmation counts for one run.
            let is_confirmed = files.take_confirmation(Confirmation::Deletes) && is_holding;
            if files.take_confirmation(Confirmation::Patterns) && is_retaining {
                device.accept_patterns();
            }
            let may_delete = is_confirmed || self.allow_deletes;
            device.options.confirm = if may_delete { |_, _| true } else { |_, _| false };
            device.scope = watch.begin();
            match self.run_once(&mut device, &files, &mut said).await {
                Ok(summary) => {
                    (is_holding, is_retaining) =
                        (summary.has_held_deletes, summary.has_changed_patterns());
                    let confirmed = async {
                        while !files.is_confirmed(Confirmation::Deletes)
                            && !files.is_confirmed(Confirmation::Patterns)
                        {
                            sleep(CONFIRMATION_POLL).await;
                        }
                    };
                    tokio::select! {
                        () = watch.next(&mut device, summary.is_waiting) => {}
                        () = confirmed, if is_holding || is_retaining => {}
                    }
                }
                Err(error @ SyncError::Setup(_)) => return Err(error),
                // An outage, a captive portal or a full disk may pass.
                Err(error) => {
                    warn(&error);
                    watch.back_off().await;
                }
            }
        }
    }

    /// One run with its status. It prints nothing if it did nothing and has the notes that were `said` last.
    async fn run_once(
        &self,
        device: &mut SyncedFolder,
        files: &StatusFiles,
        said: &mut Option<Vec<String>>,
    ) -> Result<SyncSummary, SyncError> {
        let traffic = |it: &SyncedFolder| {
            [&it.traffic().sent_bytes, &it.traffic().received_bytes].map(|it| it.load(Relaxed))
        };
        let before = traffic(device);
        // Pruning first dates the run, and lets a lower limit make room for it.
        let prune = |it: &SyncedFolder| it.trash.prune(self.limits, || it.unrescued());
        let pruned = prune(device);
        let outcome = match device.sync().await {
            Err(SyncError::Refused { status: 401, code, .. }) => Err(SyncError::Setup(format!(
                "{code}: the key or token is revoked, expired or wrong. Log in again: roost login URL --handle HANDLE"
            ))),
            outcome => outcome,
        };
        let status = match &outcome {
            Ok(summary) => SyncStatus::of(summary),
            Err(error) => SyncStatus { error: Some(error.to_string()), ..files.read() },
        };
        if let Err(error) = pruned.and(prune(device)).and(files.write(&status)) {
            warn(&error);
        }
        let full = io::Error::from(Errno::NOSPC).to_string();
        if status.notes.iter().chain(&status.error).any(|it| it.ends_with(&full)) {
            warn(&"the disk is full. --trash lists the local trash, and --trash-mib shrinks it");
        }

        let summary = outcome?;
        if summary.is_history_lost {
            warn(&"the drive has lost changes, as after a restore; this device has kept its files");
        }
        for path in &summary.unshared {
            warn(&format!(
                "{path} was replaced by another file. Its links and members stay with the old revision until you confirm the new one on the file's page in the app"
            ));
        }
        let SyncSummary { uploaded, downloaded, moved, deleted, .. } = summary;
        let has_news = said.as_ref() != Some(&status.notes);
        if has_news || uploaded + downloaded + moved + deleted > 0 {
            let [sent, received] = [0, 1].map(|it| traffic(device)[it] - before[it]);
            let totals = format!(
                "{uploaded} uploaded, {downloaded} downloaded, {moved} moved, {deleted} deleted; {} sent, {} received",
                HumanBytes(sent),
                HumanBytes(received)
            );
            let notes = said.insert(status.notes).iter().filter(|_| has_news);
            self.output.print(&run_json(&summary, sent, received), notes.chain([&totals]))?;
        }
        Ok(summary)
    }
}

fn run_json(summary: &SyncSummary, sent_bytes: u64, received_bytes: u64) -> Value {
    let mut run = json!(summary);
    run["sent_bytes"] = sent_bytes.into();
    run["received_bytes"] = received_bytes.into();
    run
}

fn list_trash(folder: &Path, output: Output) -> Result<(), SyncError> {
    StatusFiles::of(folder)?;
    let files = LocalTrash::open(folder)?.list()?;
    if output.json {
        let items = files.iter().map(|it| json!({ "run": it.run, "created_at": it.at.to_string(), "bytes": it.size, "path": it.path.to_string() }));
        return print([json!({ "items": items.collect::<Vec<_>>() }).to_string()]);
    }
    let mut table = Table::new(&["run", "time", "size", "path"]);
    for it in files {
        table.row(vec![it.run.to_string(), it.at.to_string(), bytes(it.size), it.path.to_string()]);
    }
    print(table.to_string().lines())
}

fn restore(
    folder: &Path,
    path: &DrivePath,
    run: Option<u64>,
    output: Output,
) -> Result<(), SyncError> {
    StatusFiles::of(folder)?;
    let restored = LocalTrash::open(folder)?.restore(path, run)?;
    if restored.is_empty() {
        let why = format!("trash_path_unknown: the trash has nothing for {path}; see --trash");
        return Err(SyncError::Setup(why));
    }
    let paths: Vec<_> = restored.iter().map(ToString::to_string).collect();
    output.print(&json!({ "restored": paths }), paths.iter().map(|it| format!("restored: {it}")))
}

/// Reads a path within the folder, whose first slash is optional.
fn within_folder(text: &str) -> Result<DrivePath, String> {
    format!("/{}", text.trim_matches('/')).parse::<DrivePath>().map_err(|it| it.to_string())
}

/// The pattern for a path that is within the folder, or will be once it is created.
fn pattern_of(path: &Path, folder: &Path) -> Option<String> {
    let resolve = |it: &Path| Some(it.canonicalize().ok()?.join(path.strip_prefix(it).ok()?));
    let path = path.ancestors().find_map(resolve)?;
    Some(format!("/{}", path.strip_prefix(folder.canonicalize().ok()?).ok()?.display()))
}

/// Prints lines, in which names cannot steer the terminal. A closed output is no failure.
fn print(lines: impl IntoIterator<Item = impl AsRef<str>>) -> Result<(), SyncError> {
    match lines.into_iter().try_for_each(|it| writeln!(io::stdout(), "{}", escaped(it.as_ref()))) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        printed => printed.map_err(at("standard output".as_ref())),
    }
}

/// Prints a warning, unless the log is on the disk that is full.
pub(crate) fn warn(what: &impl ToString) {
    writeln!(io::stderr(), "roost: warning: {}", escaped(&what.to_string())).ok();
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
