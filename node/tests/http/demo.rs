//! The demo of `roost dev --demo`.
//!
//! Covers: `demo`, `server`.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::Duration;

use boot::world;
use entity::Time;
use rig::ask;
use serde_json::{Value, json};
use testkit::{folder, matching, media_worker, until};

use crate::command_line::{roost, signal};

/// A running demo, with the session of ann.
struct Demo {
    child: Child,
    /// The output of the command.
    said: String,
    address: SocketAddr,
    token: String,
    /// The answer to a registration that was sent while the demo was being written.
    early: Value,
}

impl Demo {
    async fn start(data: &Path, nodes: &str, worker: &Path) -> Self {
        let mut command = roost(&["dev", "--demo", "--listen", "127.0.0.1:0", "--shards", "2"]);
        command.args(["--nodes", nodes, "--data"]).arg(data).stdout(Stdio::piped());
        command.env("ROOST_VIDEO", format!("{{worker = '{}'}}", worker.display()));
        let mut child = command.spawn().expect("it starts");
        let mut output = BufReader::new(child.stdout.as_mut().expect("it is piped"));
        let mut said = String::new();
        let mut read_until = |said: &mut String, text: &str| {
            while !said.contains(text) {
                let bytes = output.read_line(said).expect("it is UTF-8");
                assert!(bytes > 0 && !said.contains("demo failed"), "{said}");
            }
        };
        read_until(&mut said, "roost serves http://");
        let first = said.split_once("serves http://").expect("an address").1.trim().parse();
        let eve = json!({ "handle": "eve", "password": "correct horse" }).to_string();
        let register = ask("POST /v2/accounts").json(eve);
        let early = register.send(first.expect("it is an address")).await.json();
        read_until(&mut said, "log in as");
        let line = said.split_once("Open http://").expect("an address").1;
        let (address, rest) = line.split_once(' ').expect("more words");
        assert_eq!(rest, "and log in as ann, ben, cho, dev; the password is: correct horse\n");
        let address = address.parse().expect("it is an address");
        let session = json!({ "handle": "ann", "password": "correct horse" }).to_string();
        let token = ask("POST /v2/sessions").json(session).send(address).await.field("token");
        Self { child, said, address, token, early }
    }

    /// Reads a route until its answer has all of some texts.
    async fn read(&self, path: &str, wanted: &[&str]) -> Value {
        let request = ask(&format!("GET {path}")).token(&self.token);
        let what = format!("{path} has {wanted:?}");
        let answer = until(&what, async || {
            matching(request.send(self.address).await, |answer| {
                answer.status == 200 && wanted.iter().all(|it| answer.text().contains(it))
            })
        });
        answer.await.json()
    }

    fn stop(mut self) {
        signal(&self.child, "-TERM");
        assert!(self.child.wait().expect("it ends").success());
    }
}

fn created_at(of: &Value) -> Time {
    serde_json::from_value(of["created_at"].clone()).expect("a time")
}

#[tokio::test]
async fn the_demo_spans_days_and_is_written_once() {
    let data = folder("dev-demo");
    for _start in 0..2 {
        let demo = Demo::start(&data, "3", Path::new("/no/such/program")).await;
        let reason = "The demo leaves out its video: /no/such/program does not work";
        assert!(demo.said.contains(reason), "{}", demo.said);
        assert_eq!(demo.said.matches("leaves out").count(), 1, "{}", demo.said);

        let wanted = ["Hello from", "안녕하세요", "New here?", "Ann Heron", "blurhash", "\"poll\""];
        let feed = demo.read("/v2/me/feed?limit=100", &wanted).await;
        assert_eq!(feed.to_string().matches("Hello from").count(), 1);
        let posts = feed["items"].as_array().expect("a list").iter();
        let days = posts.map(|it| world::now().since(created_at(it)).as_secs() / (24 * 60 * 60));
        assert_eq!(days.collect::<BTreeSet<_>>(), (0..=6).collect());

        demo.read("/v2/trends/tags", &["birds", "riverwalk", "bread"]).await;
        demo.read("/v2/trends/posts", &["The same lake"]).await;
        demo.read("/v2/me/conversations", &["River walk", "Keep them until Sunday"]).await;
        demo.read("/v2/me/notifications", &["\"like\"", "\"comment\"", "\"mention\""]).await;
        demo.read("/v2/me/recommendations?kind=people", &["kai", "ivy"]).await;
        demo.read("/v2/me/recommendations", &["popular"]).await;
        demo.read("/v2/drive/entries?path=/", &["Birds of the river"]).await;
        let profile = demo.read("/v2/me/profile", &["fictional"]).await;
        assert!(profile["banner"].is_string(), "{profile}");
        assert!(world::now().since(created_at(&profile)) > Duration::from_hours(6 * 24));

        // The clocks have reached the present.
        let before = world::now();
        let post = ask("POST /v2/posts").token(&demo.token).json(r#"{"body": "Now"}"#);
        let post = post.send(demo.address).await.field("post");
        let path = format!("/v2/posts/{post}");
        assert!(created_at(&demo.read(&path, &[]).await) >= before);
        demo.stop();
    }
}

#[tokio::test]
async fn the_demo_has_a_video_and_fills_every_system() {
    let Some(worker) = media_worker() else { return };
    let before = world::now();
    let mut demo = Demo::start(&folder("dev-demo-video"), "1", &worker).await;
    let eve = format!("/v2/users/{}", demo.early["user"].as_str().expect("an id"));
    assert!(created_at(&demo.read(&eve, &[]).await) >= before);
    let feed = demo.read("/v2/me/feed?limit=100", &["Cinco grullas"]).await;
    let posts = feed["items"].as_array().expect("a list").iter();
    let mut files = posts.map(|it| &it["attachments"][0]["files"][0]);
    let video = files.find(|it| it["duration_ms"] == 3_000).expect("a video of three seconds");
    let path = format!("/v2/videos/{}", video["file"].as_str().expect("an id"));
    assert_eq!(demo.read(&path, &[]).await["is_playable"], true);

    // A shared link shows the poster.
    let mut posts = feed["items"].as_array().expect("a list").iter();
    let post = posts.find(|it| it["handle"] == "sol").expect("the latest post of sol");
    let page = ask(&format!("GET /u/sol/{}", post["post"].as_str().expect("an id")));
    let page = page.send(demo.address).await;
    assert!(page.text().contains("/poster.jpg\">"), "{page:?}");

    assert!(!demo.said.contains("leaves out"), "{}", demo.said);
    demo.read("/v2/moderation/cases", &["A bicycle is not a bird"]).await;
    demo.read("/v2/channels", &["Sightings"]).await;
    let token = demo.said.split_once("operator token:").expect("a token").1;
    demo.token = token.split_whitespace().take(1).collect();
    demo.read("/v2/operator/functions/shop/calls", &["received events"]).await;
    demo.read("/v2/operator/crawls", &["/shop/", "\"stored\":4"]).await;
    demo.read("/v2/operator/reserved-handles", &["birdclub"]).await;
    demo.read("/v2/operator/notifications/topics/all/broadcasts", &["is_done"]).await;
    demo.read("/v2/handles/ivy_wren", &["ivy_wren"]).await;
    demo.stop();
}
