//! Log filter. Those written for released versions go on working, although modules have moved to other crates.

use config::Config;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

use super::error::CommandError;

/// Crates that log and were renamed, with their names of today.
const RENAMED: [(&str, &str); 4] = [
    ("issuers", "jwt"),
    ("pool", "job_runner"),
    ("replicas", "blob_replication"),
    ("storage", "blob_maintenance"),
];

/// Targets of releases 2 and 3, and what they are called today.
const MOVED: [(&str, &str); 29] = [
    ("backfill::part", "runtime::led::task"),
    ("blobs::check", "blob_maintenance::check"),
    ("blobs::reader", "blob_store::reader"),
    ("blobs::tiering", "blob_maintenance::tiering"),
    ("edge", "http_cache"),
    ("media", "pictures"),
    ("server::api", "client::api"),
    ("server::assembly", "boot::assembly"),
    ("server::bootstrap", "boot::bootstrap"),
    ("server::gateway", "gateway"),
    ("server::gateway::channels", "centrifugo::channels"),
    ("server::gateway::console", "operator::console"),
    ("server::gateway::edge", "proxy"),
    ("server::gateway::edge::proxy", "proxy::part"),
    ("server::gateway::envelope", "gateway::middleware"),
    ("server::gateway::gatherer", "gateway::batcher"),
    ("server::gateway::hall", "gateway::connections"),
    ("server::gateway::media", "uploads"),
    ("server::gateway::realtime", "centrifugo::namespaces"),
    ("server::gateway::s3", "s3::part"),
    ("server::gateway::socket", "centrifugo::socket"),
    ("server::gateway::sqs", "sqs::part"),
    ("server::gateway::tus", "uploads::tus"),
    ("server::gateway::videos", "streaming"),
    ("server::launch", "blob_maintenance::part"),
    ("server::operate", "client::operate"),
    ("server::world", "boot::world"),
    ("video::start", "video::part"),
    ("workers", "job_runner"),
];

/// Applies unless the filter names this target. The library of S3 logs every refusal as an error, also a missing key.
const QUIET: &str = "s3s=off";

/// The filter that the configuration names.
pub(super) fn filter(config: &Config) -> Result<EnvFilter, CommandError> {
    let refused = |error: ParseError| {
        let (filter, error) = (config.log.clone(), error.to_string());
        CommandError::Log { filter, error }
    };
    EnvFilter::try_new(format!("{QUIET},{}", with_moved(&config.log))).map_err(refused)
}

/// Puts directives for the targets that have moved in front of a filter. Of two for one target, the later one counts.
fn with_moved(filter: &str) -> String {
    // Release 1 called the crate `server` `node`.
    let filter = filter.replace("node::", "server::");
    let filter = filter.split(',').map(renamed).collect::<Vec<_>>().join(",");
    let mut directives: Vec<_> =
        filter.split(',').map(|it| it.split_at(it.find(['=', '[']).unwrap_or(it.len()))).collect();
    directives.sort_by_key(|(target, _)| target.len());
    let within = |module: &str, outer: &str| {
        let rest = module.strip_prefix(outer).filter(|it| it.is_empty() || it.starts_with("::"));
        rest.map(str::to_owned)
    };
    let mut all = Vec::new();
    for &(target, level) in &directives {
        let target = if target == "node" { "server" } else { target };
        for (old, new) in MOVED {
            let inner = within(target, old).or_else(|| within(old, target).map(|_| String::new()));
            // A directive that uses today's name wins, although it is less specific.
            let is_named = directives
                .iter()
                .any(|(other, _)| within(new, other).is_some() && within(target, other).is_none());
            all.extend(inner.filter(|_| !is_named).map(|inner| format!("{new}{inner}{level}")));
        }
    }
    all.push(filter);
    all.join(",")
}

/// Repeats a directive with its crate's name of today. The old name stays, since a crate of an application may have it.
fn renamed(directive: &str) -> String {
    let (name, rest) =
        directive.split_at(directive.find([':', '=', '[']).unwrap_or(directive.len()));
    let new = RENAMED.iter().find(|it| it.0 == name);
    new.map_or_else(|| directive.to_owned(), |it| format!("{directive},{}{rest}", it.1))
}

#[cfg(test)]
mod tests {
    use tracing::Level;
    use tracing_subscriber::filter::Targets;

    use super::*;

    #[test]
    fn filters_of_released_versions_reach_what_has_moved() {
        let cases = [
            ("warn,server::gateway=debug", "gateway::middleware", true),
            ("warn,server::gateway=debug", "centrifugo::socket::session", true),
            ("warn,server::gateway=debug", "boot::bootstrap", false),
            ("server::gateway=debug,server=warn", "gateway::middleware", true),
            ("warn,node::gateway::socket::session=debug", "centrifugo::socket::session", true),
            ("warn,node::gateway::socket=debug", "gateway::middleware", false),
            ("debug,workers=warn", "job_runner::feeder", false),
            ("warn,pool::feeder=debug", "job_runner::feeder", true),
            ("warn,replicas", "blob_replication::repair", true),
            ("warn,storage=debug", "storage::own", true),
            ("warn,raft::storage=debug", "raft::storage", true),
            ("server=debug,storage=warn", "blob_maintenance::part", false),
            ("warn,server=debug,gateway=info", "gateway::middleware", false),
        ];
        for (filter, target, is_logged) in cases {
            // `Targets` keeps the last of two directives as well.
            let targets: Targets = with_moved(filter).parse().unwrap();
            assert_eq!(
                targets.would_enable(target, &Level::DEBUG),
                is_logged,
                "{filter}: {target}"
            );
        }
    }
}
