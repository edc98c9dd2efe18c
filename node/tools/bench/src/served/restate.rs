//! A temporary cluster of Restate that runs a durable counter, on the loopback interface and without telemetry.

use std::net::SocketAddr;
use std::path::Path;
use std::{env, fs};

use axum::http::Method;
use serde_json::json;
use testkit::local_cluster::command;

use super::connection::{BaselineProcesses, HttpLoadConnection, WriteConnection};
use super::operator::ServedError;

/// Counters for each partition that are written before the measurement, so that all partitions have a leader.
const FIRST_WRITES: u64 = 16;

/// The addresses of a node.
struct RestateAddresses {
    fabric: SocketAddr,
    admin: SocketAddr,
    ingress: SocketAddr,
}

/// Starts `count` nodes and the counter from the npm packages in a folder, and waits until each node takes writes.
pub(super) async fn start_restate(
    packages: &Path,
    count: u16,
    partitions: u32,
) -> Result<BaselineProcesses, ServedError> {
    let architecture = if env::consts::ARCH == "aarch64" { "arm64" } else { "x64" };
    let package = format!("@restatedev/restate-server-linux-{architecture}");
    let server = packages.join("node_modules").join(&package).join("bin/restate-server");
    if !server.is_file() {
        return Err(ServedError::Other(format!(
            "Restate is missing: npm install --prefix {} --ignore-scripts {package} @restatedev/restate-sdk",
            packages.display()
        )));
    }
    let (mut members, mut nodes) = (BaselineProcesses::new()?, Vec::new());
    for _ in 0..count {
        let mut port = || members.ports.reserve();
        nodes.push(RestateAddresses { fabric: port()?, admin: port()?, ingress: port()? });
    }
    for (index, node) in nodes.iter().enumerate() {
        let file = members.folder().join(format!("n{index}.toml"));
        fs::write(&file, settings(&nodes, index, partitions))?;
        let mut restate = command(&server);
        // Variables would override the file.
        restate.env_clear().env("DO_NOT_TRACK", "1").arg("--config-file").arg(file);
        restate.arg("--base-dir").arg(members.folder());
        members.spawn(&mut restate)?;
        members.urls.push(format!("http://{}", node.ingress));
    }
    deploy(&mut members, packages, nodes[0].admin).await?;
    for url in members.urls.clone() {
        let way = WriteConnection::Http(HttpLoadConnection::restate(&url));
        members.wait_for_writes(way, FIRST_WRITES * u64::from(partitions)).await?;
    }
    Ok(members)
}

/// Starts the process of the counter, and registers it.
async fn deploy(
    members: &mut BaselineProcesses,
    packages: &Path,
    admin: SocketAddr,
) -> Result<(), ServedError> {
    let (address, mut node) = (members.ports.reserve()?, command("node"));
    node.args(["--input-type=module", "--eval", include_str!("restate.mjs")]);
    node.arg(address.port().to_string()).current_dir(packages);
    members.spawn(node.envs([("NODE_ENV", "production"), ("RESTATE_LOGGING", "ERROR")]))?;

    let mut admin = HttpLoadConnection::new(&admin.to_string(), "");
    let deployment = json!({ "uri": format!("http://{address}"), "force": true }).to_string();
    let register = async || {
        let (status, body) =
            admin.exchange(Method::POST, "/deployments", "", deployment.clone()).await?;
        if status.is_success() { Ok(()) } else { Err(String::from_utf8_lossy(&body).into_owned()) }
    };
    members.retry(register).await
}

/// Returns the settings of a node. As in roost, a write is acknowledged once a majority has synced it.
fn settings(nodes: &[RestateAddresses], index: usize, partitions: u32) -> String {
    let RestateAddresses { fabric, admin, ingress } = nodes[index];
    let peers: Vec<_> = nodes.iter().map(|it| format!("http://{}", it.fabric)).collect();
    let (is_first, majority) = (index == 0, nodes.len() / 2 + 1);
    format!(
        r#"
        node-name = "n{index}"
        auto-provision = {is_first}
        default-num-partitions = {partitions}
        default-replication = {majority}
        disable-telemetry = true
        log-filter = "warn"
        listen-mode = "tcp"
        bind-ip = "127.0.0.1"
        advertised-host = "127.0.0.1"
        bind-address = "{fabric}"
        advertised-address = "http://{fabric}"
        admin.bind-address = "{admin}"
        ingress.bind-address = "{ingress}"
        log-server.rocksdb-disable-wal-fsync = false
        metadata-client.addresses = {peers:?}
        "#
    )
}
