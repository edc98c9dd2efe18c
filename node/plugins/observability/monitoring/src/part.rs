//! The part: the section `[monitoring]`, tasks, metrics and routes.

use std::sync::Arc;
use std::time::Duration;

use config::{Config, Section, SettingError};
use gateway::part::{Mount, OpenError, Part};
use serde::Deserialize;

use crate::monitor::Monitor;
use crate::{charts, evaluation, figures, host, routes};

const SECTION: Section = Section::table("monitoring");

/// Longest interval, in seconds: each step of the history gets a sample, even if one is late.
const INTERVAL_SECONDS_MAX: u32 = 15;

/// Keeps the history of metrics, and evaluates alerting rules.
#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Monitoring {
    interval_seconds: u32,
}

impl Default for Monitoring {
    fn default() -> Self {
        Self { interval_seconds: INTERVAL_SECONDS_MAX }
    }
}

impl Part for Monitoring {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let read: Self = SECTION.read(config)?;
        if !(1..=INTERVAL_SECONDS_MAX).contains(&read.interval_seconds) {
            let why = format!("interval_seconds: expected 1 to {INTERVAL_SECONDS_MAX}");
            return Err(SECTION.refuse(why));
        }
        Ok(read)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let interval = Duration::from_secs(self.interval_seconds.into());
        let monitor = Arc::new(Monitor::open(node, interval));
        routes::add(node, &monitor);
        figures::add(node, &monitor);
        charts::add(node, &monitor);

        let client = node.gateway.client.clone();
        let [served, sampled, evaluated] = [0; 3].map(|_| Arc::clone(&monitor));
        client.supervisor().keep("monitoring.serve", move || Arc::clone(&served).serve());
        client.supervisor().keep("monitoring.sample", move || Arc::clone(&sampled).sample());
        let evaluate = move || evaluation::run(Arc::clone(&evaluated));
        client.supervisor().keep("monitoring.evaluate", evaluate);
        node.gateway.metrics.add_source(move || host::metrics(&client));
        Ok(())
    }
}
