//! Detection of handlers that do not return.
//!
//! A handler is charged only with its own time: what it computes, and what it sleeps outside of reads. Waiting for a
//! processor, for the disk or for a database does not count, and neither does a pause of the process or of its machine.

use std::collections::BTreeMap;
use std::fs;
use std::mem::take;
use std::os::fd::RawFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::executor::FaultCause;

use super::note::{FaultRecord, FaultSlot, ThreadNote};

pub(super) const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);

/// Most time that one sample charges. The pause of a virtual machine may look like CPU time.
const CHARGE_MAX: Duration = Duration::from_secs(1);

/// Longest run on the thread of a shard, which a run leaves at its first yield point after 5 ms. Further leaders may meet
/// the same handler until the first has restarted, and the shard has to serve again within 30 s.
const IN_PLACE_MAX: Duration = Duration::from_secs(7);

/// Longest time between two yield points of a detached run.
const STALL_MAX: Duration = Duration::from_secs(20);

/// A detached run is interrupted after this time. The longest script or bulk write takes a fraction of it.
const DETACHED_MAX: Duration = Duration::from_mins(2);

/// The unit of CPU time in `/proc` (`USER_HZ`).
const CLOCK_TICK: Duration = Duration::from_millis(10);

/// Follows the runs of one node's handlers.
pub(super) struct HangDetector {
    /// The node's file of faults, by which its runs are known.
    descriptor: RawFd,
    /// By thread and run.
    runs: BTreeMap<(PathBuf, u64), RunTime>,
}

/// What a run has taken so far.
#[derive(Default)]
struct RunTime {
    last: Option<HandlerSample>,
    total: Duration,
    since_yield: Duration,
}

#[derive(Clone, Copy)]
struct HandlerSample {
    /// Of the thread, since its start.
    cpu: Duration,
    is_asleep: bool,
    yield_count: u64,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum HangVerdict {
    InTime,
    /// It can be ended at a yield point.
    Overdue,
    /// Only the end of the process ends it.
    Hung,
}

impl HangDetector {
    pub(super) fn new(descriptor: RawFd) -> Self {
        Self { descriptor, runs: BTreeMap::new() }
    }

    /// Call it once in each [`SAMPLE_INTERVAL`]. Returns the record of a handler that hangs.
    pub(super) fn sample(&mut self) -> Option<(FaultSlot, FaultRecord)> {
        let mut before = take(&mut self.runs);
        for note in ThreadNote::all() {
            let running = note.running().filter(|it| it.destination.descriptor == self.descriptor);
            let Some(mut handler) = running else { continue };
            let id = (note.stat.clone(), handler.run);
            // Nearly every run is seen only once, and costs no system call.
            let mut time = before.remove(&id);
            if let Some(time) = &mut time
                && let Some((cpu, is_asleep)) = read_stat(&note.stat)
            {
                let is_asleep = is_asleep && !handler.is_reading;
                time.add(HandlerSample { cpu, is_asleep, yield_count: handler.yield_count });
                match time.verdict(handler.is_detached()) {
                    HangVerdict::InTime => {}
                    HangVerdict::Overdue => note.interrupt(handler.run),
                    HangVerdict::Hung => {
                        return Some((handler.destination, *handler.record(FaultCause::Timeout)));
                    }
                }
            }
            self.runs.insert(id, time.unwrap_or_default());
        }
        None
    }
}

impl RunTime {
    fn add(&mut self, sample: HandlerSample) {
        let Some(last) = self.last.replace(sample) else { return };
        let slept = if sample.is_asleep { SAMPLE_INTERVAL } else { Duration::ZERO };
        let own = sample.cpu.saturating_sub(last.cpu).clamp(slept, CHARGE_MAX);
        self.total += own;
        let has_yielded = sample.yield_count != last.yield_count;
        self.since_yield = if has_yielded { Duration::ZERO } else { self.since_yield + own };
    }

    fn verdict(&self, is_detached: bool) -> HangVerdict {
        // A handler may catch its interruption.
        let total_max = if is_detached { DETACHED_MAX + STALL_MAX } else { IN_PLACE_MAX };
        if self.total >= total_max || self.since_yield >= STALL_MAX {
            HangVerdict::Hung
        } else if self.total >= DETACHED_MAX {
            HangVerdict::Overdue
        } else {
            HangVerdict::InTime
        }
    }
}

/// The CPU time of a thread, and whether it sleeps. One that waits for the disk, or is stopped, has another state.
fn read_stat(path: &Path) -> Option<(Duration, bool)> {
    let text = fs::read_to_string(path).ok()?;
    // The name of the thread is in parentheses, and may hold anything.
    let mut fields = text.rsplit_once(')')?.1.split_ascii_whitespace();
    let is_asleep = fields.next()? == "S";
    let [user, system] = [fields.nth(10)?, fields.next()?].map(str::parse::<u32>);
    Some((CLOCK_TICK * user.ok()? + CLOCK_TICK * system.ok()?, is_asleep))
}

#[cfg(test)]
mod tests {
    use super::HangVerdict::{Hung, Overdue};
    use super::*;

    #[test]
    fn only_the_own_time_of_a_handler_counts() {
        // CPU milliseconds of each sample, asleep, with yield points, detached; the verdict, and after how many seconds.
        let cases = [
            ("an endless loop", 250, false, false, false, Some((Hung, 7))),
            ("an endless sleep", 0, true, false, false, Some((Hung, 7))),
            ("a loop that may not be detached", 250, false, true, false, Some((Hung, 7))),
            ("a tenth of a processor", 25, false, false, false, Some((Hung, 70))),
            ("a stopped thread, or a hanging disk", 0, false, false, false, None),
            ("a detached sleep", 0, true, false, true, Some((Hung, 20))),
            ("an endless loop of reads", 250, false, true, true, Some((Overdue, 120))),
            ("a script on a busy machine", 25, false, true, true, None),
        ];
        for (name, cpu_millis, is_asleep, yields, is_detached, expected) in cases {
            let mut time = RunTime::default();
            let found = (0..2_000).find_map(|n| {
                let (cpu, yield_count) =
                    (Duration::from_millis(n * cpu_millis), n * u64::from(yields));
                time.add(HandlerSample { cpu, is_asleep, yield_count });
                Some((time.verdict(is_detached), n / 4)).filter(|it| it.0 != HangVerdict::InTime)
            });
            assert_eq!(found, expected, "{name}");
        }
    }

    #[test]
    fn a_paused_machine_is_no_hang() {
        let mut time = RunTime::default();
        for cpu in [Duration::ZERO, Duration::from_hours(1)] {
            time.add(HandlerSample { cpu, is_asleep: true, yield_count: 0 });
        }
        assert_eq!(time.verdict(false), HangVerdict::InTime);
    }
}
