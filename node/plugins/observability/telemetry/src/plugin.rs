//! The telemetry plugin, and the section `[telemetry]`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::operate::logs::LogsArgs;
use config::{Config, Section, SettingError};
use gateway::Plugin;
use gateway::part::{Mount, OpenError, Part};
use outbound::Egress;
use runtime::tracer::TraceSampling;
use serde::Deserialize;

use crate::export::{self, ExportTarget};
use crate::otlp::TelemetrySignal;
use crate::recorder::{FOLDER, TelemetryRecorder};
use crate::search::Telemetry;
use crate::store::TelemetryRetention;
use crate::{intake, jaeger, routes};

/// Adds stored logs and traces, their export, and the command `logs`.
pub fn plugin() -> Plugin {
    let about = "Searches and follows the logs of all nodes.";
    Plugin::new("telemetry")
        .after("proxy")
        .log_layer(crate::TelemetryLogLayer)
        .part::<TelemetryPart>()
        .command("logs", about, LogsArgs::run)
}

const SECTION: Section = Section::table("telemetry");

/// Records, receives, searches and exports traces and logs.
#[derive(Debug)]
pub struct TelemetryPart {
    settings: TelemetrySection,
    receiver: Option<ExportTarget>,
}

/// The section; `config/roost.toml` explains it.
#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct TelemetrySection {
    traces_per_second: u32,
    continued_traces_per_second: u32,
    slow_ms: u32,
    disk_mib: u32,
    retention_days: u32,
    /// Refused unless it is empty, with the name of its replacement.
    ingest_token: String,
    export_url: String,
    export_headers: BTreeMap<String, String>,
}

impl Default for TelemetrySection {
    fn default() -> Self {
        Self {
            traces_per_second: 5,
            continued_traces_per_second: 100,
            slow_ms: 1_000,
            disk_mib: 1_024,
            retention_days: 7,
            ingest_token: String::new(),
            export_url: String::new(),
            export_headers: BTreeMap::new(),
        }
    }
}

impl Part for TelemetryPart {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let it: TelemetrySection = SECTION.read(config)?;
        let numbers = [
            ("traces_per_second", it.traces_per_second, 0, 100_000),
            ("continued_traces_per_second", it.continued_traces_per_second, 0, 100_000),
            ("slow_ms", it.slow_ms, 1, 300_000),
            ("disk_mib", it.disk_mib, 2, 65_536),
            ("retention_days", it.retention_days, 1, 365),
        ];
        if let Some((name, _, min, max)) = numbers.iter().find(|it| !(it.2..=it.3).contains(&it.1))
        {
            return Err(SECTION.refuse(format_args!("{name}: expected {min} to {max}")));
        }
        if !it.ingest_token.is_empty() {
            let why = "ingest_token: remove it, and send a key from `roost keys create NAME --scope ingest`";
            return Err(SECTION.refuse(why));
        }
        let receiver = ExportTarget::new(&it.export_url, &it.export_headers);
        Ok(Self { receiver: receiver.map_err(|why| SECTION.refuse(why))?, settings: it })
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let (it, client) = (self.settings, node.gateway.client.clone());
        // Half for each signal: a flood of spans does not evict the logs.
        let bytes = (u64::from(it.disk_mib) << 20) / 2;
        let age = Duration::from_hours(24) * it.retention_days;
        let folder = node.config.data.join(FOLDER);
        let recorder =
            TelemetryRecorder::open(&node.gateway, node.config, TelemetryRetention { bytes, age });
        let recorder =
            recorder.map_err(|error| OpenError::Io(folder.display().to_string(), error))?;
        let telemetry = Telemetry(Arc::new(recorder));
        client.tracer().start(TraceSampling {
            new_per_second: it.traces_per_second,
            continued_per_second: it.continued_traces_per_second,
            slow: Duration::from_millis(it.slow_ms.into()),
            seed: boot::world::chance(),
        });

        let (recorder, searched) = (Arc::clone(&telemetry.0), telemetry.clone());
        client.supervisor().keep("telemetry.record", move || Arc::clone(&recorder).run());
        client.supervisor().keep("telemetry.search", move || searched.clone().serve());
        for signal in [TelemetrySignal::Traces, TelemetrySignal::Logs] {
            let Some(receiver) = self.receiver.clone() else { break };
            let (recorder, web) = (Arc::clone(&telemetry.0), node.need::<Egress>().client(None));
            let run =
                move || export::run(Arc::clone(&recorder), signal, receiver.clone(), web.clone());
            client.supervisor().keep("telemetry.export", run);
        }
        intake::add(node, Arc::clone(&telemetry.0));
        routes::add(node, &telemetry);
        jaeger::add(node, &telemetry);
        node.provide(telemetry);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ingest_token_is_refused_with_its_replacement() {
        let config = Config::default().with("telemetry", "ingest_token", "sixteen-characters");
        let error = TelemetryPart::read(&config).unwrap_err().to_string();
        assert!(error.contains("`roost keys create NAME --scope ingest`"), "{error}");
    }
}
