//! The command line: runs each fault on a cluster of its own.

use std::collections::BTreeSet;
use std::env::{args_os, current_exe};
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use tokio::runtime::Builder;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::time::Instant;
use workload::chance::Rng;

use crate::cluster_under_test::{ChaosEnvironment, ChaosFault};
use crate::error::ChaosError;
use crate::faults::FAULTS;
use crate::report::{ChaosReport, FaultReportRow, FaultResult};
use crate::wires;

/// Lets things go wrong around real processes of roost, under load, and checks what is left.
#[derive(Debug, Parser)]
#[command(name = "chaos", version, arg_required_else_help = true, after_help = EXAMPLES)]
pub struct Cli {
    #[command(subcommand)]
    command: ChaosCommand,
}

const EXAMPLES: &str = "\
Examples:
  chaos list
  chaos run --fault fsync,full
  chaos run --minutes 60 --report report.md";

#[derive(Debug, Subcommand)]
enum ChaosCommand {
    /// Lets things go wrong, each of them once; exits with 1 when something does not hold, or nothing can be done here.
    #[command(after_help = OF_RUN)]
    Run(ChaosRunArguments),
    /// Says what can go wrong, and what of it this machine cannot do.
    #[command(after_help = OF_LIST)]
    List,
}

const OF_RUN: &str = "\
Examples:
  chaos run
  chaos run --fault fsync,full
  chaos run --minutes 60 --report report.md
  chaos run --fault clock --seed 9104";

const OF_LIST: &str = "\
Examples:
  chaos list";

#[derive(Args, Debug)]
struct ChaosRunArguments {
    /// What is to go wrong, by name, with commas between [default: all]
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    fault: Vec<String>,
    /// Goes on for so long, with any of it.
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    minutes: u64,
    /// Where to write what came of it, as Markdown.
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// What all choices follow from [default: one by chance]
    #[arg(long, value_name = "NUMBER")]
    seed: Option<u64>,
    /// The program [default: `roost` next to this one]
    #[arg(long, value_name = "FILE")]
    roost: Option<PathBuf>,
    /// Where nodes store what they store. What is left is of faults that found something.
    #[arg(long, value_name = "DIR", default_value = "target/chaos")]
    folder: PathBuf,
}

impl Cli {
    /// Runs the command. Returns whether all invariants held.
    pub fn run(self) -> Result<bool, ChaosError> {
        // Enters private network and mount namespaces. Only some faults need them, and they harm no other.
        if !wires::is_here() && wires::possible().is_ok() {
            let program = current_exe().map_err(ChaosError::io("this program"))?;
            let arguments: Vec<_> = args_os().skip(1).collect();
            return Err(wires::enter(&program, &arguments));
        }
        match self.command {
            ChaosCommand::Run(run) => run.run(),
            ChaosCommand::List => list().map(|()| true),
        }
    }
}

impl ChaosRunArguments {
    fn run(self) -> Result<bool, ChaosError> {
        let plan = self.plan()?;
        let (stop, stopped) = watch::channel(false);
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.map_err(ChaosError::io("threads"))?;
        let entered = runtime.enter();
        let of = |kind| signal(kind).map_err(ChaosError::io("signals"));
        let (mut interrupt, mut terminate) =
            (of(SignalKind::interrupt())?, of(SignalKind::terminate())?);
        drop(entered);
        let mut work = tokio::task::JoinSet::new();
        work.spawn_on(
            async move {
                tokio::select! {
                    _ = interrupt.recv() => {}
                    _ = terminate.recv() => {}
                }
                stop.send_replace(true);
            },
            runtime.handle(),
        );
        eprintln!("chaos: seed {}", plan.seed);
        let mut on_row = |row: &FaultReportRow| eprintln!("{row}");
        let report = run(&plan, &stopped, &mut on_row)?;
        say(&report.to_string())?;
        if let Some(file) = &self.report {
            let named = ChaosError::io(file.display().to_string());
            fs::write(file, report.to_string()).map_err(named)?;
        }
        let is_sound = report.violations().next().is_none();
        if !is_sound {
            eprintln!("chaos: what is left of it is in {}", plan.folder.display());
        }
        if !report.has_happened() {
            eprintln!("chaos: this machine can do none of it, so nothing is proven");
        }
        Ok(is_sound && report.has_happened())
    }

    fn plan(&self) -> Result<ChaosPlan, ChaosError> {
        let known: BTreeSet<_> = FAULTS.iter().map(|it| it.name).collect();
        if let Some(unknown) = self.fault.iter().find(|it| !known.contains(it.as_str())) {
            return Err(ChaosError::broken(format!("there is no fault {unknown}: see chaos list")));
        }
        let is_wanted = |it: &&&'static ChaosFault| {
            self.fault.is_empty() || self.fault.iter().any(|name| name == it.name)
        };
        let faults = FAULTS.iter().filter(is_wanted).copied().collect();
        let beside = || Ok(current_exe()?.with_file_name("roost"));
        let roost = self.roost.clone().map_or_else(beside, Ok);
        let roost = roost.and_then(|it: PathBuf| it.canonicalize());
        let roost = roost.map_err(ChaosError::io("the program roost (see --roost)"))?;
        let named = || ChaosError::io(self.folder.display().to_string());
        fs::create_dir_all(&self.folder).map_err(named())?;
        let folder = self.folder.canonicalize().map_err(named())?;
        let duration = Duration::from_secs(60 * self.minutes);
        let seed = self.seed.unwrap_or_else(|| std::process::id().into());
        Ok(ChaosPlan { roost, folder, faults, duration, seed })
    }
}

fn list() -> Result<(), ChaosError> {
    for fault in FAULTS {
        let can = match (fault.possible)() {
            Ok(()) => String::new(),
            Err(why) => format!(" (SKIP: {why})"),
        };
        say(&format!("{:12} {}{can}\n", fault.name, fault.about))?;
    }
    Ok(())
}

fn say(text: &str) -> Result<(), ChaosError> {
    io::stdout().write_all(text.as_bytes()).map_err(ChaosError::io("the output"))
}

#[derive(Clone, Debug)]
pub struct ChaosPlan {
    pub roost: PathBuf,
    /// The nodes' data folder. Only the data of faults that found a violation is kept.
    pub folder: PathBuf,
    /// The faults to inject, each once.
    pub faults: Vec<&'static ChaosFault>,
    /// How long random faults are repeated after that.
    pub duration: Duration,
    /// The seed of all random choices. The machine's timing stays nondeterministic.
    pub seed: u64,
}

/// Runs a plan until it is done or `stopped` turns true. Calls `on_row` with each fault's result.
///
/// # Errors
///
/// [`ChaosError::Io`] and [`ChaosError::Stopped`]. Violations are part of the report.
pub fn run(
    plan: &ChaosPlan,
    stopped: &watch::Receiver<bool>,
    on_row: &mut dyn FnMut(&FaultReportRow),
) -> Result<ChaosReport, ChaosError> {
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.map_err(ChaosError::io("threads"))?;
    let (began, mut report) = (Instant::now(), ChaosReport { seed: plan.seed, rows: Vec::new() });
    let mut chance = Rng::of(plan.seed, "chaos");
    for round in 0.. {
        let fault = match plan.faults.get(round) {
            Some(fault) => *fault,
            None if began.elapsed() < plan.duration => *chance.pick(&plan.faults),
            None => break,
        };
        let came = if let Err(why) = (fault.possible)() {
            FaultResult::Skipped(why)
        } else {
            let folder = plan.folder.join(format!("{}-{round}", fault.name));
            clear(&folder)?;
            let (roost, stopped) = (&*plan.roost, stopped.clone());
            let stage = ChaosEnvironment { roost, folder: &folder, runtime: &runtime, stopped };
            let happened = stage.play(fault, Rng::of(chance.draw(), fault.name))?;
            if happened.is_sound() {
                clear(&folder)?;
            }
            FaultResult::Happened(happened)
        };
        let row = FaultReportRow { fault: fault.name, came };
        on_row(&row);
        report.add(row);
    }
    Ok(report)
}

fn clear(folder: &Path) -> Result<(), ChaosError> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(ChaosError::Io(folder.display().to_string(), error))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}
