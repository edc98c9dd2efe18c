//! A temporary cluster with the Redis port of each node open, and its stores.

use std::net::SocketAddr;
use std::time::Duration;

use axum::http::Method;
use boot::world;
use client::api::{ApiCall, ApiClient};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::connection::Endpoint;
use crate::progress::BenchProgress;
use crate::served::operator::{BenchOperatorClient, ReplicaPositions, ServedError};
use crate::served::spawned::SpawnedCluster;
use crate::served::target::{TargetCluster, TargetOptions};

/// Memory of a volatile store, in bytes: enough that nothing is evicted.
const MEMORY_BYTES: u64 = 1 << 40;

/// Most polls until all nodes report their ports.
const POLLS_MAX: u32 = 100;

/// Poll interval for the ports.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(in crate::served) struct Stores {
    pub(in crate::served) spawned: SpawnedCluster,
    token: String,
    addresses: Vec<SocketAddr>,
    layout: String,
}

/// The body of `/v2/operator/store-ports`.
#[derive(Deserialize)]
struct StorePortsBody {
    ports: Vec<StorePortBody>,
}

#[derive(Deserialize)]
struct StorePortBody {
    address: SocketAddr,
}

impl Stores {
    /// Starts a cluster whose stores will have this layout.
    pub(in crate::served) async fn start(
        target: &TargetOptions,
        layout: &str,
        progress: &BenchProgress,
    ) -> Result<(Self, TargetCluster), ServedError> {
        let target = target.with_variable("ROOST_STORES", r#"{listen = "127.0.0.1:0"}"#);
        let (cluster, spawned) = target.spawn("their CPU time is measured", progress).await?;
        let addresses = ports(&spawned.urls(), &cluster.token).await?;
        let token = cluster.token.clone();
        Ok((Self { spawned, token, addresses, layout: layout.to_owned() }, cluster))
    }

    pub(super) async fn durable(&self) -> Result<Endpoint, ServedError> {
        self.create("durable", None).await
    }

    pub(super) async fn volatile(&self) -> Result<Endpoint, ServedError> {
        self.create("volatile", Some(MEMORY_BYTES)).await
    }

    /// CPU time of all nodes.
    pub(in crate::served) fn cpu(&self) -> Duration {
        self.spawned.used().cpu
    }

    /// Records that all shards have committed.
    pub(super) async fn commits(&self) -> Result<u64, ServedError> {
        Ok(ReplicaPositions::ask(&self.spawned.urls(), &self.token).await?.records)
    }

    /// Creates a store and a key for it. With a memory budget the store is volatile.
    pub(in crate::served) async fn create(
        &self,
        name: &str,
        memory_bytes: Option<u64>,
    ) -> Result<Endpoint, ServedError> {
        let durability = if memory_bytes.is_some() { "volatile" } else { "durable" };
        let store = json!({
            "store": name,
            "layout": self.layout,
            "durability": durability,
            "memory_bytes_max": memory_bytes,
        });
        self.post("/v2/stores".to_owned(), store).await?;
        let key = json!({ "name": name, "scopes": [format!("stores:{name}")] });
        let mut key = self.post("/v2/operator/keys".to_owned(), key).await?;
        let secret: String = serde_json::from_value(key["secret"].take())?;
        Ok(Endpoint { addresses: self.addresses.clone(), secret: Some(secret) })
    }

    async fn post(&self, path: String, body: Value) -> Result<Value, ServedError> {
        let (token, key) = (Some(self.token.clone()), world::id().to_string());
        let call = ApiCall { method: Method::POST, path, token, key, body: Some(body) };
        Ok(ApiClient::any(&self.spawned.urls())?.send(&call).await?)
    }
}

/// The Redis ports of all nodes. A node that answers late is missing from the list.
async fn ports(urls: &[String], token: &str) -> Result<Vec<SocketAddr>, ServedError> {
    let operator = BenchOperatorClient::new(&urls[0], token)?;
    for _ in 0..POLLS_MAX {
        let StorePortsBody { ports } = operator.get("store-ports").await?;
        if ports.len() == urls.len() {
            return Ok(ports.into_iter().map(|it| it.address).collect());
        }
        sleep(POLL_INTERVAL).await;
    }
    Err(ServedError::Other("not all nodes have a Redis port".to_owned()))
}
