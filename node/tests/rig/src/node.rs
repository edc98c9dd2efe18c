//! A node that forms a cluster by itself, on ports and in a folder of its own.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread::{Builder, JoinHandle};

use ::runtime::client::Client;
use boot::assembly::{DataDirIdentity, FoundingNode, FoundingParameters};
use boot::secret::ClusterSecret;
use config::Config;
use entity::{Release, Service};
use gateway::Server;
use gateway::part::Part;
use roost::{App, Plugin};
use serde_json::json;
use server::launch::ServingNode;
use testkit::http::{TestRequest, TestResponse, ask, exchange};
use testkit::{folder, matching, until, wait_until};
use tokio::runtime;
use tokio::sync::{oneshot, watch};
use tokio::task::spawn_blocking;

use super::probe;

/// The codes of a request that took too long.
const TIMED_OUT: [&str; 3] = ["body_timeout", "outcome_unknown", "timeout"];

/// Nodes that were started, for names of folders.
static STARTED: AtomicU32 = AtomicU32::new(0);

/// A node under test. It ends with the test.
pub struct Rig {
    pub address: SocketAddr,
    /// The operator token.
    pub operator: String,
    /// Calls entities without the gateway.
    pub client: Client,
    /// Its data folder.
    pub data: PathBuf,
    /// Dropping it stops the node.
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

/// A registered user.
#[derive(Clone, Debug)]
pub struct User {
    /// The id of the account.
    pub id: String,
    /// The token of its session.
    pub token: String,
}

/// Settings for tests: any free port, and passwords that cost next to nothing.
pub fn quick() -> Config {
    Config {
        listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
        bind: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
        name: "n1".to_owned(),
        threads: 1,
        rows_memory_mib: Some(16),
        disk_free_min_mib: 64,
        shards: 4,
        argon2_memory_kib: 8,
        argon2_iterations: 1,
        // The links in posts of tests lead to other machines.
        settings: [("previews.enabled".to_owned(), 0)].into(),
        ..Config::default()
    }
    // No test may reach a public certificate authority.
    .with("acme", "directory", "")
}

/// A node with the services and the probe.
pub async fn rig() -> Rig {
    Rig::start(&quick()).await
}

impl Rig {
    /// A node with the services and the probe, configured otherwise.
    pub async fn start(config: &Config) -> Self {
        Self::serving(config, Vec::new()).await
    }

    /// A node with the services, the probe, and these services too.
    pub async fn serving(config: &Config, services: Vec<Service>) -> Self {
        Self::of(config, node::app().service(probe::service()).services(services)).await
    }

    /// A node with the services, the probe, and one more protocol or worker.
    pub async fn with_part<P: Part>(config: &Config) -> Self {
        let plugin = Plugin::new("test").services([probe::service()]).part::<P>();
        Self::of(config, node::app().with(plugin)).await
    }

    /// An upgraded node of a cluster that the previous release has founded. It stores what that release does, until it is finalized.
    pub async fn of_previous_release(config: &Config) -> Self {
        let bind = UdpSocket::bind(config.bind).and_then(|it| it.local_addr());
        let config = Config { bind: bind.expect("a port is free"), ..with_folder(config) };
        let Config { data, cluster, name, zone, weight, shards, copies, .. } = config.clone();
        let mut stamp =
            DataDirIdentity::check(&data, &cluster, &name, 1).expect("the folder is new");
        let (disk, address) = (stamp.disk.clone(), config.bind.to_string());
        let founders =
            vec![FoundingNode { name, disk, zone, weight, address, release: Release::OLDEST.0 }];
        stamp
            .settle(&data, 1, Some(FoundingParameters { shards, copies, founders, restore: None }))
            .expect("it is ours");
        let rig = Self::in_folder(config, node::app()).await;
        let metadata = || rig.client.router().metadata();
        let is_new = async || metadata().nodes.values().any(|it| it.release > Release::OLDEST.0);
        until("the node has registered its program", is_new).await;
        rig
    }

    /// A node of any application. Its ledger is `FoundationDB` where a variable names a cluster file.
    pub async fn of(config: &Config, app: App) -> Self {
        let foundationdb = testkit::variable("ROOST_TEST_FDB_CLUSTER_FILE").map(Into::into);
        let ledger_prefix = format!("test-{:x}", boot::world::chance());
        let config = Config { foundationdb, ledger_prefix, ..with_folder(config) };
        Self::in_folder(config, app).await
    }

    async fn in_folder(config: Config, app: App) -> Self {
        let ((stop, stopped), (started, starting)) = (oneshot::channel(), oneshot::channel());
        let (thread, data) = (Builder::new().name("rig".to_owned()), config.data.clone());
        let thread = thread.spawn(move || run(&config, app, started, stopped));
        let thread = thread.expect("the system has threads");
        let (address, operator, client) = starting.await.expect("it starts");
        Self { address, operator, client, data, stop: Some(stop), thread: Some(thread) }
    }

    /// Signals the node to stop, and waits until it has.
    pub async fn stop(mut self) {
        let (stop, thread) = (self.stop.take(), self.thread.take().expect("it runs"));
        drop(stop);
        spawn_blocking(|| thread.join()).await.expect("no panic").expect("it ends in order");
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub async fn send(&self, request: TestRequest) -> TestResponse {
        request.send(self.address).await
    }

    /// Sends bytes and reads all that comes back.
    pub async fn exchange(&self, bytes: impl AsRef<[u8]>) -> String {
        exchange(self.address, bytes.as_ref()).await
    }

    /// Sends a request until it ends with none of these codes.
    pub async fn retry(&self, request: TestRequest, codes: &[&str]) -> TestResponse {
        until("an attempt is answered", async || {
            let answer = self.send(request.clone()).await;
            matching(answer, |it| it.status < 400 || !codes.contains(&&*it.code()))
        })
        .await
    }

    pub async fn register(&self, handle: &str) -> User {
        User::of(&self.send(registration(handle)).await)
    }

    /// Registers a user at a node whose request timeout is so short that a slow machine may exceed it.
    pub async fn register_with_retries(&self, handle: &str) -> User {
        User::of(&self.retry(registration(handle).key(handle), &TIMED_OUT).await)
    }

    /// How often the probe of a user was counted.
    pub async fn count(&self, user: &User) -> u64 {
        let answer = self.retry(ask("GET /v2/test/count").token(&user.token), &TIMED_OUT).await;
        answer.json().as_u64().unwrap_or_else(|| panic!("{answer:?}"))
    }
}

fn registration(handle: &str) -> TestRequest {
    let body = json!({ "handle": handle, "password": "correct horse" });
    ask("POST /v2/accounts").json(body.to_string())
}

impl User {
    fn of(registered: &TestResponse) -> Self {
        assert_eq!(registered.status, 201, "{registered:?}");
        Self { id: registered.field("user"), token: registered.field("token") }
    }

    /// The token that a session of 1970 would have.
    pub fn expired(&self) -> String {
        let (user, session) = self.token.split_at("roost_".len() + 26);
        format!("{user}{}{}", "0".repeat(26), &session[26..])
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take() {
            // The test has already reported any failure of the thread.
            thread.join().ok();
        }
    }
}

/// The settings with a new data folder.
fn with_folder(config: &Config) -> Config {
    let number = STARTED.fetch_add(1, Ordering::Relaxed);
    Config { data: folder(&format!("node-{}-{number}", std::process::id())), ..config.clone() }
}

/// Runs a node on this thread until it is to stop, and removes what it has stored.
fn run(
    config: &Config,
    app: App,
    started: oneshot::Sender<(SocketAddr, String, Client)>,
    stopped: oneshot::Receiver<()>,
) {
    let runtime = runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.expect("the system has threads");
    let server = runtime.block_on(async { Server::bind(config) }).expect("it listens");
    let address = server.address().expect("it is bound");
    let begin = server::launch::StartMode { restore: None, waits: &|what| panic!("{what}") };
    let program = app.program().expect("its plugins fit together");
    let serving = ServingNode::start(config, &ClusterSecret::random(), program, begin);
    let serving = serving.expect("it starts");
    server.certificates().set(serving.certificates());
    runtime.block_on(async {
        serving.ready().await;
        let operator = serving.operator().text().to_owned();
        started.send((address, operator, serving.client())).expect("the test waits");
        let stop = async { stopped.await.unwrap_or_default() };
        server.run(watch::channel(serving.router()).1, stop).await;
    });
    serving.stop();
    // Work that is safe to lose, such as a commit of the search index, ends only with the process, and may still add a file.
    let is_late = |it: &std::io::Error| it.kind() == std::io::ErrorKind::DirectoryNotEmpty;
    let removed = wait_until("writing ends", || {
        matching(std::fs::remove_dir_all(&config.data), |it| !it.as_ref().is_err_and(is_late))
    });
    removed.expect("it is ours");
}
