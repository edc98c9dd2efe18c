//! Fuzz targets, and the loop that feeds them inputs.

use std::collections::hash_map::RandomState;
use std::hash::BuildHasher;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{env, io, process};

use crate::checks::{FuzzFailure, watch};
use crate::corpus::{self, CorpusLine};
use crate::coverage::CoverageMap;
use crate::guard::HangGuard;
use crate::mutation::{Xorshift64, mutate};

/// Most attempts to shorten a failing input.
const CUTS_MAX: u32 = 2_000;

/// Most inputs that are kept in the source for one target, and most bytes of all of them.
const KEPT_MAX: (usize, usize) = (48, 8_192);

struct FuzzOptions {
    /// Duration of the run. Without one, it tries the same inputs each time.
    duration: Option<Duration>,
    /// Whether the inputs that are found replace those in the source.
    keeps: bool,
}

struct FuzzRun<'a, C> {
    target: &'a FuzzTarget,
    check: &'a C,
    guard: HangGuard,
    reached: CoverageMap,
    inputs: Vec<Vec<u8>>,
    tried: u64,
}

/// Fuzzes a target. The error describes the failure and its input.
pub fn fuzz_target(target: &FuzzTarget, check: &impl Fn(&[u8])) -> Result<(), String> {
    let order = FuzzOptions::given()?;
    let _alone = FuzzRunLock::new()?;
    let mut fuzz_target = FuzzRun {
        target,
        check,
        guard: HangGuard::new(target.name),
        reached: CoverageMap::default(),
        inputs: Vec::new(),
        tried: 0,
    };
    let kept = corpus::read(&corpus::kept(target.name)).map_err(|it| it.to_string())?;
    let mut first = [vec![Vec::new()], target.seeds.clone(), kept].concat();
    if order.duration.is_some() {
        first.extend(corpus::read(&corpus::found(target.name)).map_err(|it| it.to_string())?);
    }
    for input in first {
        fuzz_target.attempt(&input)?;
        fuzz_target.inputs.push(input);
    }
    fuzz_target.go_on(&order)?;
    fuzz_target.keep(&order).map_err(|it| it.to_string())
}

impl FuzzOptions {
    #[expect(clippy::disallowed_methods, reason = "whoever runs it says for how long")]
    fn given() -> Result<Self, String> {
        let seconds = env::var("ROOST_FUZZ_SECONDS").ok();
        let seconds = seconds.map(|it| it.parse().map_err(|error| format!("{it}: {error}")));
        let duration = seconds.transpose()?.map(Duration::from_secs);
        Ok(Self { duration, keeps: env::var("UPDATE_CORPUS").is_ok_and(|it| it == "1") })
    }
}

impl<C: Fn(&[u8])> FuzzRun<'_, C> {
    #[expect(clippy::disallowed_methods, reason = "a person's time is limited")]
    fn go_on(&mut self, order: &FuzzOptions) -> Result<(), String> {
        let began = Instant::now();
        let mut chance = Xorshift64::of(
            order.duration.map_or(0, |_| RandomState::new().hash_one(process::id())),
        );
        while order.duration.map_or(self.tried < self.target.inputs, |it| began.elapsed() < it) {
            let input = self.next(&mut chance);
            if self.attempt(&input)? > 0 {
                self.inputs.push(input);
            }
        }
        if order.duration.is_some() {
            let (name, tried, kept) = (self.target.name, self.tried, self.inputs.len());
            let counted = if CoverageMap::is_counted() { "" } else { "; nothing was counted" };
            eprintln!(
                "{name}: {tried} inputs, {} places, {kept} kept{counted}",
                self.reached.count()
            );
        }
        Ok(())
    }

    /// Mutates an input of the corpus, preferably a recent one.
    fn next(&self, chance: &mut Xorshift64) -> Vec<u8> {
        /// Number of inputs that count as recent.
        const LAST: usize = 16;
        let all = &self.inputs[..];
        let last = &all[all.len().saturating_sub(LAST)..];
        let of = if chance.below(3) == 0 { last } else { all };
        let mut input = chance.pick(of).cloned().unwrap_or_default();
        let other = chance.pick(all).map_or(&[][..], |it| it);
        mutate(&mut input, other, self.target.bytes_max, chance);
        input
    }

    /// Tries an input, and returns the amount of its new coverage.
    fn attempt(&mut self, input: &[u8]) -> Result<usize, String> {
        self.tried += 1;
        self.guard.next(input);
        let (mut watched, growth) = (Ok(()), self.target.growth);
        let new = self.reached.add(&mut || watched = watch(self.check, input, growth));
        match watched {
            Ok(()) => Ok(new),
            Err(failure) => Err(self.failure(input.to_vec(), failure)),
        }
    }

    /// Minimizes a failing input, and describes the failure.
    fn failure(&self, mut input: Vec<u8>, mut failure: FuzzFailure) -> String {
        let (mut piece, mut cuts) = (input.len().div_ceil(2), 0);
        while piece > 0 && cuts < CUTS_MAX {
            let mut at = 0;
            while at < input.len() && cuts < CUTS_MAX {
                let mut shorter = input.clone();
                drop(shorter.drain(at..(at + piece).min(input.len())));
                cuts += 1;
                self.guard.next(&shorter);
                match watch(self.check, &shorter, self.target.growth) {
                    Err(other) if other.is_like(&failure) => (input, failure) = (shorter, other),
                    Ok(()) | Err(_) => at += piece,
                }
            }
            piece /= 2;
        }
        let (name, file) = (self.target.name, corpus::kept(self.target.name));
        format!("{name} {failure}\n  {}\nKeep it in {}", CorpusLine(&input), file.display())
    }

    /// Saves the inputs for the next run and, on request, stores in the source the shortest ones that reach all
    /// coverage.
    fn keep(mut self, order: &FuzzOptions) -> io::Result<()> {
        if order.duration.is_none() || !CoverageMap::is_counted() {
            return Ok(());
        }
        corpus::write(&corpus::found(self.target.name), &self.inputs)?;
        if !order.keeps {
            return Ok(());
        }
        self.reached = CoverageMap::default();
        for seed in &self.target.seeds {
            self.reached.add(&mut || (self.check)(seed));
        }
        let (mut kept, mut bytes) = (Vec::new(), 0);
        self.inputs.sort_by(|one, other| (one.len(), one).cmp(&(other.len(), other)));
        for input in self.inputs {
            self.guard.next(&input);
            let is_new = self.reached.add(&mut || (self.check)(&input)) > 0;
            if is_new && kept.len() < KEPT_MAX.0 && bytes + input.len() <= KEPT_MAX.1 {
                bytes += input.len();
                kept.push(input);
            }
        }
        corpus::write(&corpus::kept(self.target.name), &kept)
    }
}

/// Excludes other runs: coverage counters are shared by all threads.
struct FuzzRunLock;

static IS_TAKEN: AtomicBool = AtomicBool::new(false);

impl FuzzRunLock {
    fn new() -> Result<Self, String> {
        if CoverageMap::is_counted() && IS_TAKEN.swap(true, Ordering::Relaxed) {
            return Err("where places are counted, run one test after the other".to_owned());
        }
        Ok(Self)
    }
}

impl Drop for FuzzRunLock {
    fn drop(&mut self) {
        IS_TAKEN.store(false, Ordering::Relaxed);
    }
}

/// A decoder of untrusted bytes, with its limits.
#[derive(Clone, Debug)]
pub struct FuzzTarget {
    pub(crate) name: &'static str,
    pub(crate) seeds: Vec<Vec<u8>>,
    pub(crate) bytes_max: usize,
    pub(crate) growth: usize,
    pub(crate) inputs: u64,
}

/// A target; its name is that of its file in `simulations/fuzz/corpus`.
pub fn target(name: &'static str) -> FuzzTarget {
    FuzzTarget { name, seeds: Vec::new(), bytes_max: 4_096, growth: 64, inputs: 10_000 }
}

impl FuzzTarget {
    /// Initial inputs besides those of its file: valid ones, and edge cases.
    #[must_use]
    pub fn seeds(mut self, seeds: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Self {
        self.seeds.extend(seeds.into_iter().map(|it| it.as_ref().to_vec()));
        self
    }

    /// Most bytes of an input. 4096 unless said otherwise.
    #[must_use]
    pub fn bytes_max(mut self, bytes_max: usize) -> Self {
        self.bytes_max = bytes_max;
        self
    }

    /// Most bytes of memory that may be held at one moment for each byte of input, beside 64 KiB. 64
    /// unless said otherwise.
    #[must_use]
    pub fn growth(mut self, growth: usize) -> Self {
        self.growth = growth;
        self
    }

    /// Inputs that are tried when no duration is given. 10,000 unless said otherwise: a slow decoder gets as many as
    /// take about two seconds.
    #[must_use]
    pub fn inputs(mut self, inputs: u64) -> Self {
        self.inputs = inputs;
        self
    }

    /// Tries inputs: random ones for as many seconds as `ROOST_FUZZ_SECONDS` says, or without it the same
    /// [inputs](Self::inputs) each time.
    ///
    /// # Panics
    ///
    /// With the input, when `check` panics, takes long, or holds too much memory.
    pub fn run(self, check: impl Fn(&[u8])) {
        if let Err(failure) = fuzz_target(&self, &check) {
            panic!("{failure}");
        }
    }
}
