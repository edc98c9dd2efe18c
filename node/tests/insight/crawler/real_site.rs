//! Python's documentation, beside wget; and its archive, as an S3 client fetches it. By day it is the tutorial alone.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use rig::ask;
use serde_json::json;
use testkit::{MockSite, by_day_or_night, curl_signed, folder, tool};

use super::operator::{crawler, done, found, outcomes, start};

pub(super) fn serve(host: u8, root: String) -> MockSite {
    MockSite::start(host, move |mut visit| {
        let path = visit.path.split('?').next().unwrap_or_default();
        let kind = if path.split('.').next_back() == Some("html") {
            "text/html"
        } else {
            "application/octet-stream"
        };
        match fs::read(format!("{root}{path}")) {
            Ok(file) => visit.respond(200, &format!("Content-Type: {kind}\r\n"), file),
            Err(_) => visit.respond(404, "", ""),
        }
    })
}

pub(super) fn pages(site: &MockSite) -> BTreeSet<String> {
    site.requests()
        .into_iter()
        .map(|it| it.1)
        .filter(|it| it.split('.').next_back() == Some("html"))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_pages_equal_those_of_wget_and_reach_search_and_the_archive() {
    let [Some(root), Some(wget), Some(warcio)] =
        ["ROOST_TEST_PYTHON_DOCS", "ROOST_TEST_WGET", "ROOST_TEST_WARCIO"].map(tool)
    else {
        return;
    };
    let (ours, theirs, folder) = (serve(30, root.clone()), serve(31, root), folder("real-site"));
    let seed =
        |site: &MockSite| format!("{}{}/index.html", site.url, by_day_or_night("/tutorial", ""));
    let options =
        ["--no-config", "--no-proxy", "--quiet", "--recursive", "--level=inf", "--no-parent"];
    Command::new(wget).current_dir(&folder).args(options).arg(seed(&theirs)).status().unwrap();

    let rig = crawler().await;
    let ann = rig.register("ann").await;
    let key = rig
        .send(ask("POST /v2/me/access-keys").token(&ann.token).json(r#"{"label": "web"}"#))
        .await;
    let key = [key.field("access_key_id"), key.field("secret_access_key")];
    let s3 = async |path: &str, options: &[&str]| {
        curl_signed(
            "s3",
            [&key[0], &key[1]],
            &[options, &[&format!("{}/web{path}", rig.url())]].concat(),
        )
        .await
    };
    s3("", &["-X", "PUT"]).await;
    let archive = json!({ "owner": ann.id, "bucket": "web" });
    let crawl = start(&rig, json!({ "seeds": [seed(&ours)], "scope": "folder", "is_searchable": true, "archive": archive })).await;
    done(&rig, &crawl).await;
    assert!(pages(&ours) == pages(&theirs) && pages(&ours).len() > 15, "{:?}", pages(&ours));
    // The table of contents has the first two phrases too.
    let query = "%22whetting+your+appetite%22+%22search-and-replace%22+%22photo+files%22";
    let title = found(&rig, query, 1).await;
    assert_eq!(title, [format!("{}/tutorial/appetite.html", ours.url)]);

    let (list, mut responses) = (s3("", &[]).await, 0);
    for key in list.split("<Key>").skip(1).filter_map(|it| it.split('<').next()) {
        let file = folder.join("batch.warc.gz").display().to_string();
        s3(&format!("/{key}"), &["--no-include", "--output", &file]).await;
        let checked = Command::new(&warcio).args(["check", "--verbose", &file]).output().unwrap();
        assert!(checked.status.success(), "{checked:?}");
        responses += String::from_utf8_lossy(&checked.stdout).matches("> response").count();
    }
    assert_eq!(responses, outcomes(&rig, &crawl, 30).await.len());
}
