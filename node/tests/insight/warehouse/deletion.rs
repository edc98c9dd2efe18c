//! Data that a user has deleted is in no route, channel, export, log or file of the warehouse.
//!
//! Covers: `maintenance`.

use std::fs::{self, File};

use rig::{User, ask};
use serde_json::{Value, json};
use testkit::{curl_signed, folder, matching, until};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use warehouse_plugin::parquet_io::ParquetTable;

use super::lake::Lake;

const MARKER: &str = "zzmarker";

/// It is searched for by its first word, so that no search has the marker.
const TEXT: &str = "walrus zzmarker";

const NONE: Value = Value::Null;

/// Ann writes, and Ben reads.
struct Site {
    lake: Lake,
    ann: User,
    ben: User,
    /// The values of the parameters of routes.
    values: Vec<(&'static str, String)>,
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

impl Site {
    async fn send(&self, user: &User, line: &str, body: Value) -> Value {
        let request = ask(&line.replacen(' ', " /v2/", 1)).token(&user.token);
        let request = if body.is_null() { request } else { request.json(body.to_string()) };
        let answer = self.lake.rig.send(request).await;
        assert!(answer.status < 300, "{line}: {answer:?}");
        answer.json()
    }

    /// Writes a post, a comment, a message and a group. Returns the requests that delete them.
    async fn write_texts(&mut self) -> [String; 4] {
        let (ann, ben) = (&self.ann, &self.ben);
        let (body, custom) = (format!("{TEXT} @ben"), json!({ "note": TEXT }));
        let post = json!({ "body": body, "warning": TEXT, "custom": custom });
        let post = text(&self.send(ann, "POST posts", post).await["post"]);
        self.send(ann, &format!("PATCH posts/{post}"), json!({ "body": body + " again" })).await;
        let other = text(&self.send(ben, "POST posts", json!({ "body": "lasting" })).await["post"]);
        let comment = json!({ "body": TEXT, "reply_to": { "author": ben.id, "post": other } });
        let comment = text(&self.send(ann, "POST posts", comment).await["post"]);

        let direct = self.send(ann, &format!("PUT me/conversations/{}", ben.id), NONE).await;
        let direct = text(&direct["conversation"]);
        let group = json!({ "kind": "group", "name": TEXT, "custom": custom, "invited": [ben.id] });
        let message = json!({ "client_id": post, "body": TEXT, "custom": custom });
        let messages = format!("conversations/{direct}/messages");
        let seq = self.send(ann, &format!("POST {messages}"), message.clone()).await["seq"].take();
        let edited = json!({ "client_id": comment, "body": TEXT });
        let edited = self.send(ann, &format!("POST {messages}"), edited).await["seq"].take();
        self.send(ann, &format!("PATCH {messages}/{edited}"), json!({ "body": "mended" })).await;
        let group = text(&self.send(ann, "POST conversations", group).await["conversation"]);
        self.send(ann, &format!("POST conversations/{group}/messages"), message).await;

        let deleted = [
            format!("posts/{post}"),
            format!("posts/{comment}"),
            format!("{messages}/{seq}"),
            format!("conversations/{group}"),
        ];
        self.values.extend([post, other, comment].map(|it| ("{post}", it)));
        self.values.extend([direct, group].map(|it| ("{conversation}", it)));
        deleted.map(|it| format!("DELETE {it}"))
    }

    /// Writes data that is deleted only with the account, or leaves no copy.
    async fn write_the_rest(&mut self) {
        let (ann, rig) = (&self.ann, &self.lake.rig);
        let profile = json!({ "display_name": TEXT, "about": TEXT, "custom": { "note": TEXT } });
        self.send(ann, "PATCH me/profile", profile).await;
        self.send(ann, "POST me/lists", json!({ "name": TEXT })).await;
        let link = json!({ "url": format!("https://example.org/{MARKER}") });
        let code = text(&self.send(ann, "POST me/links", link).await["code"]);
        let poll = json!({ "question": TEXT, "choices": [TEXT, "no"], "lasting_seconds": 600 });
        let poll = text(&self.send(ann, "POST polls", poll).await["poll"]);
        self.send(ann, &format!("GET search?q={MARKER}missing"), NONE).await;
        for line in ["PUT /v2/drive/content?path=/", "POST /files/upload?name="] {
            let upload = ask(&format!("{line}{MARKER}.txt")).token(&ann.token).bytes(TEXT);
            assert_eq!(rig.send(upload).await.status, 201, "{line}");
        }
        for path in [MARKER.to_owned(), format!("{MARKER}/{MARKER}")] {
            let url = format!("{}/{path}", rig.url());
            curl_signed("s3", [&*ann.token; 2], &["-X", "PUT", &url]).await;
        }
        let event =
            json!({ "event": "wrote", "distinct_id": ann.id, "properties": { "text": TEXT } });
        self.lake.capture(&[event]).await;
        self.values.extend([("{code}", code), ("{poll}", poll)]);
    }

    /// Every path that can be read, with all known values of its parameters.
    async fn paths(&self) -> Vec<String> {
        let described = self.lake.rig.send(ask("GET /v2/openapi.json")).await.json();
        let routes = described["paths"].as_object().expect("it has routes").iter();
        let routes = routes.filter(|(path, it)| path.starts_with("/v2/") && it["get"].is_object());
        let mut left: Vec<_> = routes.map(|it| it.0.clone()).collect();
        let log = self.lake.operate("GET webhooks/all/deliveries?limit=100", NONE).await.json();
        let deliveries = log["items"].as_array().expect("a list").iter();
        let values =
            deliveries.map(|it| ("{delivery}", text(&it["id"]))).chain(self.values.clone());
        let (values, mut paths) = (values.collect::<Vec<_>>(), Vec::new());
        while let Some(path) = left.pop() {
            let Some(at) = path.find('{') else {
                paths.push(path);
                continue;
            };
            let fitting = values.iter().filter(|it| path[at..].starts_with(it.0));
            left.extend(fitting.map(|(name, value)| path.replacen(name, value, 1)));
        }
        paths.retain(|it| !it.ends_with("openapi.json") && !it.ends_with("/search"));
        paths.extend(["/v2/search?q=walrus", "/v2/suggestions?q=zz"].map(str::to_owned));
        for author in [&self.ann.id, &self.ben.id] {
            let filters = ["posts", "comments", "pinned"];
            paths.extend(filters.map(|it| format!("/v2/posts?author={author}&filter={it}")));
        }
        paths
    }

    /// The history of the channels that Ben may follow.
    async fn channels(&self) -> String {
        let of_users = ["feed", "notifications", "chat"].map(|it| format!("{it}:{}", self.ben.id));
        let things =
            self.values.iter().filter(|it| ["{post}", "{poll}", "{conversation}"].contains(&it.0));
        let things = things.map(|(name, id)| format!("{}:{id}", name.trim_matches(['{', '}'])));
        let all = things.chain(of_users).chain([format!("posts:{}", self.ann.id)]);
        let mut commands = vec![json!({ "id": 100, "connect": { "token": self.ben.token } })];
        commands.extend(
            (101..)
                .zip(all)
                .map(|(id, it)| json!({ "id": id, "history": { "channel": it, "limit": 100 } })),
        );
        let body = commands.iter().map(Value::to_string).collect::<Vec<_>>().join("\n");
        let request = format!(
            "POST /connection/http_stream HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let mut stream =
            TcpStream::connect(&self.lake.rig.url()["http://".len()..]).await.expect("it listens");
        stream.write_all(request.as_bytes()).await.expect("it reads");
        let mut bytes = Vec::new();
        loop {
            let count = stream.read_buf(&mut bytes).await.expect("it answers");
            let said = String::from_utf8_lossy(&bytes);
            assert!(count > 0, "{said}");
            let has_all = commands.iter().all(|it| said.contains(&format!("\"id\":{}", it["id"])));
            if has_all && said.ends_with("\n\r\n") {
                return said.into_owned();
            }
        }
    }

    /// How many events of the logs have all these words.
    async fn count_events(&self, words: &[&str]) -> usize {
        let mut events = Vec::new();
        for shard in 0..4 {
            let mut cursor = json!(0);
            while !cursor.is_null() {
                let line = format!("GET shards/{shard}/events?cursor={cursor}");
                let mut page = self.lake.operate(&line, NONE).await.json();
                let items = page["items"].as_array().expect("a list");
                events.extend(items.iter().map(Value::to_string));
                cursor = page["next"].take();
            }
        }
        events.iter().filter(|it| words.iter().all(|word| it.contains(word))).count()
    }

    /// The whole answer to a `GET`, also if it is an archive and no text.
    async fn read(&self, path: &str, token: &str) -> String {
        let request = format!(
            "GET {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\nConnection: close\r\n\r\n"
        );
        let mut stream = TcpStream::connect(self.lake.rig.address).await.expect("it listens");
        stream.write_all(request.as_bytes()).await.expect("it reads");
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).await.expect("it answers");
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// The files in the warehouse's bucket that have the marker.
    async fn files(&self) -> Vec<String> {
        let (url, keys) = (format!("{}/lake", self.lake.rig.url()), [&*self.lake.owner.token; 2]);
        let listing = curl_signed("s3", keys, &[&format!("{url}?list-type=2")]).await;
        assert!(listing.contains("<IsTruncated>false"), "{listing}");
        let (copy, mut found) = (self.lake.rig.data.join("copy").display().to_string(), Vec::new());
        for key in listing.split("<Key>").skip(1).filter_map(|it| it.split('<').next()) {
            let url = format!("{url}/{}", key.replace('=', "%3D"));
            curl_signed("s3", keys, &["--no-include", "--output", &copy, &url]).await;
            let mut bytes = fs::read(&copy).expect("curl has written it");
            if bytes.starts_with(b"PAR1") {
                bytes = ParquetTable::from_parquet(bytes.into(), usize::MAX).expect(key).to_csv();
            }
            let table = key.split('/').next().expect("a split has a part");
            let has_marker = String::from_utf8_lossy(&bytes).contains(MARKER);
            found.extend(has_marker.then(|| format!("{key}, a file of {table}")));
        }
        found
    }

    /// The places that contain the marker. With endings, only such paths are read.
    async fn places(&self, endings: &[&str]) -> Vec<String> {
        let (rig, mut found) = (&self.lake.rig, Vec::new());
        let is_read =
            |path: &String| endings.is_empty() || endings.iter().any(|it| path.ends_with(it));
        for path in self.paths().await.into_iter().filter(is_read) {
            let is_operators =
                path.starts_with("/v2/operator/") || path.starts_with("/v2/moderation/");
            let tokens = if is_operators {
                vec![&rig.operator]
            } else {
                vec![&self.ann.token, &self.ben.token]
            };
            for token in tokens {
                let answer = self.read(&path, token).await;
                assert!(!answer.starts_with("HTTP/1.1 429"), "{path}: {answer}");
                found.extend(answer.contains(MARKER).then(|| path.clone()));
            }
        }
        found.extend(self.channels().await.contains(MARKER).then(|| "channels".to_owned()));
        for table in ["events", "accounts", "posts"] {
            let rows = self.lake.sql(&format!("FROM {table}")).await;
            found.extend(rows.text().contains(MARKER).then(|| format!("table {table}")));
        }
        found.extend(self.files().await);
        found
    }

    /// Waits until the marker is in a place with each of these endings.
    async fn until_in(&self, endings: &[&str]) {
        let fits = |found: &Vec<String>| {
            endings.iter().all(|end| found.iter().any(|it| it.ends_with(end)))
        };
        until("the marker has spread", async || matching(self.places(endings).await, fits)).await;
    }

    async fn until_nowhere(&self) {
        // The logs come last, and reading all routes takes seconds.
        until("the events are erased", async || self.count_events(&[MARKER]).await == 0).await;
        until("the marker is gone", async || matching(self.places(&[]).await, Vec::is_empty)).await;
    }
}

#[tokio::test]
async fn a_deleted_text_and_a_deleted_account_are_found_nowhere() {
    let log = folder("markers").join("log");
    tracing_subscriber::fmt().with_writer(File::create(&log).unwrap()).init();
    let Some(lake) = Lake::start(&[]).await else { return };
    let webhook =
        json!({ "url": "https://receiver.invalid", "events": ["*"], "is_disabled": true });
    assert!(lake.operate("PUT webhooks/all", webhook).await.status < 300);
    let (ann, ben) = (lake.rig.register("ann").await, lake.rig.register("ben").await);
    let mut values = vec![("{user}", ann.id.clone()), ("{user}", ben.id.clone())];
    let names = [("{handle}", "ann"), ("{name}", "all"), ("{name}", "missed-searches")];
    values.extend(names.map(|(name, value)| (name, value.to_owned())));
    values.extend((0..4).map(|it| ("{shard}", it.to_string())));
    let mut site = Site { lake, ann, ben, values };
    site.send(&site.ben, &format!("PUT me/following/{}", site.ann.id), NONE).await;
    site.send(&site.ann, &format!("PUT me/following/{}", site.ben.id), NONE).await;

    let deletions = site.write_texts().await;
    site.until_in(&[
        "/events",
        "/export",
        "/feed",
        "/messages",
        "/notifications",
        "walrus",
        "channels",
    ])
    .await;
    assert!(site.lake.operate("POST search/rebuild", NONE).await.status < 300);
    for line in deletions {
        site.send(&site.ann, &line, NONE).await;
    }
    site.until_nowhere().await;
    assert_eq!(site.count_events(&["chat.written", "mended"]).await, 1);

    site.write_texts().await;
    site.write_the_rest().await;
    site.until_in(&[
        "/buckets",
        "/files",
        "/lists",
        "/profile",
        "table events",
        "a file of events",
    ])
    .await;
    site.send(&site.ann, "POST me/deletion", json!({ "password": "correct horse" })).await;
    site.lake.until("warehouse", |it| it["erasures"]["wanted"] == 1).await;
    site.lake.upkeep().await;
    site.until_nowhere().await;
    assert_eq!(site.count_events(&["posts.published", "lasting"]).await, 2);
    let log = fs::read_to_string(log).unwrap();
    assert!(log.contains("INFO") && !log.contains(MARKER), "{log}");
}
