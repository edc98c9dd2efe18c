//! The Redis plugin, and its ports under `roost dev`.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use cluster::limits::IDEMPOTENCY_KEY_TTL;
use config::SettingError;
use gateway::Plugin;
use gateway::part::Part;
use gateway::plugin::DevClusterSetup;
use stores::stores::api::{CommandMemoryMib, DECISION_TTL};

use crate::RedisPort;
use crate::cli::StoresArgs;

// A repeat of a transaction has to find its decision. Services cannot see the limits of the cluster.
const _: () = assert!(DECISION_TTL.as_secs() > IDEMPOTENCY_KEY_TTL.as_secs());

/// Adds key-value stores, their Redis port, and the command `stores`.
pub fn plugin() -> Plugin {
    let about = "Shows and manages key-value stores and their access keys; imports and exports.";
    Plugin::new("redis")
        .with(key_migration::plugin())
        .services(stores::services())
        .configure(|config, _, settings| {
            CommandMemoryMib::fit_budget(config.memory_mib.unwrap_or(u64::MAX), settings);
            Ok(())
        })
        .dev(assign_ports)
        .dev_help(HELP)
        .part::<RedisPort>()
        .command("stores", about, StoresArgs::run)
}

// Redis ports of `roost dev`: on unless the configuration turns them off, with the open store `default`.

/// Ports of the first node, in the order of trying: that of Redis, and one for machines that run Redis.
const FIRST_PORTS: [u16; 2] = [6379, 16_379];

/// For the help of `dev`.
const HELP: &str = "Redis clients reach the first node at 127.0.0.1:6379, or at 16379 if that port is taken. \
    The other nodes use the ports above. The setting `listen` in [stores] chooses another address.";

/// Assigns consecutive ports to the nodes.
fn assign_ports(cluster: &mut DevClusterSetup<'_>) -> Result<(), SettingError> {
    let RedisPort { listen, open_store, mut cluster_port, .. } = of_first_node(cluster)?;
    let Some(mut listen) = listen else { return Ok(()) };
    if open_store.is_some() && listen.port() > 0 {
        cluster.hints.push(("key-value store", format!("redis-cli -p {}", listen.port())));
    }
    let store = open_store.map_or_default(|it| it.to_string());
    for variables in &mut cluster.variables {
        let second = cluster_port.map_or("\"\"".to_owned(), |it| it.to_string());
        let value = format!(
            "{{listen = \"{listen}\", advertise = \"\", cluster_port = {second}, open_store = \"{store}\"}}"
        );
        variables.push(["ROOST_STORES".to_owned(), value]);
        if listen.port() > 0 {
            listen.set_port(listen.port().saturating_add(1));
        }
        cluster_port = cluster_port.map(|it| if it > 0 { it.saturating_add(1) } else { it });
    }
    Ok(())
}

/// The system chooses the ports if all usual ones are taken, or if it chooses the HTTP ports.
fn of_first_node(cluster: &DevClusterSetup<'_>) -> Result<RedisPort, SettingError> {
    let (config, nodes) = (cluster.config, cluster.variables.len());
    let mut first = RedisPort::read(config)?;
    let is_set = |name: &str| config.tables.get("stores").is_some_and(|it| it.contains_key(name));
    let address = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let are_free =
        |first: &u16| (*first..).take(nodes).all(|it| TcpListener::bind(address(it)).is_ok());
    if !is_set("listen") {
        let port = FIRST_PORTS.into_iter().filter(|_| config.listen.port() > 0).find(are_free);
        first.listen = Some(address(port.unwrap_or(0)));
    }
    if !is_set("open_store") {
        first.open_store = "default".parse().ok();
    }
    Ok(first)
}
