//! The indexer, on an engine that has the entries of an earlier release, opens late, or fails queries.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use rig::{Rig, ask, quick};
use search::search::index::{ANALYSIS, IndexHits, IndexQuery};
use search_view::SearchView;
use search_view::port::{IndexBatch, IndexCheckpoints, IndexEdit, SearchEngineIndex, ShardFilter};
use search_view::scan::ScanIndex;
use serde_json::json;
use tasks::Shared;
use testkit::until;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::chat::person::{NONE, Person};

/// It fails a query for `boom`. Until it is opened after that, it stores one word of each text, and no version.
#[derive(Default)]
struct Engine {
    index: ScanIndex,
    /// The index does not open while a test holds this.
    gate: Mutex<()>,
    has_failed: Shared<bool>,
    reopened_at: Shared<Vec<Instant>>,
}

#[async_trait]
impl SearchEngineIndex for Engine {
    fn is_shared(&self) -> bool {
        false
    }

    async fn open(&self) -> io::Result<IndexCheckpoints> {
        drop(self.gate.lock().await);
        if self.has_failed.with(|it| *it) {
            self.reopened_at.with(|it| it.push(Instant::now()));
        }
        self.index.open().await
    }

    async fn check(&self) -> io::Result<()> {
        Ok(())
    }

    async fn write(&self, mut batch: IndexBatch) -> io::Result<()> {
        if self.reopened_at.with(|it| it.is_empty()) {
            batch.checkpoints.values_mut().flatten().for_each(|it| it.analysis = None);
            for change in &mut batch.changes {
                if let IndexEdit::Put(_, document) = &mut change.edit {
                    document.text = document.text.split(' ').take(1).collect();
                }
            }
        }
        self.index.write(batch).await
    }

    async fn search(&self, query: IndexQuery, shards: Vec<ShardFilter>) -> io::Result<IndexHits> {
        if query.scored == ["boom"] {
            self.has_failed.with(|it| *it = true);
            return Err(io::Error::other("the query has failed"));
        }
        self.index.search(query, shards).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_index_is_rebuilt_while_it_serves_and_a_failing_one_is_opened_once_a_second() {
    let rig = Rig::start(&quick().with("search", "engine", "off")).await;
    let engine = Arc::new(Engine::default());
    SearchView::start(&rig.client, Arc::<Engine>::clone(&engine));
    let ann = Person::new(&rig, "ann").await;
    ann.publishes(json!("green tea")).await;
    ann.searches("green", &["[green] tea"]).await;
    ann.searches("tea", &[]).await;

    until("the index is opened three times", async || {
        assert_eq!(rig.send(ask("GET /v2/search?q=boom")).await.code(), "search_unavailable");
        assert_eq!(rig.send(ask("GET /v2/search?q=green")).await.json()["total"], 1);
        engine.reopened_at.with(|it| it.len() >= 3)
    })
    .await;
    let times = engine.reopened_at.with(|it| it.clone());
    assert!(times.is_sorted_by(|one, next| *one + Duration::from_millis(990) <= *next));
    ann.searches("tea", &["green [tea]"]).await;
    assert!(engine.index.open().await.unwrap().values().all(|it| it.analysis == Some(ANALYSIS)));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_search_waits_until_the_index_is_open() {
    let rig = Rig::start(&quick().with("search", "engine", "off")).await;
    let engine = Arc::new(Engine::default());
    let gate = engine.gate.lock().await;
    let view = SearchView::start(&rig.client, Arc::<Engine>::clone(&engine));
    let ann = Person::new(&rig, "ann").await;
    ann.publishes(json!("green tea")).await;

    let open = async {
        until("the query has arrived", async || view.status().queries > 0).await;
        drop(gate);
    };
    let (found, ()) = tokio::join!(ann.get("/v2/search?q=green"), open);
    assert!(found["total"] == 1 || found["is_partial"] == true, "{found}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_first_searches_wait_for_an_index_that_stays_closed() {
    let rig = Rig::start(&quick().with("search", "engine", "off")).await;
    let engine = Arc::new(Engine::default());
    let _gate = engine.gate.lock().await;
    SearchView::start(&rig.client, Arc::<Engine>::clone(&engine));
    let ann = Person::new(&rig, "ann").await;

    for waits in [true, false] {
        let begun = Instant::now();
        ann.cannot("GET /v2/search?q=green", NONE, "search_unavailable").await;
        assert_eq!(begun.elapsed() >= Duration::from_millis(4_900), waits);
    }
}
