//! Three real manuals: each distinct page that wget gets is in search.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;
use std::time::Duration;

use rig::{Rig, ask};
use serde_json::json;
use testkit::{folder, matching, tool, until_within};

use super::operator::{crawler, done, start};
use super::real_site::{pages, serve};

/// An unoptimised index lags behind the crawl.
const INDEX_TIMEOUT: Duration = Duration::from_mins(5);

#[tokio::test(flavor = "multi_thread")]
async fn postgresql_is_in_search() {
    check("ROOST_TEST_POSTGRESQL_DOCS", 1_100).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn python_is_in_search() {
    check("ROOST_TEST_PYTHON_DOCS", 500).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sqlite_is_in_search_and_titles_bring_their_pages_first() {
    let Some((rig, root)) = check("ROOST_TEST_SQLITE_DOCS", 750).await else { return };
    let names =
        fs::read_dir(&root).unwrap().map(|it| it.unwrap().file_name().into_string().unwrap());
    let names: Vec<_> = names.filter(|it| it.starts_with("lang_")).collect();
    assert_eq!(names.len(), 36);
    let mut missed = Vec::new();
    for name in names {
        let html = fs::read_to_string(format!("{root}/{name}")).unwrap();
        let title = html.split_once("<title>").unwrap().1.split_once('<').unwrap().0;
        let line = format!("GET /v2/search?limit=1&q={}", title.replace(' ', "+"));
        let first = rig.send(ask(&line)).await.json()["items"][0]["page"]["url"].clone();
        if !first.as_str().is_some_and(|it| it.ends_with(&name)) {
            missed.push(format!("{title}: {first}"));
        }
    }
    assert!(missed.len() <= 2, "{missed:?}");
}

/// Returns the node, and the folder of the manual.
async fn check(manual: &'static str, pages_min: usize) -> Option<(Rig, String)> {
    let [Some(root), Some(wget)] = [manual, "ROOST_TEST_WGET"].map(tool) else { return None };
    let (ours, theirs, folder) = (serve(32, root.clone()), serve(33, root.clone()), folder(manual));
    let options = ["--no-config", "--no-proxy", "--quiet", "--recursive", "--level=inf"];
    let seed = format!("{}/index.html", theirs.url);
    Command::new(wget).current_dir(&folder).args(options).arg(seed).status().expect("wget starts");
    let mut distinct = BTreeMap::<_, BTreeSet<_>>::new();
    for path in pages(&theirs) {
        if let Ok(file) = fs::read(format!("{root}{path}")) {
            distinct.entry(file).or_default().insert(format!("{}{path}", ours.url));
        }
    }
    assert!(distinct.len() >= pages_min, "{}", distinct.len());

    let (rig, seed) = (crawler().await, format!("{}/index.html", ours.url));
    done(&rig, &start(&rig, json!({ "seeds": [seed], "is_searchable": true })).await).await;
    let mut indexed = BTreeSet::new();
    for (file, urls) in distinct {
        if urls.is_disjoint(&indexed) {
            let words = first_words(&String::from_utf8_lossy(&file));
            let is_found =
                async || matching(search(&rig, &words).await, |it| !it.is_disjoint(&urls));
            indexed.extend(
                until_within(INDEX_TIMEOUT, &format!("{words} finds {urls:?}"), is_found).await,
            );
        }
    }
    Some((rig, root))
}

/// A query for the first words of the title, or of the text if there is none.
fn first_words(html: &str) -> String {
    let start = html.find("<title>").or_else(|| html.find("<body")).unwrap_or(0);
    let mut texts = html[start..].split('<').filter_map(|it| Some(it.split_once('>')?.1));
    let text = texts.find(|it| !it.trim().is_empty()).expect("a page has text");
    let words = text
        .split_whitespace()
        .filter(|it| it.contains(char::is_alphanumeric) && !it.contains(['&', '"']));
    words.take(6).map(|it| format!("\"{it}\"")).collect::<Vec<_>>().join(" ")
}

/// The URLs of all results.
async fn search(rig: &Rig, words: &str) -> BTreeSet<String> {
    let query = words.bytes().map(|it| format!("%{it:02X}")).collect::<Vec<_>>().concat();
    let (mut urls, mut next) = (BTreeSet::new(), Some(String::new()));
    while let Some(cursor) = next {
        let line = format!("GET /v2/search?kind=page&matching=all&q={query}{cursor}");
        let answer = rig.send(ask(&line)).await.json();
        let items = answer["items"].as_array().into_iter().flatten();
        urls.extend(items.filter_map(|it| it["page"]["url"].as_str().map(str::to_owned)));
        next = answer["next"].as_str().map(|it| format!("&cursor={it}"));
    }
    urls
}
