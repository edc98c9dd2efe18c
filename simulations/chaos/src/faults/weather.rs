//! Packets between nodes are lost, delayed, reordered, duplicated and corrupted.

use std::time::Duration;

use workload::chance::Probability;

use crate::cluster::NetworkMode;
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest};
use crate::error::ChaosError;
use crate::relay::{FAIR, NetworkFaults};

/// Duration of each set of network faults.
const DURATION: Duration = Duration::from_secs(10);

/// One percent in parts per million.
const PERCENT: u32 = 10_000;

const WEATHERS: [(&str, NetworkFaults); 6] = [
    ("5 % lost", NetworkFaults { lost: Probability(5 * PERCENT), ..FAIR }),
    ("5 % doubled", NetworkFaults { doubled: Probability(5 * PERCENT), ..FAIR }),
    ("1 % damaged", NetworkFaults { damaged: Probability(PERCENT), ..FAIR }),
    ("10 % overtaken", NetworkFaults { overtaken: Probability(10 * PERCENT), ..FAIR }),
    ("50 to 300 ms late", NetworkFaults { delay_micros: (50_000, 300_000), ..FAIR }),
    ("30 % lost", NetworkFaults { lost: Probability(30 * PERCENT), ..FAIR }),
];

pub(super) const WEATHER: ChaosFault = ChaosFault {
    name: "weather",
    about: "what nodes send each other is lost, doubled, damaged, late and overtaken",
    network_mode: NetworkMode::Relays,
    passing: &[],
    unnoticed: false,
    possible: || Ok(()),
    inject,
};

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    for (name, weather) in WEATHERS {
        let before = target.terms()?;
        target.phase(name);
        target.relays()?.change(weather);
        target.rest(DURATION)?;
        target.relays()?.change(FAIR);
        target.served()?;
        let after = target.terms()?;
        target.note(format!("{name}: {} new terms of shards", after.saturating_sub(before)));
    }
    Ok(())
}
