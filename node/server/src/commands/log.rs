//! Logging setup.

use std::{fmt, io};

use config::{Config, LogFormat};
use gateway::plugin::LogLayer;
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::{JsonFields, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, format, layer};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, Registry};

use super::error::CommandError;
use super::log_filter::filter;

/// Logs to the standard error stream what the configuration says. Every line names the node: the logs of
/// all nodes can be read as one. The layers of plugins get the same events.
pub(super) fn log(
    config: &Config,
    node: &str,
    mut layers: Vec<LogLayer>,
) -> Result<(), CommandError> {
    let lines = layer::<Registry>().with_ansi(false).with_writer(io::stderr);
    layers.push(match config.log_format {
        LogFormat::Text => {
            let start = format!("{node} ");
            lines.event_format(Named { start, replaces: "", inner: format() }).boxed()
        }
        LogFormat::Json => {
            let inner = format().json().flatten_event(true);
            let start = format!("{{\"node\":{},", serde_json::Value::from(node));
            let named = Named { start, replaces: "{", inner };
            lines.fmt_fields(JsonFields::new()).event_format(named).boxed()
        }
    });
    Registry::default().with(layers).with(filter(config)?).init();
    Ok(())
}

/// Lines that begin with the name of the node.
struct Named<F> {
    /// How each begins.
    start: String,
    /// What it says instead of.
    replaces: &'static str,
    inner: F,
}

impl<F, S, N> FormatEvent<S, N> for Named<F>
where
    F: FormatEvent<S, N>,
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        cx: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut line = String::new();
        self.inner.format_event(cx, Writer::new(&mut line), event)?;
        let rest = line.strip_prefix(self.replaces).unwrap_or(&line);
        write!(writer, "{}{rest}", self.start)
    }
}
