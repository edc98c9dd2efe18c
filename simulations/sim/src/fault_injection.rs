//! A seed's changes to the program itself: points that fire, and knobs with unusual values.

use std::collections::BTreeMap;

use probe::{Knob, Point, ProbeConfig};

use crate::chance::{Probability, Rng};
use crate::scenario::Scenario;

/// How many of the points fire in a seed in which any does.
const ACTIVE: Probability = Probability(250_000);

/// How many of the knobs are moved in a seed in which any is.
const MOVED: Probability = Probability(150_000);

/// The points and knobs of a seed, where the scenario does not fix them.
pub fn setting(seed: u64, scenario: &Scenario) -> ProbeConfig {
    let (mut points, mut knobs) = (points(seed), knobs(seed));
    if let Some(named) = &scenario.points {
        points.retain(|it, _| named.contains(it.name()));
    }
    if let Some(named) = &scenario.knobs {
        knobs.retain(|it, _| named.contains(it.name()));
    }
    let fixed = &scenario.fixed;
    points.extend(Point::ALL.iter().filter_map(|it| Some((*it, *fixed.points.get(it.name())?))));
    knobs.extend(Knob::ALL.iter().filter_map(|it| Some((*it, *fixed.knobs.get(it.name())?))));
    ProbeConfig { seed, mutant: None, points, knobs }
}

fn points(seed: u64) -> BTreeMap<Point, u32> {
    let mut chance = Rng::of(seed, "points");
    if chance.flips() {
        return BTreeMap::new();
    }
    let mut one = |point: &Point| {
        let odds = point.rarity() << chance.below(6);
        chance.hits(ACTIVE).then_some((*point, odds))
    };
    Point::ALL.iter().filter_map(&mut one).collect()
}

fn knobs(seed: u64) -> BTreeMap<Knob, u64> {
    let mut chance = Rng::of(seed, "knobs of the program");
    if chance.flips() {
        return BTreeMap::new();
    }
    let mut one = |knob: &Knob| {
        let value = chance.magnitude(knob.range());
        chance.hits(MOVED).then_some((*knob, value))
    };
    Knob::ALL.iter().filter_map(&mut one).collect()
}
