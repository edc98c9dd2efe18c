//! `roost-bench search`: its options, and its measurements.

use std::num::NonZero;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use clap::{Args, ValueEnum};
use futures::future::try_join;
use search_plugin::embedded::Baseline;
use tokio::time::Instant;

use super::relevance::JudgedSet;
use super::rival::SearchBaseline;
use super::site::{POSTS_IN_FLIGHT, SearchCluster};
use super::texts::TextCorpus;
use crate::figure::{Figure, as_float};
use crate::progress::BenchProgress;
use crate::served::load::{PreparedRequest, all, during};
use crate::served::target::{ServedError, Target};

/// Accounts that share the posts and the searches.
const ACCOUNTS: usize = 200;

/// Different queries. They repeat too seldom for the cache.
const QUERIES: usize = 20_000;

/// Queries that are sent at once.
const IN_FLIGHT: usize = 16;

/// Searches that are made popular, and the accounts that it takes.
const POPULAR: (usize, usize) = (1_000, 5);

/// Posts between two steps of the progress.
const POSTS_PER_STEP: usize = 10_000;

/// Starts temporary clusters, publishes texts, and searches them.
#[derive(Args, Clone, Debug)]
pub(crate) struct Search {
    #[command(flatten)]
    target: Target,
    /// A table with texts in its column `post`.
    #[arg(long, value_name = "FILE", required_unless_present = "relevance")]
    texts: Option<PathBuf>,
    /// Number of posts; beyond the texts, each joins two of them [default: as many as there are texts]
    #[arg(long, value_name = "NUMBER", requires = "texts")]
    posts: Option<usize>,
    /// What is measured with the texts.
    #[arg(long, value_enum, value_delimiter = ',', value_name = "NAME,...",
          default_values = ["queries", "suggestions", "indexing"])]
    scenarios: Vec<Scenario>,
    /// Judged sets for nDCG@10, in JSON: `documents` is a list of texts, `queries` one of pairs of a text and the numbers
    /// of its relevant documents.
    #[arg(long, value_name = "FILE,...", value_delimiter = ',')]
    relevance: Vec<PathBuf>,
    /// Elasticsearch or `OpenSearch` to compare with, over HTTP. An index is made there, and deleted.
    #[arg(long, value_name = "URL")]
    rival: Option<String>,
    /// Suggestions per second.
    #[arg(long, value_name = "NUMBER", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1..))]
    rate: u64,
    /// Duration of each measurement.
    #[arg(long, value_name = "SECONDS", default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// How often what is compared is measured in turn.
    #[arg(long, value_name = "NUMBER", default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=100))]
    rounds: u64,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
enum Scenario {
    /// The rate of queries of one or two words, beside tantivy alone on the same index.
    Queries,
    /// The latency of suggestions.
    Suggestions,
    /// The rate of posts and the memory of the nodes, with search and without; the time until a post is found.
    Indexing,
}

fn figure(case: &str, metric: &'static str, value: f64, unit: &'static str) -> Figure {
    Figure { case: case.to_owned(), ..Figure::new("search", metric, value, unit) }
}

impl Search {
    /// Measures.
    pub(crate) async fn run(&self, progress: &BenchProgress) -> Result<Vec<Figure>, ServedError> {
        let mut figures = Vec::new();
        for file in &self.relevance {
            let (set, name) =
                (JudgedSet::read(file)?, file.file_stem().unwrap_or_default().display());
            // People are documents too, and would change the statistics of a small set.
            let ours = set.on_site(&SearchCluster::start(&self.target, 1, progress).await?).await?;
            figures.push(figure(&format!("{name} roost"), "ndcg_at_10", 100.0 * ours, "%"));
            if let Some(url) = &self.rival {
                figures.push(figure(
                    &format!("{name} rival"),
                    "ndcg_at_10",
                    100.0 * set.on_rival(url).await?,
                    "%",
                ));
            }
        }
        let Some(texts) = self.texts.as_deref().map(TextCorpus::read).transpose()? else {
            return Ok(figures);
        };
        if self.scenarios.iter().any(|it| *it != Scenario::Indexing) {
            let posts: Vec<_> =
                (0..self.posts.unwrap_or(texts.len())).map(|it| texts.post(it)).collect();
            let site = SearchCluster::start(&self.target, ACCOUNTS, progress).await?;
            for (step, some) in posts.chunks(POSTS_PER_STEP).enumerate() {
                progress.begin(format!("publishing: {} of {}", step * POSTS_PER_STEP, posts.len()));
                site.publish(some).await?;
            }
            site.settle().await?;
            if self.scenarios.contains(&Scenario::Queries) {
                figures.extend(self.queries(&site, &texts, &posts, progress).await?);
            }
            if self.scenarios.contains(&Scenario::Suggestions) {
                progress.begin("suggestions");
                figures.extend(self.suggestions(&site, &texts).await?);
            }
        }
        if self.scenarios.contains(&Scenario::Indexing) {
            figures.extend(self.indexing(&texts, progress).await?);
        }
        Ok(figures)
    }

    fn time(&self) -> Duration {
        Duration::from_secs(self.seconds)
    }

    async fn queries(
        &self,
        site: &SearchCluster,
        texts: &TextCorpus,
        posts: &[String],
        progress: &BenchProgress,
    ) -> Result<Vec<Figure>, ServedError> {
        let queries: Vec<_> = (0..QUERIES).map(|it| texts.query(it)).collect();
        let ours = |token: &dyn Fn(usize) -> String| {
            let requests = queries
                .iter()
                .enumerate()
                .map(|(turn, it)| PreparedRequest::get("/v2/search?limit=10&", it, &token(turn)));
            (site.urls.clone(), requests.collect::<Vec<_>>())
        };
        let mut cases = vec![
            ("visitors", ours(&|_| String::new())),
            ("accounts", ours(&|it| site.token(it).to_owned())),
        ];
        let rival = match &self.rival {
            Some(url) => Some(SearchBaseline::load(url, posts).await?),
            None => None,
        };
        cases.extend(rival.iter().map(|it| {
            (
                "rival",
                (it.urls.clone(), queries.iter().map(|text| it.search(text, "and")).collect()),
            )
        }));
        let baseline = Baseline::open(&site.spawned.data().join("search"))?;
        let mut figures = Vec::new();
        for round in 1..=self.rounds {
            for (name, (urls, requests)) in &cases {
                progress.begin(format!("round {round}: queries of {name}"));
                let latencies = during((urls, IN_FLIGHT), (None, self.time()), requests).await?;
                figures.push(figure(
                    name,
                    "rate",
                    as_float(latencies.len()) / as_float(self.seconds),
                    "1/s",
                ));
            }
            figures.push(figure("tantivy", "rate", self.alone(&baseline, &queries)?, "1/s"));
        }
        if let Some(rival) = rival {
            rival.delete().await?;
        }
        Ok(figures)
    }

    /// The rate of tantivy in this process, on all cores.
    fn alone(&self, baseline: &Baseline, queries: &[String]) -> Result<f64, ServedError> {
        let (cores, began) =
            (thread::available_parallelism().map_or(1, NonZero::get), Instant::now());
        let count = |first: usize| {
            let own = queries.iter().cycle().skip(first).step_by(cores);
            own.take_while(|_| began.elapsed() < self.time())
                .try_fold(0, |count, it| baseline.count(it).map(|_| count + 1))
        };
        let counts = thread::scope(|scope| {
            let threads: Vec<_> =
                (0..cores).map(|first| scope.spawn(move || count(first))).collect();
            threads
                .into_iter()
                .map(|it| it.join().expect("a panic has been told"))
                .sum::<Result<u64, _>>()
        });
        Ok(as_float(counts?) / as_float(self.seconds))
    }

    /// Accounts ask for each prefix of popular searches.
    async fn suggestions(
        &self,
        site: &SearchCluster,
        texts: &TextCorpus,
    ) -> Result<Vec<Figure>, ServedError> {
        let search = |turn: usize| {
            PreparedRequest::get(
                "/v2/search?limit=1&",
                &texts.query(turn / POPULAR.1),
                site.token(turn),
            )
        };
        all(&site.urls, IN_FLIGHT, &(0..POPULAR.0 * POPULAR.1).map(search).collect::<Vec<_>>())
            .await?;
        site.settle().await?;
        let prefixes = (0..POPULAR.0).map(|it| texts.query(it)).flat_map(|query| {
            query
                .char_indices()
                .map(|(at, it)| query[..at + it.len_utf8()].to_owned())
                .collect::<Vec<_>>()
        });
        let requests: Vec<_> = prefixes
            .enumerate()
            .map(|(turn, it)| PreparedRequest::get("/v2/suggestions?", &it, site.token(turn)))
            .collect();
        // The caches fill in the first pass.
        all(&site.urls, IN_FLIGHT, &requests).await?;
        let latencies =
            during((&site.urls, 4 * IN_FLIGHT), (Some(self.rate), self.time()), &requests)
                .await?
                .sorted();
        Ok(vec![
            figure("suggestions", "p50_ms", latencies.ms(500), "ms"),
            figure("suggestions", "p99_ms", latencies.ms(990), "ms"),
        ])
    }

    async fn indexing(
        &self,
        texts: &TextCorpus,
        progress: &BenchProgress,
    ) -> Result<Vec<Figure>, ServedError> {
        let mut figures = Vec::new();
        let engines = [
            ("posts without search", "{engine = \"off\"}"),
            ("posts with search", "{engine = \"embedded\"}"),
        ];
        for (case, engine) in (0..self.rounds).flat_map(|_| engines) {
            let site = SearchCluster::start(
                &self.target.with_variable("ROOST_SEARCH", engine),
                ACCOUNTS,
                progress,
            )
            .await?;
            progress.begin(case);
            let posts: Vec<_> = (0..texts.len()).map(|it| site.post(it, &texts.post(it))).collect();
            let count =
                during((&site.urls, POSTS_IN_FLIGHT), (None, self.time()), &posts).await?.len();
            figures.push(figure(case, "rate", as_float(count) / as_float(self.seconds), "1/s"));
            figures.push(figure(
                case,
                "resident",
                as_float(site.spawned.resident_bytes() >> 20),
                "MiB",
            ));
            if engine.contains("embedded") {
                let load = during(
                    (&site.urls, POSTS_IN_FLIGHT),
                    (Some(count / self.seconds / 2 + 1), self.time()),
                    &posts,
                );
                let (_, delay) = try_join(load, site.longest_delay(self.time())).await?;
                figures.push(figure(
                    "found at half that rate",
                    "max_ms",
                    delay.as_secs_f64() * 1e3,
                    "ms",
                ));
            }
        }
        Ok(figures)
    }
}
