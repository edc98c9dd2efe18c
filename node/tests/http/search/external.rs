//! The same searches with a real `OpenSearch` as the engine; its outage, and the loss of its index.

mod limits;

use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{env, fs, process};

use rig::{Rig, ask, quick};
use serde_json::{Value, json};
use testkit::{tool, until, until_within};
use tokio::net::TcpStream;

use super::asking::path;
use super::{access, queries, suggestions};
use crate::chat::person::{NONE, Person};

/// Time that it may take to start.
const START_TIMEOUT: Duration = Duration::from_mins(5);

struct OpenSearch {
    prefix: String,
    /// Not below the project, which the user that it runs as may not reach.
    folder: PathBuf,
    address: SocketAddr,
    request_limit: &'static str,
    process: Option<Child>,
}

impl OpenSearch {
    async fn new(request_limit: &'static str) -> Option<Self> {
        let prefix = tool("ROOST_TEST_OPENSEARCH")?;
        let address =
            TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr()).expect("a free port");
        let folder =
            env::temp_dir().join(format!("roost-opensearch-{}-{request_limit}", process::id()));
        let mut engine = Self { prefix, folder, address, request_limit, process: None };
        engine.start().await;
        Some(engine)
    }

    /// The name and the description of the index that has an alias.
    async fn index(&self, alias: &str) -> (String, Value) {
        let all = ask(&format!("GET /{alias}")).send(self.address).await.json();
        all.as_object().cloned().into_iter().flatten().next().expect("it has a field")
    }

    async fn start(&mut self) {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/search/opensearch");
        let mut command = Command::new(script);
        command.arg(&self.prefix).arg(&self.folder).arg(self.address.port().to_string());
        command.arg(format!("-Ehttp.max_content_length={}", self.request_limit));
        self.process = Some(command.stdout(Stdio::null()).spawn().expect("the script runs"));
        let connect = async || TcpStream::connect(self.address).await;
        until_within(START_TIMEOUT, "OpenSearch listens", connect).await;
    }

    fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill().and_then(|()| process.wait()).expect("it is ours");
        }
    }

    async fn rig(&self, index: &str) -> Rig {
        let config = quick().with("search", "engine", format!("http://{}", self.address));
        let rig = Rig::start(&config.with("search", "index", index)).await;
        let is_whole =
            async || rig.send(ask("GET /v2/search?q=a")).await.json()["is_partial"] == false;
        until("the index is made", is_whole).await;
        rig
    }

    /// An index that names no owner is adopted, and then refused to other clusters, also of the same name.
    async fn check_owner(&self) {
        let owner = self.rig("owned").await;
        let ann = Person::new(&owner, "ann").await;
        ann.publishes(json!("tea")).await;
        let unowned = ask("PUT /owned/_mapping").json(r#"{"_meta": {}}"#);
        assert_eq!(unowned.send(self.address).await.status, 200);
        until("the index is adopted", async || {
            self.index("owned").await.1["mappings"]["_meta"]["cluster"].is_string()
        })
        .await;
        let unrelated = ask("PUT /orders-1").json(r#"{"aliases": {"orders": {}}}"#);
        assert_eq!(unrelated.send(self.address).await.status, 200);
        for (cluster, index) in [
            ("another".to_owned(), "owned"),
            (quick().cluster, "owned"),
            (quick().cluster, "orders"),
        ] {
            let mut config = quick().with("search", "engine", format!("http://{}", self.address));
            config.cluster = cluster;
            let other = Rig::start(&config.with("search", "index", index)).await;
            reports(&other, "search_index_foreign").await;
            assert_eq!(other.send(ask("GET /v2/search?q=tea")).await.code(), "search_unavailable");
        }
        ann.searches("tea", &["[tea]"]).await;
    }
}

/// Waits until operators are shown an error.
async fn reports(rig: &Rig, error: &str) {
    until(error, async || {
        rig.send(ask("GET /v2/operator/search").token(&rig.operator)).await.text().contains(error)
    })
    .await;
}

impl Drop for OpenSearch {
    fn drop(&mut self) {
        self.kill();
        fs::remove_dir_all(&self.folder).ok();
    }
}

#[tokio::test]
async fn opensearch_takes_over_and_catches_up() {
    let Some(mut engine) = OpenSearch::new("10mb").await else { return };
    engine.check_owner().await;
    queries::words_are_found(&engine.rig("words").await).await;
    queries::ranking_filters_and_synonyms_apply(&engine.rig("ranking").await).await;
    queries::all_kinds_are_found_and_follow_changes(&engine.rig("kinds").await).await;
    // Its scores cannot be frozen.
    queries::pages_do_not_repeat(
        &engine.rig("pages").await,
        [None, Some("more tea"), Some("more tea")],
    )
    .await;
    access::only_what_may_be_seen_is_counted(&engine.rig("access").await).await;
    suggestions::searches_of_many_are_suggested(&engine.rig("searches").await).await;
    suggestions::people_and_tags_are_suggested(&engine.rig("names").await).await;

    let rig = engine.rig("outage").await;
    let ann = Person::new(&rig, "ann").await;
    let deleted = ann.publishes(json!("tea before")).await;
    ann.searches("tea", &["[tea] before"]).await;
    engine.kill();
    ann.is_refused_soon(&format!("GET {}", path("tea")), "search_unavailable").await;
    ann.publishes(json!("tea meanwhile")).await;
    ann.does(&format!("DELETE /v2/posts/{deleted}"), NONE).await;
    engine.start().await;
    ann.searches("tea", &["[tea] meanwhile"]).await;

    let address = engine.address;
    let count = async || {
        let answer = ask("GET /outage/_count?q=public_tokens:tea").send(address).await;
        answer.json()["count"].as_u64()
    };
    assert_eq!(count().await, Some(1));
    assert_eq!(ask("DELETE /outage-v1").send(address).await.status, 200);
    until("a lost index is made again", async || {
        let page = ann.send(&format!("GET {}", path("tea")), NONE).await.json();
        assert!(page["is_partial"] != false || page["total"] == 1, "{page}");
        count().await == Some(1)
    })
    .await;
    let remove = ask("POST /outage/_delete_by_query?refresh=true&q=public_tokens:tea");
    assert_eq!(remove.send(address).await.status, 200);
    // The engine refuses a version of a document that it has just deleted; any command brings a later one.
    ann.publishes(json!("cake")).await;
    ann.searches("cake", &["[cake]"]).await;
    assert_eq!(count().await, Some(0));
    assert_eq!(
        rig.send(ask("POST /v2/operator/search/rebuild").token(&rig.operator)).await.status,
        200
    );
    ann.searches("tea", &["[tea] meanwhile"]).await;
}
