//! Search while nodes are killed and wiped, an index is damaged, and a shard is split.

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use axum::http::Method;
use serde_json::{Value, json};
use testkit::until;
use tokio::runtime::Builder;
use tokio::sync::watch;

use crate::client::Client;
use crate::cluster::{Cluster, LEADER};

const AUTHORS: usize = 12;

/// Each author publishes a post with the word that is searched for.
async fn publish(authors: &[Client], posts: &mut BTreeSet<String>) {
    for author in authors {
        let body = json!({ "body": format!("학교에서 {}", posts.len()) });
        let published =
            author.send(Method::POST, "/v2/posts", &format!("p{}", posts.len()), &body).await;
        posts.insert(published.body["post"].to_string());
    }
}

/// The hits of a node, unless it reports them as incomplete.
async fn found(client: &Client, url: &str) -> Option<BTreeSet<String>> {
    let path = "/v2/search?q=%ED%95%99%EA%B5%90&limit=100";
    let (_, page) = client.once(url, &Method::GET, path, "", &Value::Null).await.ok()?;
    let items = page["items"].as_array().filter(|_| page["is_partial"] == false)?;
    assert_eq!(page["total"], items.len());
    Some(items.iter().map(|it| it["post"]["post"].to_string()).collect())
}

/// Waits until nodes find all posts. They must not leave out an old one without reporting the result as incomplete.
async fn all_find(
    client: &Client,
    urls: &[String],
    old: &BTreeSet<String>,
    all: &BTreeSet<String>,
) {
    for url in urls {
        let finds_all = async || {
            let found = found(client, url).await;
            assert!(
                found.as_ref().is_none_or(|it| it.is_superset(old)),
                "{url} finds only {found:?}"
            );
            found.as_ref() == Some(all)
        };
        until(&format!("{url} finds all"), finds_all).await;
    }
}

/// Waits until a node has a current index of this many shards.
async fn indexed(operator: &Client, node: &str, shards: usize) {
    let is_current = async || {
        let status = operator.send(Method::GET, "/v2/operator/search", "", &Value::Null).await.body;
        let own = status["nodes"].as_array().into_iter().flatten().filter(|it| it["name"] == node);
        let all = own.filter_map(|it| it["index"]["shards"].as_array()).flatten();
        all.filter(|it| it["state"] == "current").count() == shards
    };
    until(&format!("{node} has its index"), is_current).await;
}

/// Leases and the read cache expire within this time.
const CACHE_EXPIRY: Duration = Duration::from_secs(3);

/// A search without hits needs no shard, not even that of the thesaurus.
async fn answers_alone(cluster: &Cluster, client: &Client) {
    cluster.strike("n2");
    cluster.strike("n3");
    tokio::time::sleep(CACHE_EXPIRY).await;
    let (url, path) = (cluster.url(LEADER), "/v2/search?q=absent");
    until("the last node answers", async || {
        let answer = client.once(&url, &Method::GET, path, "", &Value::Null).await;
        answer.is_ok_and(|it| it.1["total"] == 0)
    })
    .await;
}

#[test]
fn everything_is_found_while_a_node_is_killed_damaged_and_wiped() {
    let mut cluster = Cluster::new("search", 3);
    let shards = cluster.settle().len() - 1;
    let (places, urls) = watch::channel(cluster.urls());
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    runtime.expect("the system has threads").block_on(async {
        let (anybody, mut authors, mut posts) = (Client::new(&urls), Vec::new(), BTreeSet::new());
        let operator = anybody.with(cluster.operator());
        for number in 0..AUTHORS {
            let account =
                json!({ "handle": format!("author{number}"), "password": "correct horse" });
            let made = anybody
                .send(
                    Method::POST,
                    "/v2/accounts",
                    &format!("account-of-author-{number}"),
                    &account,
                )
                .await;
            authors.push(anybody.with(made.body["token"].as_str().expect("a token")));
        }
        // Until then another node's index would answer in its place.
        for node in [LEADER, "n2", "n3"] {
            indexed(&operator, node, shards).await;
        }
        publish(&authors, &mut posts).await;
        all_find(&anybody, &cluster.urls(), &BTreeSet::new(), &posts).await;

        cluster.strike(LEADER);
        let (old, others) = (posts.clone(), [cluster.url("n2"), cluster.url("n3")]);
        places.send_replace(others.to_vec());
        publish(&authors, &mut posts).await;
        all_find(&anybody, &others, &old, &posts).await;
        for file in
            fs::read_dir(cluster.data(LEADER) + "/search").expect("it has an index").flatten()
        {
            if file.path().extension().is_some_and(|it| it == "idx") {
                let mut bytes = fs::read(file.path()).expect("it is a file");
                // The kill may have left a new segment empty.
                bytes.iter_mut().take(1).for_each(|it| *it ^= 1);
                fs::write(file.path(), bytes).expect("it can be written");
            }
        }
        cluster.revive(&[LEADER]);
        all_find(&anybody, &cluster.urls(), &posts, &posts).await;
        indexed(&operator, LEADER, shards).await;
        assert!(cluster.log(LEADER).contains("search index unreadable"));

        cluster.wipe("n3");
        places.send_replace(cluster.urls());
        all_find(&anybody, &cluster.urls(), &posts, &posts).await;
        indexed(&operator, "n3", shards).await;
        all_find(&anybody, &cluster.urls(), &posts, &posts).await;

        cluster.operate(&["shards", "split", "0"]);
        publish(&authors, &mut posts).await;
        all_find(&anybody, &cluster.urls(), &BTreeSet::new(), &posts).await;
        assert!(cluster.operate(&["search", "rebuild"]).starts_with("Engine: embedded"));
        all_find(&anybody, &cluster.urls(), &posts, &posts).await;
        answers_alone(&cluster, &anybody).await;
        cluster.revive(&["n2", "n3"]);
    });
}
