//! `roost-bench search`: its options, and its measurements.

use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, thread};

use axum::http::Method;
use boot::world;
use bytes::Bytes;
use clap::{Args, ValueEnum};
use client::api::ApiClient;
use client::transport::{self, ApiTransport};
use futures::future::try_join;
use search_plugin::embedded::BaselineReader;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::figure::{BenchFigure, as_float};
use crate::import::input;
use crate::progress::BenchProgress;
use crate::served::load::{PreparedRequest, all, during};
use crate::served::operator::{BenchOperatorClient, ServedError};
use crate::served::spawned::SpawnedCluster;
use crate::served::target::{TargetOptions, register};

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
pub(crate) struct SearchBench {
    #[command(flatten)]
    target: TargetOptions,
    /// A table with texts in its column `post`.
    #[arg(long, value_name = "FILE", required_unless_present = "relevance")]
    texts: Option<PathBuf>,
    /// Number of posts; beyond the texts, each joins two of them [default: as many as there are texts]
    #[arg(long, value_name = "NUMBER", requires = "texts")]
    posts: Option<usize>,
    /// What is measured with the texts.
    #[arg(long, value_enum, value_delimiter = ',', value_name = "NAME,...",
          default_values = ["queries", "suggestions", "indexing"])]
    scenarios: Vec<SearchScenario>,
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
enum SearchScenario {
    /// The rate of queries of one or two words, beside tantivy alone on the same index.
    Queries,
    /// The latency of suggestions.
    Suggestions,
    /// The rate of posts and the memory of the nodes, with search and without; the time until a post is found.
    Indexing,
}

fn figure(case: &str, metric: &'static str, value: f64, unit: &'static str) -> BenchFigure {
    BenchFigure { case: case.to_owned(), ..BenchFigure::new("search", metric, value, unit) }
}

impl SearchBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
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
        if self.scenarios.iter().any(|it| *it != SearchScenario::Indexing) {
            let posts: Vec<_> =
                (0..self.posts.unwrap_or(texts.len())).map(|it| texts.post(it)).collect();
            let site = SearchCluster::start(&self.target, ACCOUNTS, progress).await?;
            for (step, some) in posts.chunks(POSTS_PER_STEP).enumerate() {
                progress.begin(format!("publishing: {} of {}", step * POSTS_PER_STEP, posts.len()));
                site.publish(some).await?;
            }
            site.settle().await?;
            if self.scenarios.contains(&SearchScenario::Queries) {
                figures.extend(self.queries(&site, &texts, &posts, progress).await?);
            }
            if self.scenarios.contains(&SearchScenario::Suggestions) {
                progress.begin("suggestions");
                figures.extend(self.suggestions(&site, &texts).await?);
            }
        }
        if self.scenarios.contains(&SearchScenario::Indexing) {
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
    ) -> Result<Vec<BenchFigure>, ServedError> {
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
        let baseline = BaselineReader::open(&site.spawned.data().join("search"))?;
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
    fn alone(&self, baseline: &BaselineReader, queries: &[String]) -> Result<f64, ServedError> {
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

    /// Accounts request each prefix of popular searches.
    async fn suggestions(
        &self,
        site: &SearchCluster,
        texts: &TextCorpus,
    ) -> Result<Vec<BenchFigure>, ServedError> {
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
    ) -> Result<Vec<BenchFigure>, ServedError> {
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

/// Queries that are sent at once.
const RELEVANCE_IN_FLIGHT: usize = 4;

#[derive(Deserialize)]
pub(super) struct JudgedSet {
    documents: Vec<String>,
    /// The queries, each with the numbers of its relevant documents.
    queries: Vec<(String, Vec<usize>)>,
}

impl JudgedSet {
    pub(super) fn read(file: &Path) -> Result<Self, ServedError> {
        let wrong =
            |error| ServedError::Other(format!("{} is no judged set: {error}", file.display()));
        serde_json::from_slice(&fs::read(file)?).map_err(wrong)
    }

    /// With the documents as the only posts of a site, and no field of a search but its query.
    async fn on_site(&self, site: &SearchCluster) -> Result<f64, ServedError> {
        let posts = site.publish(&self.documents).await?;
        site.settle().await?;
        let queries: Vec<_> = self
            .queries
            .iter()
            .map(|it| PreparedRequest::get("/v2/search?limit=10&", &it.0, ""))
            .collect();
        let number = |hit: &Value| posts.iter().position(|it| *it == hit["post"]["post"]);
        self.ndcg(&all(&site.urls, RELEVANCE_IN_FLIGHT, &queries).await?, "/items", number)
    }

    async fn on_rival(&self, url: &str) -> Result<f64, ServedError> {
        let rival = SearchBaseline::load(url, &self.documents).await?;
        let queries: Vec<_> = self.queries.iter().map(|it| rival.search(&it.0, "or")).collect();
        let answers = all(&rival.urls, RELEVANCE_IN_FLIGHT, &queries).await?;
        rival.delete().await?;
        self.ndcg(&answers, "/hits/hits", |hit| hit["_id"].as_str()?.parse().ok())
    }

    fn ndcg(
        &self,
        answers: &[Bytes],
        list: &str,
        number: impl Fn(&Value) -> Option<usize>,
    ) -> Result<f64, ServedError> {
        let discounts = || (2..12).map(|it| 1.0 / f64::from(it).log2());
        let mut sum = 0.0;
        for ((_, relevant), answer) in self.queries.iter().zip(answers) {
            let answer: Value = serde_json::from_slice(answer)?;
            let hits = answer.pointer(list).and_then(Value::as_array).into_iter().flatten();
            let gains = hits
                .zip(discounts())
                .filter(|it| number(it.0).is_some_and(|it| relevant.contains(&it)));
            sum += gains.map(|it| it.1).sum::<f64>()
                / discounts().take(relevant.len().max(1)).sum::<f64>();
        }
        Ok(sum / as_float(self.queries.len() as u64))
    }
}

/// Documents of one bulk request.
const BULK_DOCUMENTS: usize = 10_000;

pub(super) struct SearchBaseline {
    pub urls: Vec<String>,
    index: String,
}

impl SearchBaseline {
    /// Makes an index of texts, with the analyzer for their language. Their numbers are their ids.
    pub(super) async fn load(url: &str, texts: &[String]) -> Result<Self, ServedError> {
        let rival = Self { urls: vec![url.to_owned()], index: format!("bench-{}", world::id()) };
        let is_english = 2 * texts.iter().filter(|it| it.is_ascii()).count() > texts.len() / 2;
        let field =
            json!({ "type": "text", "analyzer": if is_english { "english" } else { "cjk" } });
        let index = json!({ "settings": { "number_of_replicas": 0 }, "mappings": { "properties": { "body": field } } });
        rival.send(Method::PUT, "", index.to_string()).await?;
        let numbered: Vec<_> = texts.iter().enumerate().collect();
        for bulk in numbered.chunks(BULK_DOCUMENTS) {
            let lines = bulk
                .iter()
                .flat_map(|(id, it)| [json!({ "index": { "_id": id } }), json!({ "body": it })]);
            rival
                .send(Method::POST, "/_bulk", lines.map(|it| it.to_string() + "\n").collect())
                .await?;
        }
        rival.send(Method::POST, "/_refresh", String::new()).await?;
        Ok(rival)
    }

    /// The ten best of the texts that have all words (`and`) or any (`or`), and their number.
    pub(super) fn search(&self, text: &str, operator: &str) -> PreparedRequest {
        let query = json!({ "match": { "body": { "query": text, "operator": operator } } });
        let body = json!({ "size": 10, "track_total_hits": true, "query": query }).to_string();
        let path = format!("/{}/_search", self.index);
        PreparedRequest { method: Method::POST, path, token: String::new(), body }
    }

    async fn delete(self) -> Result<(), ServedError> {
        self.send(Method::DELETE, "", String::new()).await
    }

    async fn send(&self, method: Method, rest: &str, body: String) -> Result<(), ServedError> {
        let path = format!("/{}{rest}", self.index);
        let request = ApiTransport::new(&self.urls, "")?.request(0, method, &path)?;
        let request = request.header("content-type", "application/json").body(body);
        let answer = transport::read(transport::send(request).await?).await?;
        if serde_json::from_slice::<Value>(&answer)?["errors"] == true {
            return Err(ServedError::Other(format!("the rival refuses documents at {path}")));
        }
        Ok(())
    }
}

/// Posts that are sent at once.
pub(super) const POSTS_IN_FLIGHT: usize = 128;

/// Poll interval for the index, and the most polls.
const POLL: (Duration, u32) = (Duration::from_secs(1), 3_600);

/// Pause between two searches for a new post.
const DELAY_STEP: Duration = Duration::from_millis(20);

pub(super) struct SearchCluster {
    pub spawned: SpawnedCluster,
    pub urls: Vec<String>,
    operator: BenchOperatorClient,
    tokens: Vec<String>,
}

impl SearchCluster {
    pub(super) async fn start(
        target: &TargetOptions,
        accounts: usize,
        progress: &BenchProgress,
    ) -> Result<Self, ServedError> {
        let (cluster, spawned) = target.spawn("it needs an empty index", progress).await?;
        let (urls, mut tokens) = (spawned.urls(), Vec::new());
        let api = ApiClient::any(&urls)?;
        for _ in 0..accounts {
            tokens.push(register(&api, &cluster).await?);
        }
        Ok(Self {
            operator: BenchOperatorClient::new(&urls[0], &cluster.token)?,
            spawned,
            urls,
            tokens,
        })
    }

    /// The token of the account whose turn it is.
    pub(super) fn token(&self, turn: usize) -> &str {
        &self.tokens[turn % self.tokens.len()]
    }

    pub(super) fn post(&self, turn: usize, text: &str) -> PreparedRequest {
        let (path, body) = ("/v2/posts".to_owned(), json!({ "body": text }).to_string());
        PreparedRequest { method: Method::POST, path, token: self.token(turn).to_owned(), body }
    }

    /// Publishes texts, and returns the ids of their posts.
    pub(super) async fn publish(&self, texts: &[String]) -> Result<Vec<Value>, ServedError> {
        let posts: Vec<_> =
            texts.iter().enumerate().map(|(turn, it)| self.post(turn, it)).collect();
        let answers = all(&self.urls, POSTS_IN_FLIGHT, &posts).await?;
        answers.iter().map(|it| Ok(serde_json::from_slice::<Value>(it)?["post"].take())).collect()
    }

    /// The longest time from the answer to a post until a search finds it, of some in turn.
    async fn longest_delay(&self, time: Duration) -> Result<Duration, ServedError> {
        let (began, mut longest) = (Instant::now(), Duration::ZERO);
        while began.elapsed() < time {
            let word = format!("w{}", began.elapsed().as_micros());
            self.publish(std::slice::from_ref(&word)).await?;
            let (published, search) =
                (Instant::now(), [PreparedRequest::get("/v2/search?matching=all&", &word, "")]);
            while published.elapsed() < time
                && serde_json::from_slice::<Value>(&all(&self.urls, 1, &search).await?[0])?["total"]
                    == 0
            {
                sleep(DELAY_STEP).await;
            }
            longest = longest.max(published.elapsed());
        }
        Ok(longest)
    }

    /// Waits until all nodes have indexed what there is.
    pub(super) async fn settle(&self) -> Result<(), ServedError> {
        let mut before = Vec::new();
        for _ in 0..POLL.1 {
            sleep(POLL.0).await;
            let status: Value = self.operator.get("search").await?;
            let nodes = status["nodes"].as_array().into_iter().flatten();
            let changes: Vec<_> = nodes.map(|it| it["index"]["changes"].as_u64()).collect();
            if std::mem::replace(&mut before, changes) == before {
                return Ok(());
            }
        }
        Err(ServedError::Other("indexing does not end".to_owned()))
    }
}

/// Texts with one word at least.
pub(super) struct TextCorpus(Vec<String>);

impl TextCorpus {
    /// Reads the column `post` of a table.
    pub(super) fn read(file: &Path) -> Result<Self, ServedError> {
        let mut texts = input::posts(file, usize::MAX)?;
        texts.retain(|it| it.contains(char::is_alphanumeric));
        if texts.is_empty() {
            Err(ServedError::Other("the table has no texts".to_owned()))
        } else {
            Ok(Self(texts))
        }
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// The texts themselves, and then two of them joined.
    pub(super) fn post(&self, number: usize) -> String {
        self.0
            .get(number)
            .cloned()
            .unwrap_or_else(|| format!("{} {}", self.any(2 * number), self.any(2 * number + 1)))
    }

    /// One word of a text, or two.
    pub(super) fn query(&self, number: usize) -> String {
        let words =
            self.any(number).split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty());
        let words: Vec<_> = words.collect();
        let first = mixed(!number) % words.len();
        words[first..words.len().min(first + 1 + number % 2)].join(" ")
    }

    fn any(&self, number: usize) -> &str {
        &self.0[mixed(number) % self.0.len()]
    }
}

fn mixed(number: usize) -> usize {
    usize::from_le_bytes(
        *blake3::hash(&number.to_le_bytes()).as_bytes().first_chunk().expect("a hash is longer"),
    )
}
