//! Certificates from Pebble, the test authority of Let's Encrypt; and servers with a private authority.

use std::fs::{self, Permissions};
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use actors::certificates::api::{
    AcmeAccount, AdoptAcmeDirectory, CertifiedChain, KeepAcmeAccount, OrderProgress,
    ReadCertificateKeys, ReportOrder, ScheduleRenewal,
};
use actors::upstreams::api::UpstreamCatalogId;
use axum::Router;
use axum::http::StatusCode;
use axum::routing::{get, post};
use cluster::sharing::ShardKeyPrefix;
use data_encoding::BASE64URL_NOPAD;
use entity::Time;
use entity::transaction::{Range, ScanOrder};
use gateway::Server;
use rig::{Rig, quick, rig};
use serde_json::{Value, json};
use testkit::{curl, folder, matching, until, until_within};
use tokio::process::Command;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::pebble::{Pebble, assert_serves, certify};
use super::programs::{free_address, manage};
use super::servers::{set, visit};
use crate::command_line::roost;

/// An order waits two seconds for the nodes, and then polls the authority.
const ORDER_TIMEOUT: Duration = Duration::from_mins(2);

async fn list(rig: &Rig) -> Vec<Value> {
    let list = manage(rig, "GET", "certificates", Value::Null).await.json();
    list["items"].as_array().expect("it is a list").clone()
}

/// Waits until this many hosts have no order under way.
async fn settled(rig: &Rig, count: usize) -> Vec<Value> {
    until_within(ORDER_TIMEOUT, "the orders end", async || {
        matching(list(rig).await, |all| {
            all.len() == count && all.iter().all(|it| it["renews_at"].is_string())
        })
    })
    .await
}

async fn until_renewed(rig: &Rig, old: &Value) {
    until_within(ORDER_TIMEOUT, "the certificate is renewed", async || {
        let is_new =
            |it: &Value| it["host"] == old["host"] && it["expires_at"] != old["expires_at"];
        matching(list(rig).await, |all| all.iter().any(is_new))
    })
    .await;
}

async fn order(rig: &Rig, host: &str) {
    manage(rig, "PUT", &format!("certificates/{host}"), json!({})).await;
}

async fn until_metric(rig: &Rig, line: &str) {
    until(line, async || {
        rig.send(rig::ask("GET /metrics").token(&rig.operator)).await.text().contains(line)
    })
    .await;
}

async fn get_plain(port: SocketAddr, url: &str) -> String {
    curl(&["--connect-to", &format!("::{port}"), url]).await
}

fn renews_at(view: &Value) -> Option<Time> {
    view["renews_at"].as_str()?.parse().ok()
}

/// A node whose authority is a stand-in for what Pebble 2.4 lacks.
async fn with_stand_in(pebble: &Pebble, routes: impl FnOnce(&str) -> Router) -> (Rig, JoinSet<()>) {
    let mut config = quick();
    config.listen.set_ip(pebble.acme.ip());
    [config.tls_cert_file, config.tls_key_file] = pebble.files.clone().map(Into::into);
    let server = Server::bind(&config).expect("a port is free");
    let url = format!("https://{}", server.address().expect("it is bound"));
    let mut tasks = JoinSet::new();
    tasks.spawn(server.run(watch::channel(routes(&url).into()).1, std::future::pending()));
    let config = pebble.config().with("acme", "contact", "ops@example.com");
    (Rig::start(&config.with("acme", "directory", format!("{url}/dir"))).await, tasks)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_host_gets_its_certificate_and_a_failed_order_says_why() {
    let Some(mut pebble) = Pebble::new(2) else { return };
    let rig = Rig::start(&pebble.config()).await;
    pebble.start(rig.address).await;
    let elsewhere = r#"{"host": "c.example", "addresses": ["127.0.60.5"]}"#;
    curl(&["--data", elsewhere, &format!("http://{}/add-a", pebble.control)]).await;
    for host in ["a.example", "b.example", "c.example"] {
        order(&rig, host).await;
    }
    let all = settled(&rig, 3).await;
    assert!(all[2]["error"].as_str().is_some_and(|it| it.contains("connect")), "{all:?}");
    for host in ["a.example", "b.example"] {
        assert_serves(&rig, &pebble.root(), host).await;
    }
    until_metric(&rig, "roost_certificate_order_failures{host=\"c.example\"} 1\n").await;
    until_metric(&rig, "roost_certificate_lifetime_used_ratio{host=\"a.example\"} 0.00").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setup_leaves_a_site_with_its_certificate() {
    let Some(mut pebble) = Pebble::new(140) else { return };
    let (listen, folder, acme) = (free_address(143), pebble.folder.clone(), pebble.acme);
    pebble.start(listen).await;
    let settings = format!(
        "shards = 1\nbind = '{listen}'\nacme.directory = 'https://{acme}/dir'\ngateway.root_cert_file = 'cert.pem'"
    );
    fs::write(folder.join("roost.toml"), settings).unwrap();
    fs::write(folder.join("password"), "correct horse").unwrap();
    let command = |line: &str| {
        let mut command = Command::from(roost(&line.split_whitespace().collect::<Vec<_>>()));
        command.args(["--config", "roost.toml"]).current_dir(&folder).kill_on_drop(true);
        command
    };
    let line = format!(
        "setup --name A --address a.example --certificate acme --listen {listen} --moderator ann \
         --password-file password --registration closed --backups local"
    );
    let output = command(&line).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let (root, to) = (pebble.root(), format!("::{listen}"));
    pebble.stop().await;
    let _node = command("node").spawn().unwrap();
    let retry = ["--retry", "120", "--retry-delay", "1", "--retry-all-errors", "--fail"];
    let site = ["--cacert", &root, "--connect-to", &to, "https://a.example/v2/site"];
    assert!(curl(&[&retry[..], &site].concat()).await.contains("closed"));
}

#[tokio::test(flavor = "multi_thread")]
async fn routes_order_their_certificates_through_the_plain_port() {
    let Some(mut pebble) = Pebble::new(100) else { return };
    let (plain, server) = (free_address(103), rig().await);
    pebble.start(plain).await;
    let url = format!("http://{}", server.address);
    let fixed = format!(
        "name = 'a'\nservers = [{{url = '{url}'}}]\nroutes = [{{host = 'a.example', https = true}}]"
    );
    let config = pebble.config().with("acme", "http_listen", plain.to_string());
    let rig = Rig::start(&config.with_table("upstreams", &fixed)).await;
    let routes = json!([{ "host": "b.example", "https": true }, { "host": "old.example" }]);
    set(&rig, json!({ "servers": [{ "url": url }], "routes": routes })).await;

    settled(&rig, 2).await;
    for host in ["a.example", "b.example"] {
        assert_serves(&rig, &pebble.root(), host).await;
    }
    for target in ["a.example/cart?x=1", "api.example/v2/site"] {
        let response = get_plain(plain, &format!("http://{target}")).await;
        assert!(response.starts_with("HTTP/1.1 308"), "{response}");
        assert!(response.contains(&format!("location: https://{target}\r\n")), "{response}");
    }
    assert!(get_plain(plain, "http://old.example/livez").await.starts_with("HTTP/1.1 200"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_outlasts_an_authority_that_is_down_and_forgets_the_account() {
    let Some(mut pebble) = Pebble::new(104) else { return };
    let rig = Rig::start(&pebble.config().with("acme", "contact", "ops@example.com")).await;
    pebble.start(rig.address).await;
    order(&rig, "a.example").await;
    settled(&rig, 1).await;

    pebble.stop().await;
    let adopt = AdoptAcmeDirectory { directory: "other".into() };
    rig.client.context().call(&UpstreamCatalogId::ONLY, &adopt).await.unwrap();
    assert!(settled(&rig, 1).await[0]["error"].is_string());
    assert_serves(&rig, &pebble.root(), "a.example").await;

    pebble.start(rig.address).await;
    order(&rig, "a.example").await;
    assert_eq!(settled(&rig, 1).await[0]["error"], Value::Null);
    assert_serves(&rig, &pebble.root(), "a.example").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wildcard_is_ordered_through_the_dns_hook() {
    let Some(mut pebble) = Pebble::new(107) else { return };
    let hook = pebble.folder.join("hook").display().to_string();
    let record = r#""{\"host\": \"$2\", \"value\": \"$3\"}""#;
    let send = format!("curl -qsS --noproxy '*' -d {record} http://{}/set-txt", pebble.control);
    fs::write(&hook, format!("#!/bin/sh\necho $1 >>\"$0.log\"\n{send}\n")).unwrap();
    fs::set_permissions(&hook, Permissions::from_mode(0o700)).unwrap();
    let rig = Rig::start(&pebble.config().with("acme", "dns_hook", &*hook)).await;
    pebble.start(rig.address).await;
    order(&rig, "*.shop.example").await;
    assert_eq!(settled(&rig, 1).await[0]["error"], Value::Null);
    assert_serves(&rig, &pebble.root(), "eu.shop.example").await;
    let log = format!("{hook}.log");
    until("the record is removed", async || {
        fs::read_to_string(&log).unwrap() == "present\ncleanup\n"
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn own_certificates_need_no_order_and_a_wildcard_without_a_hook_says_why() {
    let [cert, key] = certify(&folder("own-certificate"), "*.shop.example");
    let table = format!("cert_file = '{cert}'\nkey_file = '{key}'");
    let rig = Rig::start(&quick().with_table("certificates", &table)).await;
    assert_serves(&rig, &cert, "us.shop.example").await;
    let routes =
        ["eu.shop.example", "*.blog.example"].map(|it| json!({ "host": it, "https": true }));
    let url = format!("http://{}", rig.address);
    set(&rig, json!({ "servers": [{ "url": url }], "routes": routes })).await;
    let all = settled(&rig, 1).await;
    assert!(all[0]["error"].as_str().is_some_and(|it| it.contains("dns_hook")), "{all:?}");
    until_metric(&rig, "roost_certificate_remaining_seconds{host=\"*.shop.example\"}").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn renewal_moves_into_the_window_that_the_authority_suggests() {
    let Some(mut pebble) = Pebble::new(110) else { return };
    let start = gateway::Ports::machine().clock.now() + Duration::from_hours(24);
    let end = start + Duration::from_hours(1);
    let (rig, _stand_in) = with_stand_in(&pebble, |url| {
        let at = |path: &str| format!("https://{}/{path}", pebble.acme);
        let directory = json!({ "newNonce": at("nonce-plz"), "newAccount": at("sign-me-up"),
            "newOrder": at("order-plz"), "renewalInfo": format!("{url}/info") });
        let info = json!({ "suggestedWindow": { "start": start, "end": end } });
        Router::new()
            .route("/dir", get(directory.to_string()))
            .route("/info/{id}", get(info.to_string()))
    })
    .await;
    pebble.start(rig.address).await;
    order(&rig, "a.example").await;
    assert_eq!(settled(&rig, 1).await[0]["error"], Value::Null);
    until("the renewal has moved", async || {
        matching(renews_at(&list(&rig).await[0]), |at| (Some(start)..Some(end)).contains(at))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_order_is_repeated_before_the_retry_after_of_the_authority() {
    let Some(pebble) = Pebble::new(113) else { return };
    let busy = (StatusCode::SERVICE_UNAVAILABLE, [("retry-after", "36000")], "");
    let (rig, _stand_in) = with_stand_in(&pebble, |_| Router::new().route("/dir", get(busy))).await;
    order(&rig, "a.example").await;
    let view = settled(&rig, 1).await.remove(0);
    assert_eq!(view["error"], "the authority answers 503 Service Unavailable");
    let pause = renews_at(&view).unwrap().since(rig.client.now());
    assert!((35_800..=36_000).contains(&pause.as_secs()), "{pause:?}");
    let again = rig::ask("PUT /v2/operator/certificates/a.example").token(&rig.operator);
    assert_eq!(rig.send(again.json("{}")).await.json()["code"], "certificate_rate_limited");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_is_renewed_only_while_it_has_a_route() {
    let Some(mut pebble) = Pebble::new(116) else { return };
    let rig = Rig::start(&pebble.config()).await;
    pebble.start(rig.address).await;
    let servers = json!([{ "url": "function://hello" }]);
    let routes =
        ["a.example", "b.example"].map(|it| json!({ "host": it, "path": "/f", "https": true }));
    set(&rig, json!({ "servers": servers, "routes": routes })).await;
    let before = settled(&rig, 2).await;
    assert_serves(&rig, &pebble.root(), "b.example").await;
    assert!(get_plain(rig.address, "http://b.example/f").await.starts_with("HTTP/1.1 308"));

    set(&rig, json!({ "servers": servers, "routes": [routes[1]] })).await;
    until("the removed host has no metrics", async || {
        let metrics = rig.send(rig::ask("GET /metrics").token(&rig.operator)).await;
        !metrics.text().contains("{host=\"a.example\"}")
    })
    .await;
    // Expiries have whole seconds, and the authority may skip the challenge.
    let later = rig.client.now() + Duration::from_secs(1);
    until("a second has passed", async || rig.client.now() > later).await;
    for view in &before {
        let (host, expires_at) =
            (view["host"].as_str().unwrap(), view["expires_at"].as_str().unwrap());
        let due = ScheduleRenewal {
            host: host.into(),
            expires_at: expires_at.parse().unwrap(),
            renews_at: Time(0),
        };
        rig.client.context().call(&UpstreamCatalogId::ONLY, &due).await.unwrap();
    }
    until_renewed(&rig, &before[1]).await;
    assert_eq!(settled(&rig, 2).await[0]["expires_at"], before[0]["expires_at"]);
    assert_serves(&rig, &pebble.root(), "a.example").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn certificates_of_another_directory_are_ordered_anew() {
    let Some(mut pebble) = Pebble::new(119) else { return };
    let rig = Rig::start(&pebble.config()).await;
    pebble.start(rig.address).await;
    order(&rig, "a.example").await;
    let before = settled(&rig, 1).await;
    pebble.start(rig.address).await;
    // As a node does at its start, if its settings name another directory than that of the certificate.
    let adopt = AdoptAcmeDirectory { directory: "other".into() };
    rig.client.context().call(&UpstreamCatalogId::ONLY, &adopt).await.unwrap();
    until_renewed(&rig, &before[0]).await;
    assert_serves(&rig, &pebble.root(), "a.example").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_existing_account_gets_the_contact_of_the_settings() {
    let Some(pebble) = Pebble::new(122) else { return };
    let ((sender, received), mut base) = (watch::channel(String::new()), String::new());
    let (rig, _stand_in) = with_stand_in(&pebble, |url| {
        base.push_str(url);
        let directory =
            json!({ "newNonce": format!("{url}/nonce"), "newAccount": url, "newOrder": url });
        let update = move |body: String| {
            sender.send_replace(body);
            std::future::ready(r#"{"status": "valid"}"#)
        };
        Router::new()
            .route("/dir", get(directory.to_string()))
            .route("/nonce", get(([("replay-nonce", "a")], "")))
            .route("/account", post(update))
    })
    .await;
    let key = BASE64URL_NOPAD.encode(
        &rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().serialize_der(),
    );
    let directory = format!("{base}/dir");
    let stored =
        json!({ "id": format!("{base}/account"), "key_pkcs8": key, "directory": directory });
    let account = AcmeAccount { directory, credentials: stored.to_string() };
    rig.client.context().call(&UpstreamCatalogId::ONLY, &KeepAcmeAccount(account)).await.unwrap();
    order(&rig, "a.example").await;
    let payload = BASE64URL_NOPAD.encode(br#"{"contact":["mailto:ops@example.com"]}"#);
    until("the contact arrives", async || received.borrow().contains(&payload)).await;
}

/// How many rows of entities have a text in their key or value.
fn rows_with(rig: &Rig, text: &str) -> usize {
    let all = Range { from: vec![0], to: vec![u8::MAX], order: ScanOrder::Up, limit: 100_000 };
    let hosted = rig.client.router().all_hosted().into_iter();
    let rows = hosted.flat_map(|(shard, it)| {
        let group = it.group.expect("it runs");
        let range = ShardKeyPrefix::of(group.id(), shard).range(&all);
        group.engine().scan(group.id(), &range).expect("they can be read")
    });
    let has_text = |bytes: &[u8]| String::from_utf8_lossy(bytes).contains(text);
    rows.filter(|(key, row)| has_text(key) || has_text(row)).count()
}

#[tokio::test]
async fn private_keys_are_stored_sealed() {
    const KEY: &str = "a private key";
    // An authority that never answers leaves the order to the test.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let directory = format!("https://{}/dir", silent.local_addr().unwrap());
    let rig = Rig::start(&quick().with("acme", "directory", directory)).await;
    let (cx, catalog) = (rig.client.context(), &UpstreamCatalogId::ONLY);
    let account = |key: &str| AcmeAccount { directory: "other".into(), credentials: key.into() };
    cx.call(catalog, &KeepAcmeAccount(account(KEY))).await.unwrap();
    manage(&rig, "PUT", "certificates/a.example", json!({})).await;
    let expires_at = rig.client.now() + Duration::from_hours(24);
    let chain = CertifiedChain { chain: vec![vec![1]], key: KEY.into(), expires_at };
    let report =
        ReportOrder { host: "a.example".into(), progress: OrderProgress::Issued(chain.clone()) };
    cx.call(catalog, &report).await.unwrap();
    // A later row of the same entity shows that both keys have reached the engine.
    manage(&rig, "PUT", "certificates/later.example", json!({})).await;
    until("the later row is stored", async || rows_with(&rig, "later.example") > 0).await;

    assert_eq!(rows_with(&rig, KEY), 0);
    assert_eq!(cx.call(catalog, &KeepAcmeAccount(account(""))).await, Ok(account(KEY)));
    let keys = cx.ask(catalog, &ReadCertificateKeys {}).await.unwrap();
    assert_eq!(keys.hosts[0].issued, Some(chain));
}

#[tokio::test]
async fn a_server_with_a_private_authority_is_trusted_by_the_setting_alone() {
    let ([cert, key], mut secured) = (certify(&folder("private"), "127.0.0.1"), quick());
    (secured.tls_cert_file, secured.tls_key_file) = (cert.clone().into(), key.into());
    let server = Rig::start(&secured).await;
    let trusting = Rig::start(&quick().with("gateway", "root_cert_file", cert)).await;
    for (rig, expected) in [(trusting, 200), (rig().await, 502)] {
        set(&rig, json!({ "servers": [{ "url": format!("https://{}", server.address) }] })).await;
        assert_eq!(visit(&rig, "GET /livez", "").await.status, expected);
    }
}
