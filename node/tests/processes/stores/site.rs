//! A cluster with the Redis port, and its stores.

use axum::http::Method;
use serde_json::{Value, json};
use testkit::{ROOT, wait_until};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use crate::client::Client;
use crate::cluster::Cluster;

/// A cluster whose leaders have settled. Its nodes are numbered from 1.
pub(crate) struct Site {
    pub(super) cluster: Cluster,
    /// Where each node serves the Redis protocol.
    addresses: Vec<String>,
}

/// A store with an access key.
pub(crate) struct Store {
    name: &'static str,
    secret: String,
}

impl Site {
    /// Starts nodes. The store `default` is open to clients without a password.
    pub(crate) fn new(name: &str, nodes: usize) -> Self {
        Self::with(name, nodes, &[])
    }

    /// Starts them with more settings, named in capitals.
    pub(super) fn with(name: &str, nodes: usize, settings: &[(&str, &str)]) -> Self {
        let stores =
            ("STORES", r#"{listen = "127.0.0.1:0", open_store = "default", cluster_port = 0}"#);
        let cluster = Cluster::with(name, nodes, &[settings, &[stores]].concat());
        cluster.settle();
        let mut site = Self { cluster, addresses: Vec::new() };
        wait_until("all nodes list their Redis port", || {
            let listed = site.operate(Method::GET, "/v2/operator/store-ports", &Value::Null);
            let ports = listed["ports"].as_array().expect("a list");
            let address = |node| ports.iter().find(|it| it["node"] == node)?["address"].as_str();
            site.addresses = (1..=nodes).filter_map(address).map(str::to_owned).collect();
            site.addresses.len() == nodes
        });
        site
    }

    /// Creates a durable store.
    pub(super) fn create(&self, name: &'static str, layout: &str) -> Store {
        self.create_with(name, json!({ "layout": layout }))
    }

    /// Creates a store of these fields.
    pub(crate) fn create_with(&self, name: &'static str, mut store: Value) -> Store {
        store["store"] = name.into();
        self.operate(Method::POST, "/v2/stores", &store);
        let key = json!({ "name": "tests", "scopes": [format!("stores:{name}")] });
        let key = self.operate(Method::POST, "/v2/operator/keys", &key);
        Store { name, secret: key["secret"].as_str().expect("it has a secret").to_owned() }
    }

    /// The Redis port of a node, as `HOST:PORT`.
    pub(super) fn address(&self, node: usize) -> &str {
        &self.addresses[node - 1]
    }

    /// The URL of a store at a node.
    pub(crate) fn url(&self, store: &Store, node: usize) -> String {
        store.url(self.address(node))
    }

    fn operate(&self, method: Method, path: &str, body: &Value) -> Value {
        let (_sender, urls) = watch::channel(self.cluster.urls());
        let client = Client::new(&urls).with(self.cluster.operator());
        let store = body["store"].as_str().or(body["scopes"][0].as_str());
        let key = store.unwrap_or(path).replace('/', "-");
        let runtime = Runtime::new().expect("the system has threads");
        let answered = runtime.block_on(client.send(method, path, &key, body));
        assert!(answered.status < 300, "{path}: {answered:?}");
        answered.body
    }
}

impl Store {
    /// Its URL at an address, with the password.
    pub(super) fn url(&self, address: &str) -> String {
        format!("redis://{}:{}@{address}", self.name, self.secret)
    }
}

/// The path of one of the scripts in `clients`.
pub(super) fn script(name: &str) -> String {
    format!("{ROOT}/node/tests/processes/stores/clients/{name}")
}
