//! The part: starts the search view on its engine, and shows operators how far each node is.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use cluster::transport::NodeId;
use config::{Config, Section, SettingError};
use entity::{Method, Permission, Problem, ProblemClass, data};
use gateway::action::{ActionSpec, EmptyBody};
use gateway::metrics::{add as register, as_float};
use gateway::part::{Mount, OpenError, Part};
use prometheus::proto::MetricFamily;
use prometheus::{Gauge, IntCounter, Registry};
use runtime::client::Client;
use search_view::SearchView;
use search_view::port::SearchEngineIndex;
use search_view::view::{IndexState, IndexStatus};

use crate::embedded::EmbeddedIndex;
use crate::external::ExternalIndex;
use crate::settings::{SECTION, SearchEngineKind};

/// The folder of the embedded index, within the data folder.
const FOLDER: &str = "search";

const SEARCH_OFF: ProblemClass = ProblemClass { status: 409, code: "search_off" };

/// The search plugin.
pub struct SearchPart(SearchEngineKind);

struct SearchService {
    client: Client,
    engine: SearchEngine,
    view: Option<Arc<SearchView>>,
}

/// The search index of the cluster.
#[data(json)]
struct SearchStatus {
    /// The engine of the node that says so.
    engine: SearchEngine,
    /// All nodes; none if search is off.
    nodes: Vec<SearchNode>,
}

/// Where the search index is.
#[data(json)]
#[derive(Copy)]
enum SearchEngine {
    /// Search is off.
    Off,
    /// An embedded index on each node.
    Embedded,
    /// In Elasticsearch or `OpenSearch`.
    External,
}

/// The search index on one node.
#[data(json)]
struct SearchNode {
    /// The name of the node.
    name: String,
    /// Its status; none if it does not answer.
    index: Option<IndexStatus>,
}

impl Part for SearchPart {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        SearchEngineKind::read(config).map(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let (client, folder) = (node.gateway.client.clone(), node.config.data.join(FOLDER));
        let failed = |what: &str, error: io::Error| OpenError::Io(what.to_owned(), error);
        // An index that follows no log would keep deleted texts for ever.
        if !matches!(self.0, SearchEngineKind::Embedded) && folder.exists() {
            fs::remove_dir_all(&folder).map_err(|it| failed("removing the search index", it))?;
        }
        let (engine, index): (_, Option<Arc<dyn SearchEngineIndex>>) = match self.0 {
            SearchEngineKind::Off => (SearchEngine::Off, None),
            SearchEngineKind::Embedded => {
                (SearchEngine::Embedded, Some(Arc::new(EmbeddedIndex::new(folder))))
            }
            SearchEngineKind::External(settings) => {
                let index = ExternalIndex::new(*settings, client.clone())
                    .map_err(|it| failed("[search] ca_file", it))?;
                (SearchEngine::External, Some(Arc::new(index)))
            }
        };
        let view = index.clone().map(|it| SearchView::start(&client, it));
        if let Some((view, index)) = view.clone().zip(index) {
            node.gateway.metrics.add_source(move || metrics(&view.status(), index.refused_count()));
        }
        let running = Arc::new(SearchService { client, engine, view });

        let (path, summary) =
            ("/v2/operator/search", "Shows how far the search index of each node is.");
        let show = ActionSpec {
            name: "ReadSearchStatus",
            method: Method::Get,
            path,
            summary,
            problems: &[],
        };
        node.permit(Permission::of("search").metrics(), &["ReadSearchStatus", "RebuildSearch"]);
        node.action(&show, &running, |it, _, EmptyBody {}| async move {
            let Some(view) = &it.view else { return Ok(it.status(BTreeMap::new())) };
            Ok(it.status(view.statuses().await))
        });
        let path = "/v2/operator/search/rebuild";
        let summary = "Has all nodes that are up index their rows again. Search answers meanwhile.";
        let rebuild = ActionSpec {
            name: "RebuildSearch",
            method: Method::Post,
            path,
            summary,
            problems: &[SEARCH_OFF],
        };
        node.action(&rebuild, &running, |it, _, EmptyBody {}| async move {
            let view = it.view.as_ref().ok_or_else(off)?;
            Ok(it.status(view.rebuild().await))
        });
        Ok(())
    }
}

impl SearchService {
    fn status(&self, mut nodes: BTreeMap<NodeId, Option<IndexStatus>>) -> SearchStatus {
        let metadata = self.client.router().metadata();
        let nodes = metadata.nodes.iter().filter_map(|(node, it)| {
            Some(SearchNode { name: it.name.clone(), index: nodes.remove(node)? })
        });
        SearchStatus { engine: self.engine, nodes: nodes.collect() }
    }
}

fn off() -> Problem {
    SEARCH_OFF.because("Search is off on this node; set `engine` in [search].")
}

fn metrics(status: &IndexStatus, refused: u64) -> Vec<MetricFamily> {
    let registry = Registry::new();
    let lag = Duration::from_millis(status.shards.iter().map(|it| it.lag_ms).max().unwrap_or(0));
    let incomplete = status.shards.iter().filter(|it| it.state < IndexState::Current).count();
    for (name, help, value) in [
        (
            "lag_seconds",
            "Longest time since the search index of a shard had all of its log.",
            lag.as_secs_f64(),
        ),
        (
            "incomplete_shards",
            "Shards whose search index is behind or being built.",
            as_float(incomplete as u64),
        ),
    ] {
        let gauge = Gauge::new(format!("roost_search_{name}"), help).expect("a sound name");
        gauge.set(value);
        register(&registry, gauge);
    }
    for (name, help, value) in [
        ("changes", "Documents written to the search index, or removed.", status.changes),
        ("failures", "Failed writes and queries of the search index.", status.failures),
        ("refused_documents", "Documents left out of the search index as too large.", refused),
        ("queries", "Queries to the search index.", status.queries),
        (
            "cached_queries",
            "Queries to the search index that the cache has answered.",
            status.cached_queries,
        ),
    ] {
        let counter =
            IntCounter::new(format!("roost_search_{name}_total"), help).expect("a sound name");
        counter.inc_by(value);
        register(&registry, counter);
    }
    registry.gather()
}
