//! The monitoring plugin: the section `[monitoring]`, its tasks and routes, and the metrics of the host.

use std::fs::read_to_string;
use std::sync::Arc;
use std::time::Duration;

use config::{Config, Section, SettingError};
use gateway::Plugin;
use gateway::metrics::add;
use gateway::part::{Mount, OpenError, Part};
use prometheus::proto::MetricFamily;
use prometheus::{Counter, Gauge, Registry};
use runtime::client::Client;
use serde::Deserialize;

use crate::monitor::{NodeMonitor, add_chart_routes, add_figure_routes};
use crate::{evaluation, routes};

/// Adds the history of metrics, and alerts.
pub fn plugin() -> Plugin {
    Plugin::new("monitoring")
        .with(senders::plugin())
        .with(telemetry::plugin())
        .after("backup")
        .part::<Monitoring>()
}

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
        let monitor = Arc::new(NodeMonitor::open(node, interval));
        routes::add(node, &monitor);
        add_figure_routes(node, &monitor);
        add_chart_routes(node, &monitor);

        let client = node.gateway.client.clone();
        let [served, sampled, evaluated] = [0; 3].map(|_| Arc::clone(&monitor));
        client.supervisor().keep("monitoring.serve", move || Arc::clone(&served).serve());
        client.supervisor().keep("monitoring.sample", move || Arc::clone(&sampled).sample());
        let evaluate = move || evaluation::run(Arc::clone(&evaluated));
        client.supervisor().keep("monitoring.evaluate", evaluate);
        node.gateway.metrics.add_source(move || metrics(&client));
        Ok(())
    }
}

/// Clock ticks per second in `/proc` (`USER_HZ`).
const TICKS: f64 = 100.0;

/// The metrics as they are now. Those of a file in `/proc` that a sandbox hides are left out.
pub(crate) fn metrics(client: &Client) -> Vec<MetricFamily> {
    let registry = Registry::new();
    let count = |name: &str, help: &str, value: f64| {
        let counter = Counter::new(name, help).expect("sound names");
        counter.inc_by(value);
        add(&registry, counter);
    };
    let set = |name: &str, help: &str, value: f64| {
        let gauge = Gauge::new(name, help).expect("sound names");
        gauge.set(value);
        add(&registry, gauge);
    };
    if let Some((all, idle)) = read_to_string("/proc/stat").ok().and_then(|it| cpu_seconds(&it)) {
        count("roost_host_cpu_seconds_total", "Time of all processors of the machine.", all);
        let help = "Time that processors of the machine were idle, or waited for disks.";
        count("roost_host_cpu_idle_seconds_total", help, idle);
    }
    if let Some((all, used)) = read_to_string("/proc/meminfo").ok().and_then(|it| memory(&it)) {
        set("roost_host_memory_bytes", "Memory of the machine.", all);
        set("roost_host_memory_used_bytes", "Memory of the machine that is not available.", used);
    }
    let metadata = client.router().metadata();
    let counted = || metadata.nodes.keys().filter(|it| !metadata.is_evacuated(**it));
    let down = counted().filter(|it| client.node().silence(**it).is_some()).count();
    let has_majority = down == 0 || down * 2 < counted().count();
    let help = "1 if the node reaches more than half of the nodes that are not fully drained. It counts as reaching itself.";
    set("roost_majority_reachable", help, u8::from(has_majority).into());
    registry.gather()
}

/// All time of the processors, and their idle time.
fn cpu_seconds(stat: &str) -> Option<(f64, f64)> {
    // Later fields are guest time, which these eight include.
    let ticks = *numbers(stat, "cpu ")?.first_chunk::<8>()?;
    let [_, _, _, idle, waiting, ..] = ticks;
    Some((ticks.iter().sum::<f64>() / TICKS, (idle + waiting) / TICKS))
}

/// All memory, and that in use, in bytes.
fn memory(meminfo: &str) -> Option<(f64, f64)> {
    let bytes = |name| Some(numbers(meminfo, name)?.first()? * 1_024.0);
    let all = bytes("MemTotal:")?;
    Some((all, all - bytes("MemAvailable:")?))
}

/// The numbers of the line that begins with a name.
fn numbers(text: &str, name: &str) -> Option<Vec<f64>> {
    let line = text.lines().find_map(|it| it.strip_prefix(name))?;
    Some(line.split_ascii_whitespace().map_while(|it| it.parse().ok()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_proc_are_read() {
        let stat = "cpu  100 0 100 600 100 0 50 50 70 0\ncpu0 1 1 1 1 1 1 1 1 1 1\n";
        assert_eq!(cpu_seconds(stat), Some((10.0, 7.0)));
        assert_eq!(cpu_seconds("cpu  1 2\n"), None);
        let meminfo = "MemTotal:   4 kB\nMemFree:  1 kB\nMemAvailable:  3 kB\n";
        assert_eq!(memory(meminfo), Some((4_096.0, 1_024.0)));
        assert_eq!(memory("MemTotal: 4 kB\n"), None);
    }
}
