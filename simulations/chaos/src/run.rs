//! One fault after the other, each happening to a cluster of its own.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use tokio::runtime::Builder;
use tokio::sync::watch;
use tokio::time::Instant;
use workload::chance::Rng;

use crate::error::ChaosError;
use crate::fault::ChaosFault;
use crate::report::{ChaosReport, FaultReportRow, FaultResult};
use crate::scene::ChaosEnvironment;

/// What is to be run.
#[derive(Clone, Debug)]
pub struct ChaosPlan {
    /// The program.
    pub roost: PathBuf,
    /// Where nodes store what they store. What is left of it in the end is of faults that found something.
    pub folder: PathBuf,
    /// The faults to inject, each once.
    pub faults: Vec<&'static ChaosFault>,
    /// How long any of it is repeated after that.
    pub duration: Duration,
    /// What all choices follow from. What the machine does with them does not.
    pub seed: u64,
}

/// Runs a plan until it is done or `stopped` turns true. Calls `on_row` with each fault's result.
///
/// # Errors
///
/// [`ChaosError::Io`] and [`ChaosError::Stopped`]; what does not hold is a part of the report.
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
