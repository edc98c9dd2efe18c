//! `roost logs`: searches and follows the logs of all nodes.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::Duration;

use axum::http::Method;
use boot::world;
use clap::Args;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::sleep;

use super::options::{ClientOptions, OperateError, read};
use super::table::escaped;
use crate::transport::ApiError;

/// Poll interval while following, when no new lines have arrived.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Prints the newest log lines of all nodes and of the programs that send theirs, the oldest first.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct LogsArgs {
    /// Words that all occur in a line. `part*` finds parts of words, and `-word` (after `--`) excludes.
    #[arg(value_name = "WORD")]
    words: Vec<String>,
    /// Goes on printing lines as they arrive.
    #[arg(short, long)]
    follow: bool,
    /// Only this level and worse ones.
    #[arg(long, value_parser = ["trace", "debug", "info", "warn", "error"])]
    level: Option<String>,
    /// Only the lines of a trace: the `x-request-id` of a request.
    #[arg(long, value_name = "ID")]
    trace: Option<String>,
    /// Only the lines of a program; `roost` is the cluster itself.
    #[arg(long, value_name = "NAME")]
    service: Option<String>,
    /// Only the lines of a node.
    #[arg(long, value_name = "NAME")]
    node: Option<String>,
    /// Only lines with this value in a field; may be repeated.
    #[arg(long, value_name = "NAME=VALUE")]
    field: Vec<String>,
    /// Only lines of the last so many minutes.
    #[arg(long, value_name = "MINUTES")]
    minutes: Option<u32>,
    /// How many lines are printed at first, 1 to 1,000.
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    lines: u16,
    #[command(flatten)]
    client: ClientOptions,
}

const EXAMPLES: &str = "\
Examples:
  roost logs -f --level warn
  roost logs disk full --node n2 --minutes 60
  roost logs --trace 4bf92f3577b34da6a3ce929d0e0e4736";

#[derive(Deserialize)]
struct LogPageBody {
    items: Vec<Value>,
    end: String,
    missing_nodes: Vec<String>,
    is_partial: bool,
}

#[derive(Deserialize)]
struct LogLineBody {
    time: String,
    level: String,
    service: String,
    node: String,
    text: String,
    trace: Option<String>,
    attributes: BTreeMap<String, Value>,
}

impl LogsArgs {
    pub async fn run(self) -> Result<(), OperateError> {
        let (search, mut warned) = (self.search(), String::new());
        let ask = async |more: String| {
            read::<LogPageBody>(
                &self.client.send(Method::GET, &format!("{search}&{more}"), None).await?,
            )
        };
        let mut warn = |warning: String| {
            if warning != warned && !warning.is_empty() {
                eprintln!("roost: {warning}");
            }
            warned = warning;
        };
        let mut page = ask(format!("limit={}", self.lines)).await?;
        page.items.reverse();
        loop {
            warn(page.warning());
            for record in &page.items {
                let line = if self.client.json {
                    record.to_string()
                } else {
                    read::<LogLineBody>(record)?.text()
                };
                // A closed output is no failure.
                if writeln!(io::stdout(), "{}", escaped(&line)).is_err() {
                    return Ok(());
                }
            }
            if !self.follow {
                return Ok(());
            }
            let mut is_busy = !page.items.is_empty();
            page = loop {
                if !std::mem::take(&mut is_busy) {
                    sleep(POLL_INTERVAL).await;
                }
                match ask(format!("limit=500&after={}", page.end)).await {
                    Err(OperateError::Api(error @ ApiError::Unavailable { .. })) => {
                        warn(format!("retrying: {error}"));
                    }
                    answer => break answer?,
                }
            };
        }
    }

    /// The path of the search. The route takes an empty parameter as none.
    fn search(&self) -> String {
        let since =
            self.minutes.map(|it| (world::now() - Duration::from_mins(it.into())).to_string());
        let mut query = form_urlencoded::Serializer::new(String::new());
        query
            .append_pair("text", &self.words.join(" "))
            .append_pair("fields", &self.field.join(","));
        let optional = [
            ("level", &self.level),
            ("trace", &self.trace),
            ("service", &self.service),
            ("node", &self.node),
            ("since", &since),
        ];
        query.extend_pairs(
            optional.iter().filter_map(|(name, value)| Some((name, value.as_ref()?))),
        );
        format!("logs?{}", query.finish())
    }
}

impl LogPageBody {
    fn warning(&self) -> String {
        match (&self.missing_nodes[..], self.is_partial) {
            ([], false) => String::new(),
            ([], true) => "not all lines were read; narrow the search".to_owned(),
            (nodes, _) => format!("no answer from {}: those lines are missing", nodes.join(", ")),
        }
    }
}

impl LogLineBody {
    fn text(self) -> String {
        let Self { time, level, service, node, text, trace, attributes } = self;
        let fields = attributes.into_iter().chain(trace.map(|it| ("trace".to_owned(), it.into())));
        let fields: Vec<_> = fields.map(|(name, value)| format!(" {name}={value}")).collect();
        format!("{time} {:5} {service}/{node} {text}{}", level.to_uppercase(), fields.concat())
    }
}
