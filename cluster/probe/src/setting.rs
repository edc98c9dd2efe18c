//! Probe settings of a simulation, and its observations. Both are thread-local, and a simulation runs in
//! one thread.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use crate::knob::{Knob, KnobValue};
use crate::mutant::Mutant;
use crate::point::Point;
use crate::rare::Rare;

/// The configuration of probes in a simulation.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ProbeConfig {
    /// Seed of all random choices.
    pub seed: u64,
    /// The deliberate defect, if any.
    pub mutant: Option<Mutant>,
    /// Enabled points, each with N: it fires in one of N cases.
    pub points: BTreeMap<Point, u32>,
    /// Overridden knobs.
    pub knobs: BTreeMap<Knob, u64>,
}

/// The observations of the probes during a simulation.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ProbeReport {
    /// Hit count of each rare state that was reached.
    pub rare: BTreeMap<Rare, u64>,
    /// Hit count of each point that fired.
    pub fired: BTreeMap<Point, u64>,
    /// The first resource that exceeded its bound.
    pub overfull: Option<String>,
}

/// Guard that keeps a probe configuration active until it is dropped.
#[derive(Debug)]
pub struct ProbeGuard(());

const KNOBS: usize = Knob::ALL.len();
const POINTS: usize = Point::ALL.len();
const RARES: usize = Rare::ALL.len();

/// Sentinel for a knob that keeps its default.
const USUAL: u64 = u64::MAX;

thread_local! {
    static HERE: ProbeThreadState = const { ProbeThreadState {
        mutant: Cell::new(None),
        injected: Cell::new(None),
        seed: Cell::new(0),
        draws: Cell::new(0),
        is_enabled: Cell::new(false),
        odds: [const { Cell::new(0) }; POINTS],
        asked: [const { Cell::new(0) }; POINTS],
        fired: [const { Cell::new(0) }; POINTS],
        knobs: [const { Cell::new(USUAL) }; KNOBS],
        rare: [const { Cell::new(0) }; RARES],
        overfull: RefCell::new(None),
    } };
}

struct ProbeThreadState {
    mutant: Cell<Option<Mutant>>,
    /// The mutant of a scripted test, which settings do not reset.
    injected: Cell<Option<Mutant>>,
    seed: Cell<u64>,
    /// The number of random draws of the mutant.
    draws: Cell<u64>,
    /// Whether points fire now.
    is_enabled: Cell<bool>,
    /// In one of how many cases each point fires; 0: in none.
    odds: [Cell<u32>; POINTS],
    asked: [Cell<u64>; POINTS],
    fired: [Cell<u64>; POINTS],
    knobs: [Cell<u64>; KNOBS],
    rare: [Cell<u64>; RARES],
    overfull: RefCell<Option<String>>,
}

impl ProbeConfig {
    /// Activates the configuration in this thread, and clears the observations. Points do not fire before [`set_fault_injection`].
    #[must_use]
    pub fn enforce(&self) -> ProbeGuard {
        HERE.with(|here| {
            here.mutant.set(self.mutant);
            here.seed.set(self.seed);
            here.draws.set(0);
            here.is_enabled.set(false);
            for (at, point) in Point::ALL.iter().enumerate() {
                here.odds[at].set(self.points.get(point).copied().unwrap_or(0));
                here.asked[at].set(0);
                here.fired[at].set(0);
            }
            for (at, knob) in Knob::ALL.iter().enumerate() {
                here.knobs[at].set(self.knobs.get(knob).copied().unwrap_or(USUAL));
            }
            here.rare.iter().for_each(|it| it.set(0));
            here.overfull.replace(None);
        });
        ProbeGuard(())
    }
}

impl Drop for ProbeGuard {
    fn drop(&mut self) {
        HERE.with(|here| {
            here.mutant.set(None);
            here.is_enabled.set(false);
            here.knobs.iter().for_each(|it| it.set(USUAL));
        });
    }
}

/// Enables or disables the fault injection points.
pub fn set_fault_injection(is_enabled: bool) {
    HERE.with(|here| here.is_enabled.set(is_enabled));
}

/// The observations since the configuration was activated.
pub fn seen() -> ProbeReport {
    HERE.with(|here| {
        let rare = Rare::ALL.iter().copied().zip(here.rare.iter().map(Cell::get));
        let fired = Point::ALL.iter().copied().zip(here.fired.iter().map(Cell::get));
        ProbeReport {
            rare: rare.filter(|(_, count)| *count > 0).collect(),
            fired: fired.filter(|(_, count)| *count > 0).collect(),
            overfull: here.overfull.borrow().clone(),
        }
    })
}

/// Sets or clears the mutant of a scripted test.
pub(crate) fn inject(mutant: Option<Mutant>) {
    HERE.with(|here| here.injected.set(mutant));
}

/// Whether a mutant is active.
pub fn is_broken(mutant: Mutant) -> bool {
    HERE.with(|here| here.mutant.get() == Some(mutant) || here.injected.get() == Some(mutant))
}

/// Whether a mutant is active, in one of `of` cases.
pub fn is_broken_now(mutant: Mutant, of: u64) -> bool {
    is_broken(mutant)
        && HERE.with(|here| {
            here.draws.set(here.draws.get() + 1);
            mixed(here.seed.get().wrapping_add(here.draws.get())).is_multiple_of(of)
        })
}

/// Counts a hit of a rare state.
pub fn reached(rare: Rare) {
    HERE.with(|here| {
        let count = &here.rare[rare as usize];
        count.set(count.get() + 1);
    });
}

/// Whether a point fires this time. Each point has its own random stream, so its draws do not affect the others.
pub fn fires(point: Point) -> bool {
    HERE.with(|here| {
        let at = point as usize;
        let odds = here.odds[at].get();
        if odds == 0 || !here.is_enabled.get() {
            return false;
        }
        let asked = here.asked[at].get() + 1;
        here.asked[at].set(asked);
        let drawn = mixed(here.seed.get() ^ mixed(at as u64 + 1).wrapping_add(asked));
        let fires = drawn.is_multiple_of(u64::from(odds));
        here.fired[at].set(here.fired[at].get() + u64::from(fires));
        fires
    })
}

/// The value of a knob.
pub fn value<T: KnobValue>(knob: Knob, usual: T) -> T {
    let set = HERE.with(|here| here.knobs[knob as usize].get());
    if set == USUAL { usual } else { T::of(set) }
}

/// Records the fill level of a bounded resource.
pub fn filled(what: &str, filled: impl KnobCount, max: impl KnobCount) {
    let (filled, max) = (filled.count(), max.count());
    if filled > max {
        HERE.with(|here| {
            let mut first = here.overfull.borrow_mut();
            if first.is_none() {
                *first = Some(format!("{what}: {filled}, at most {max}"));
            }
        });
    }
}

/// A count, as `u64` or `usize`.
pub trait KnobCount {
    fn count(self) -> u64;
}

impl KnobCount for u64 {
    fn count(self) -> u64 {
        self
    }
}

impl KnobCount for usize {
    fn count(self) -> u64 {
        self as u64
    }
}

/// Splitmix64.
fn mixed(number: u64) -> u64 {
    let mut z = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_mutant_works_while_it_is_wanted_and_nowhere_else() {
        let setting =
            ProbeConfig { seed: 1, mutant: Some(Mutant::GapAccepted), ..ProbeConfig::default() };
        let in_force = setting.enforce();
        assert!(is_broken(Mutant::GapAccepted) && !is_broken(Mutant::RefusalEarly));
        let hits = (0..1_000).filter(|_| is_broken_now(Mutant::GapAccepted, 10)).count();
        assert!((50..200).contains(&hits), "{hits}");
        drop(in_force);
        assert!(!is_broken(Mutant::GapAccepted));
    }

    #[test]
    fn points_fire_as_often_as_they_should_and_only_when_enabled() {
        let points = BTreeMap::from([(Point::RowNotHere, 4)]);
        let _in_force = ProbeConfig { seed: 1, points, ..ProbeConfig::default() }.enforce();
        assert!((0..100).all(|_| !fires(Point::RowNotHere)));
        set_fault_injection(true);
        let fired = (0..1_000).filter(|_| fires(Point::RowNotHere)).count();
        assert!((150..350).contains(&fired), "{fired}");
        assert!((0..100).all(|_| !fires(Point::AckUnsent)));
        assert_eq!(seen().fired, BTreeMap::from([(Point::RowNotHere, fired as u64)]));
    }

    #[test]
    fn knobs_are_set_and_reset() {
        let knobs = BTreeMap::from([(Knob::ResendAfter, 7), (Knob::PageItems, 3)]);
        let in_force = ProbeConfig { knobs, ..ProbeConfig::default() }.enforce();
        let usual = Duration::from_secs(1);
        assert_eq!(value(Knob::ResendAfter, usual), Duration::from_micros(7));
        assert_eq!((value(Knob::PageItems, 9_usize), value(Knob::TurnItems, 9_usize)), (3, 9));
        drop(in_force);
        assert_eq!(value(Knob::ResendAfter, usual), usual);
    }

    #[test]
    fn what_is_seen_is_counted_once_for_each_setting() {
        let _in_force = ProbeConfig::default().enforce();
        reached(Rare::TornTailCut);
        filled("a queue", 3_usize, 3_u64);
        assert_eq!(seen().overfull, None);
        filled("a queue", 4_usize, 3_usize);
        filled("another", 9_u64, 3_u64);
        let ProbeReport { rare, overfull, .. } = seen();
        assert_eq!(rare, BTreeMap::from([(Rare::TornTailCut, 1)]));
        assert_eq!(overfull.as_deref(), Some("a queue: 4, at most 3"));
        let _in_force = ProbeConfig::default().enforce();
        assert_eq!(seen(), ProbeReport::default());
    }
}
