//! Certificates from Pebble, the test authority of Let's Encrypt; and servers with a private authority.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use actors::certificates::api::{
    AcmeAccount, CertifiedChain, KeepAcmeAccount, OrderProgress, ReadCertificateKeys, ReportOrder,
};
use actors::upstreams::api::CatalogId;
use cluster::sharing::Prefix;
use entity::transaction::{Order, Range};
use rcgen::generate_simple_self_signed;
use rig::{Rig, quick, rig};
use runtime::calls::{ask, call};
use serde_json::{Value, json};
use testkit::{curl, folder, matching, tool, until, until_within};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use super::programs::{free_address, manage};
use super::servers::{set, visit};

/// An order waits two seconds for the nodes, and Pebble refuses some nonces on purpose.
const ORDER_TIMEOUT: Duration = Duration::from_mins(2);

/// Writes a certificate for an address, and yields its file and that of its key.
fn certify(folder: &Path, address: SocketAddr) -> [String; 2] {
    let made = generate_simple_self_signed([address.ip().to_string()]).expect("it is an address");
    [("cert.pem", made.cert.pem()), ("key.pem", made.signing_key.serialize_pem())].map(
        |(name, pem)| {
            fs::write(folder.join(name), pem).expect("it is ours");
            folder.join(name).display().to_string()
        },
    )
}

async fn start(command: &mut Command, address: SocketAddr) -> Child {
    let child = command.stdout(Stdio::null()).kill_on_drop(true).spawn().expect("it is installed");
    until(&format!("{command:?} listens"), async || TcpStream::connect(address).await).await;
    child
}

/// Waits until no order is under way.
async fn settled(rig: &Rig) -> Vec<Value> {
    until_within(ORDER_TIMEOUT, "the orders end", async || {
        let list = manage(rig, "GET", "certificates", Value::Null).await.json();
        let all = list["certificates"].as_array().expect("it is a list");
        matching(all.clone(), |all| all.iter().all(|it| it["renews_at"].is_string()))
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn each_host_gets_its_certificate_and_a_failed_order_says_why() {
    let Some(programs) = tool("ROOST_TEST_PEBBLE") else { return };
    let (folder, [acme, roots, dns, control]) = (folder("acme"), [2, 2, 3, 4].map(free_address));
    let [cert, key] = certify(&folder, acme);
    let config = quick().with("acme", "directory", format!("https://{acme}/dir"));
    let rig = Rig::start(&config.with("gateway", "root_cert_file", &*cert)).await;
    let settings = json!({ "pebble": { "listenAddress": acme, "managementListenAddress": roots,
        "certificate": cert, "privateKey": key, "httpPort": 1, "tlsPort": rig.address.port() } });
    fs::write(folder.join("pebble.json"), settings.to_string()).unwrap();
    // Every name has the address of the node.
    let mut resolver = Command::new(format!("{programs}/pebble-challtestsrv"));
    resolver.args([
        "-dns01",
        &dns.to_string(),
        "-management",
        &control.to_string(),
        "-defaultIPv6",
        "",
    ]);
    let _resolver =
        start(resolver.args(["-http01", "", "-https01", "", "-tlsalpn01", ""]), dns).await;
    let mut pebble = Command::new(format!("{programs}/pebble"));
    pebble.current_dir(&folder).args(["-config", "pebble.json", "-dnsserver", &dns.to_string()]);
    let _pebble =
        start(pebble.envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_WFE_NONCEREJECT", "0")]), acme)
            .await;

    curl(&[
        "--data",
        r#"{"host": "c.example", "addresses": ["127.0.60.5"]}"#,
        &format!("http://{control}/add-a"),
    ])
    .await;
    for host in ["a.example", "b.example", "c.example"] {
        manage(&rig, "PUT", &format!("certificates/{host}"), json!({})).await;
    }
    let all = settled(&rig).await;
    assert!(all[2]["error"].as_str().is_some_and(|it| it.contains("connect")), "{all:?}");
    let root = folder.join("root.pem").display().to_string();
    curl(&["--cacert", &cert, "--output", &root, &format!("https://{roots}/roots/0")]).await;
    for host in ["a.example", "b.example"] {
        let (to, url) = (format!("::{}", rig.address), format!("https://{host}/livez"));
        let response = curl(&["--cacert", &root, "--connect-to", &to, &url]).await;
        assert!(response.starts_with("HTTP/2 200"), "{response}");
    }
}

/// How many rows of entities have a text.
fn rows_with(rig: &Rig, text: &str) -> usize {
    let all = Range { from: vec![0], to: vec![u8::MAX], order: Order::Up, limit: 100_000 };
    let hosted = rig.client.router().all_hosted().into_iter();
    let rows = hosted.flat_map(|(shard, it)| {
        let group = it.group.expect("it runs");
        let range = Prefix::of(group.id(), shard).range(&all);
        group.engine().scan(group.id(), &range).expect("they can be read")
    });
    rows.filter(|(_, row)| String::from_utf8_lossy(row).contains(text)).count()
}

#[tokio::test]
async fn keys_of_an_earlier_release_are_sealed_once_the_upgrade_is_finalized() {
    const KEY: &str = "a private key";
    // An authority that never answers leaves the order to the test.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let directory = format!("https://{}/dir", silent.local_addr().unwrap());
    let rig = Rig::of_release_2(&quick().with("acme", "directory", directory)).await;
    let (client, catalog) = (&rig.client, &CatalogId::ONLY);
    let account = |key: &str| AcmeAccount { directory: "other".into(), credentials: key.into() };
    call(client, catalog, &KeepAcmeAccount(account(KEY))).await.unwrap().unwrap();
    manage(&rig, "PUT", "certificates/a.example", json!({})).await;
    let expires_at = client.now() + Duration::from_hours(24);
    let chain = CertifiedChain { chain: vec![vec![1]], key: KEY.into(), expires_at };
    let report =
        ReportOrder { host: "a.example".into(), progress: OrderProgress::Issued(chain.clone()) };
    call(client, catalog, &report).await.unwrap().unwrap();
    until("both keys are plain", async || matching(rows_with(&rig, KEY), |it| *it == 2)).await;

    manage(&rig, "PUT", "release", json!({ "release": 4 })).await;
    until("both keys are sealed", async || matching(rows_with(&rig, KEY), |it| *it == 0)).await;
    assert_eq!(call(client, catalog, &KeepAcmeAccount(account(""))).await, Ok(Ok(account(KEY))));
    let keys = ask(client, catalog, &ReadCertificateKeys {}).await.unwrap().unwrap();
    assert_eq!(keys.hosts[0].issued, Some(chain));
}

#[tokio::test]
async fn a_server_with_a_private_authority_is_trusted_by_the_setting_alone() {
    let ([cert, key], mut secured) =
        (certify(&folder("private"), ([127, 0, 0, 1], 0).into()), quick());
    (secured.tls_cert_file, secured.tls_key_file) = (cert.clone().into(), key.into());
    let server = Rig::start(&secured).await;
    let trusting = Rig::start(&quick().with("gateway", "root_cert_file", cert)).await;
    for (rig, expected) in [(trusting, 200), (rig().await, 502)] {
        set(&rig, json!({ "servers": [{ "url": format!("https://{}", server.address) }] })).await;
        assert_eq!(visit(&rig, "GET /livez", "").await.status, expected);
    }
}
