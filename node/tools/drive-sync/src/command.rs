//! Command line of `roost sync`, and its watch mode.

use std::collections::BTreeSet;
use std::fs::{self, DirEntry};
use std::io::{self, IsTerminal, Write};
use std::iter::successors;
use std::os::unix::fs::DirEntryExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use clap::Args;
use client::access::{ClusterAccess, LoginRole, account_token_file, login_folder};
use client::operate::table::{TextTable, bytes, escaped};
use drive::drive::api::{DrivePath, ShareKey, fold};
use drive::drive::reconcile::{SyncScope, key};
use entity::Backoff;
use futures::future::LocalBoxFuture;
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use notify::event::{ModifyKind, RenameMode};
use notify::{Event, EventKind, EventKindMask, RecommendedWatcher, RecursiveMode, Watcher};
use reqwest::Method;
use rustix::io::Errno;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::device::WatchEvents;
use crate::error::at;
use crate::patterns::{IgnorePatterns, read_text, remember};
use crate::remote::DriveClient;
use crate::state::{FOLDER, StatusFiles, SyncStatus, WatchConfirmation};
use crate::trash::{LocalTrash, TrashLimits};
use crate::{SyncError, SyncOptions, SyncSummary, SyncedFolder};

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
    output: SyncOutputOptions,
}

/// The form of what is printed.
#[derive(Args, Clone, Copy, Debug)]
struct SyncOutputOptions {
    /// Prints JSON: one line, or with --watch a line for each run that has news.
    #[arg(long)]
    json: bool,
}

impl SyncOutputOptions {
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
            (self.allow_deletes && status.has_held_deletes).then_some(WatchConfirmation::Deletes),
            (self.accept_patterns && status.has_changed_patterns)
                .then_some(WatchConfirmation::Patterns),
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
            Some(wanted) => Some(find(&access, wanted).await?),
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
            // A prompt at the terminal would stop all other files. A confirmation counts for one run.
            let is_confirmed = files.take_confirmation(WatchConfirmation::Deletes) && is_holding;
            if files.take_confirmation(WatchConfirmation::Patterns) && is_retaining {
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
                        while !files.is_confirmed(WatchConfirmation::Deletes)
                            && !files.is_confirmed(WatchConfirmation::Patterns)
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

    /// One run with its status. It prints nothing if it did nothing and its notes equal `said`, those printed last.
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

fn list_trash(folder: &Path, output: SyncOutputOptions) -> Result<(), SyncError> {
    StatusFiles::of(folder)?;
    let files = LocalTrash::open(folder)?.list()?;
    if output.json {
        let items = files.iter().map(|it| json!({ "run": it.run, "created_at": it.at.to_string(), "bytes": it.size, "path": it.path.to_string() }));
        return print([json!({ "items": items.collect::<Vec<_>>() }).to_string()]);
    }
    let mut table = TextTable::new(&["run", "time", "size", "path"]);
    for it in files {
        table.row(vec![it.run.to_string(), it.at.to_string(), bytes(it.size), it.path.to_string()]);
    }
    print(table.to_string().lines())
}

fn restore(
    folder: &Path,
    path: &DrivePath,
    run: Option<u64>,
    output: SyncOutputOptions,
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
fn warn(what: &impl ToString) {
    writeln!(io::stderr(), "roost: warning: {}", escaped(&what.to_string())).ok();
}

/// Prompts at the terminal, if there is one.
fn ask(deleted: usize, all: usize) -> bool {
    if !io::stdin().is_terminal() {
        return false;
    }
    eprint!("{deleted} of {all} files would be deleted. Go on? [y/N] ");
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).is_ok() && matches!(answer.trim(), "y" | "Y" | "yes")
}

// Watching: events of the file system and long polls only trigger and scope a scan. A scan decides what has changed.
//
// All pauses grow with the time that a run takes, so a large tree needs no greater share of a core than a small one.

/// Shortest period of whole scans: events get lost in large trees, and network file systems send none.
const SCAN_PERIOD_MIN: Duration = Duration::from_mins(2);

/// The period of whole scans as a multiple of a run's time, for 0.25 % of a core.
const SCAN_PERIOD_RUNS: u32 = 400;

/// Time that is assumed for a run before the first.
const RUN_TIME_FIRST: Duration = Duration::from_secs(1);

/// Upper bound of the estimated run time, which caps the period of whole scans at an hour.
const RUN_TIME_MAX: Duration = Duration::from_secs(9);

/// Time without an event before a run, so that a program can finish saving.
const SETTLING: Duration = Duration::from_millis(50);

/// Longest wait for events to settle.
const SETTLING_MAX: Duration = Duration::from_secs(1);

/// Runs that local events start without a pause. After these, as beside a growing log or a build, runs are paced.
const BURST: u32 = 10;

/// The interval of paced runs, as a multiple of a run's time.
const PACE_RUNS: u32 = 10;

/// Shortest pause before a paced or repeated run.
const PAUSE_MIN: Duration = Duration::from_secs(2);

/// Longest pause after an error, unless the pace is slower.
const ERROR_PAUSE_MAX: Duration = Duration::from_secs(30);

/// How long one request waits for changes of the drive, in seconds.
const WAIT_SECONDS: u32 = 50;

/// Time after which its connection counts as dead, as when a laptop has changed its network.
const WAIT_MAX: Duration = Duration::from_secs(70);

/// Pause between long polls, which changes elsewhere in the drive may end early.
const POLL_PAUSE: Duration = Duration::from_millis(200);

/// Most renames that are noted between runs. They are only hints.
const RENAMES_MAX: usize = 10_000;

/// The events of a folder, and the schedule of its runs.
pub(crate) struct FolderWatcher {
    root: PathBuf,
    notifier: RecommendedWatcher,
    /// The folders directly in the root, with their inodes.
    folders: BTreeSet<(PathBuf, u64)>,
    seen: Arc<Notify>,
    events: watch::Sender<WatchEvents>,
    /// The patterns of the last whole scan.
    patterns: watch::Sender<IgnorePatterns>,
    began: Instant,
    /// An estimate of the time of a run with whole scans, without transfers.
    run_time: Duration,
    /// The estimated time of the last run, which may have been scoped.
    last_time: Duration,
    /// When the next whole scan is due.
    scans_at: Instant,
    /// When the burst is fully available again (the generic cell rate algorithm).
    rested_at: Instant,
    /// How often in a row a run was repeated.
    retries: u32,
}

impl FolderWatcher {
    pub(crate) fn of(device: &mut SyncedFolder) -> Result<Self, SyncError> {
        let folder = &device.options.folder;
        let (root, seen) = (folder.canonicalize().map_err(at(folder))?, Arc::new(Notify::new()));
        let (sender, renames) = mpsc::channel(RENAMES_MAX);
        device.renames = Some(renames);
        let (patterns, current) = watch::channel(IgnorePatterns::default());
        let (prefix, wake) = (root.clone(), Arc::clone(&seen));
        let (events, pending) = watch::channel(WatchEvents::default());
        device.outside.events = Some(pending);
        let reporter = events.clone();
        let handle = move |event: notify::Result<Event>| {
            // An error, or an event without a path, says that events were lost.
            let (has_failed, event) = (event.is_err(), event.unwrap_or_default());
            let is_lost = event.paths.is_empty() || event.need_rescan();
            let Event { kind, paths, .. } = event;
            let paths: Vec<_> = paths.iter().map(|it| relative(it, &prefix)).collect();
            let mut is_wanted = is_lost;
            reporter.send_modify(|events| {
                events.has_gaps |= has_failed;
                if is_lost {
                    events.scope.widen();
                }
                for path in &paths {
                    // An ignored path starts no run, but the next run may have to report it.
                    let ignored = path.as_ref().and_then(|it| ignored_at(it, &current.borrow()));
                    is_wanted |= ignored.is_none();
                    events.scope.add(&ignored.as_ref().or(path.as_ref()).map_or_default(key));
                }
            });
            if !is_wanted {
                return;
            }
            if kind == EventKind::Modify(ModifyKind::Name(RenameMode::Both))
                && let [Some(from), Some(to)] = &paths[..]
            {
                sender.try_send((from.clone(), to.clone())).ok();
            }
            wake.notify_one();
        };
        let failed = |error| SyncError::Setup(format!("the folder cannot be watched: {error}"));
        // A run may wait for a program to close a file.
        let kinds = EventKindMask::CORE | EventKindMask::ACCESS_CLOSE;
        let config = notify::Config::default().with_follow_symlinks(false).with_event_kinds(kinds);
        let mut notifier = RecommendedWatcher::new(handle, config).map_err(failed)?;
        notifier.watch(&root, RecursiveMode::NonRecursive).map_err(failed)?;
        let (began, (folders, retries)) = (Instant::now(), Default::default());
        let (run_time, rested_at) = (RUN_TIME_FIRST, began);
        Ok(Self {
            root,
            notifier,
            folders,
            seen,
            events,
            patterns,
            began,
            run_time,
            last_time: run_time,
            scans_at: began,
            rested_at,
            retries,
        })
    }

    /// Prepares a run, and returns the scope to scan.
    pub(crate) fn begin(&mut self) -> SyncScope {
        self.began = Instant::now();
        let mut scope =
            if self.began < self.scans_at { SyncScope::empty() } else { SyncScope::default() };
        // One recursive watch would spend the system's limited watches on the trash too. The run reports an unreadable root.
        let is_wanted =
            |it: &DirEntry| it.file_name() != FOLDER && it.file_type().is_ok_and(|it| it.is_dir());
        let entries = fs::read_dir(&self.root).into_iter().flatten().flatten();
        let folders: BTreeSet<_> =
            entries.filter(is_wanted).map(|it| (it.path(), it.ino())).collect();
        for (gone, _) in self.folders.difference(&folders) {
            // The watch of a deleted folder has ended by itself.
            self.notifier.unwatch(gone).ok();
        }
        let active = self.notifier.watched_paths().into_iter().flatten();
        let active: BTreeSet<_> = active.map(|it| it.path).collect();
        for folder in folders.iter().filter(|it| !active.contains(&it.0)) {
            scope.add(&relative(&folder.0, &self.root).as_ref().map_or_default(key));
            if let Err(error) = self.notifier.watch(&folder.0, RecursiveMode::Recursive) {
                self.events.send_modify(|it| it.has_gaps |= folder.0.exists());
                if !self.folders.contains(folder) {
                    warn(&format!(
                        "only scans find the changes in {}: {error}",
                        folder.0.display()
                    ));
                }
            }
        }
        self.folders = folders;
        self.events.send_modify(|events| {
            scope.include(&std::mem::replace(&mut events.scope, SyncScope::empty()));
            if events.has_gaps {
                scope.widen();
            }
        });
        scope
    }

    /// Pauses after a run that has failed.
    async fn back_off(&mut self) {
        sleep(Backoff::new(PAUSE_MIN, self.pace().max(ERROR_PAUSE_MAX)).delay(self.retries)).await;
        self.retries = self.retries.saturating_add(1);
    }

    /// Waits after a run until either side may have changed, or the files that the run `is_waiting` for may be free.
    pub(crate) async fn next(&mut self, device: &mut SyncedFolder, is_waiting: bool) {
        // One long transfer says little about the next run.
        self.last_time = self.began.elapsed().min(self.run_time * 2).min(RUN_TIME_MAX);
        if device.scope.is_whole() {
            self.patterns.send_replace(device.patterns.clone());
            self.run_time = self.last_time;
            self.scans_at = Instant::now() + SCAN_PERIOD_MIN.max(self.run_time * SCAN_PERIOD_RUNS);
        }
        let pace = self.pace();
        let period = self.scans_at.saturating_duration_since(Instant::now()).max(pace);
        let pause =
            if is_waiting { Backoff::new(pace, period).delay(self.retries) } else { period };
        let pause = device.save_gap_left(self.began).map_or(pause, |it| it.max(pace).min(pause));
        self.retries = if is_waiting { self.retries.saturating_add(1) } else { 0 };
        let (seen, rested_at) = (&self.seen, &mut self.rested_at);
        let local = async {
            seen.notified().await;
            let now = Instant::now();
            let debt = rested_at.saturating_duration_since(now).min(pace * BURST);
            *rested_at = now + debt + pace;
            sleep((debt + pace).saturating_sub(pace * BURST)).await;
            let quiet = async { while timeout(SETTLING, seen.notified()).await.is_ok() {} };
            timeout(SETTLING_MAX, quiet).await.unwrap_or_default();
        };
        let remote = async {
            let mut cursor = device.state.cursor;
            while let Some(from) = cursor
                && let Ok(Ok(page)) = timeout(WAIT_MAX, device.changes(from, WAIT_SECONDS)).await
            {
                if !page.items.is_empty() || page.has_more {
                    return;
                }
                cursor = Some(page.next);
                sleep(POLL_PAUSE).await;
            }
            // The run that follows meets the error again, and reports it.
            sleep(pace).await;
        };
        tokio::select! {
            () = local => {}
            () = remote => {}
            () = sleep(pause) => {}
        }
    }

    fn pace(&self) -> Duration {
        PAUSE_MIN.max(self.last_time * PACE_RUNS)
    }
}

/// The path of a file below the root, unless the drive would refuse it.
fn relative(file: &Path, root: &Path) -> Option<DrivePath> {
    format!("/{}", file.strip_prefix(root).ok()?.to_str()?).parse().ok()
}

/// The highest ignored folder above a path, or else the path if it is ignored both as a file and as a folder.
fn ignored_at(path: &DrivePath, patterns: &IgnorePatterns) -> Option<DrivePath> {
    let all = successors(Some(path.clone()), |it| Some(it.split()?.0));
    all.filter(|it| !it.is_root() && patterns.is_ignored(it, true))
        .filter(|it| it != path || patterns.is_ignored(it, false))
        .last()
}

/// Most pages of shares that are searched for a name.
const PAGES_MAX: usize = 1_000;

#[derive(Deserialize)]
struct SharePageBody {
    items: Vec<ShareBody>,
    next: Option<String>,
}

#[derive(Deserialize)]
struct ShareBody {
    #[serde(rename = "share")]
    key: ShareKey,
    name: String,
    #[serde(default)]
    is_file: bool,
}

/// The one folder with this name or key among those that are shared with the account.
pub(crate) async fn find(access: &ClusterAccess, wanted: &str) -> Result<ShareKey, SyncError> {
    let remote = DriveClient::new(access, ProgressBar::hidden())?;
    let (mut all, mut cursor) = (Vec::new(), None);
    for _ in 0..PAGES_MAX {
        let page: SharePageBody =
            remote.query(Method::GET, "shares", &[("cursor", cursor)]).await?;
        all.extend(page.items);
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }
    // A stranger could name a folder after the key of another.
    let key = wanted.parse::<ShareKey>().ok();
    let fits =
        |it: &ShareBody| key.map_or_else(|| fold(&it.name) == fold(wanted), |key| key == it.key);
    let is_file = all.extract_if(.., |it| it.is_file).filter(fits).count() > 0;
    let (found, others): (Vec<_>, Vec<_>) = all.into_iter().partition(fits);
    let (why, listed) = match &found[..] {
        [only] => return Ok(only.key),
        [] if is_file => (
            "share_unknown: that is a single file; open it in the app. The shared folders are",
            &others,
        ),
        [] => ("share_unknown: no such folder is shared with you. These are", &others),
        _ => ("share_ambiguous: several folders have this name. Use a key", &found),
    };
    let listed: Vec<_> = listed.iter().map(|it| format!("{:?} ({})", it.name, it.key)).collect();
    Err(SyncError::Setup(format!("{why}: [{}]", listed.join(", "))))
}
