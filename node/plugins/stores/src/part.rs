//! The part: its settings, and the port.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Once, OnceLock, Weak};
use std::time::Duration;

use config::{Config, Section, SettingError};
use entity::{Id, Method, Permission};
use gateway::Gateway;
use gateway::action::ActionSpec;
use gateway::own_port::PortSpec;
use gateway::part::{Mount, OpenError, Part};
use prometheus::{IntCounter, IntGauge};
use serde::Deserialize;
use stores::stores::api::{STORES_SCOPE, StoreName};
use tasks::Shared;
use tokio::time::Instant;

use crate::session::KEY_FORM;
use crate::socket::ClientMemory;
use crate::statistics::StoreStatistics;
use crate::store::OpenStore;
use crate::topology::ClusterPort;
use crate::{connection, topology};

const SECTION: Section = Section::table("stores");

/// The port for clients of Redis, and the section `[stores]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RedisPort {
    /// None turns the port off.
    pub listen: Option<SocketAddr>,
    /// The address given to cluster clients, as `HOST:PORT`.
    pub advertise: Option<String>,
    /// The port that cluster clients are sent to. 0: a free one on loopback, and otherwise none.
    pub cluster_port: Option<u16>,
    /// The store that clients on this machine get without `AUTH`.
    pub open_store: Option<StoreName>,
}

/// State shared by all connections of a node.
pub(crate) struct RedisServer {
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) open_store: Option<StoreName>,
    /// The address for cluster clients, once it listens.
    pub(crate) address: OnceLock<String>,
    pub(crate) cluster_port: OnceLock<u16>,
    /// Logs that cluster clients lack a cluster port.
    pub(crate) cluster_port_warning: Once,
    pub(crate) statistics: Shared<BTreeMap<Id, Arc<StoreStatistics>>>,
    pub(crate) connections_max: usize,
    /// The stores that have connections, by their ids.
    pub(crate) stores: Shared<BTreeMap<Id, Weak<OpenStore>>>,
    /// The last id of a connection.
    pub(crate) last_id: AtomicU64,
    /// None: memory is ample.
    pub(crate) memory: Option<Arc<ClientMemory>>,
    pub(crate) started: Instant,
    pub(crate) connections: IntGauge,
    pub(crate) commands: IntCounter,
}

impl Part for RedisPort {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let port: Self = SECTION.read(config)?;
        if port.advertise.as_deref().is_some_and(|it| topology::split(it).is_none()) {
            return Err(SECTION.refuse("advertise: expected HOST:PORT"));
        }
        Ok(port)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let connections =
            IntGauge::new("roost_store_connections", "Connections to the Redis port.");
        let commands = IntCounter::new("roost_store_commands_total", "Commands on the Redis port.");
        let server = Arc::new(RedisServer {
            gateway: Arc::clone(&node.gateway),
            open_store: self.open_store,
            address: OnceLock::new(),
            cluster_port: OnceLock::new(),
            cluster_port_warning: Once::new(),
            statistics: Shared::default(),
            connections_max: node.config.memory_shares().connections_max,
            stores: Shared::default(),
            last_id: AtomicU64::new(0),
            memory: node.config.memory_shares().redis_mib.map(ClientMemory::new),
            started: Instant::now(),
            connections: connections.expect("the name is valid"),
            commands: commands.expect("the name is valid"),
        });
        node.gateway.metrics.add(server.connections.clone());
        node.gateway.metrics.add(server.commands.clone());
        let ports = ActionSpec {
            name: "ListStorePorts",
            method: Method::Get,
            path: "/v2/operator/store-ports",
            summary: "Lists the nodes that serve the Redis protocol, with their addresses.",
            problems: &[],
        };
        node.scope_form(KEY_FORM);
        node.permit(Permission::of(STORES_SCOPE).read_only(), &[ports.name]);
        node.action(&ports, &server, topology::list_ports);

        let Some(address) = self.listen else { return Ok(()) };
        // Elsewhere a firewall may keep clients from a port that the operator has not chosen.
        let is_local = address.ip().is_loopback() && self.advertise.is_none();
        let cluster_port = self.cluster_port.filter(|it| *it > 0 || is_local);
        let cluster_address = cluster_port.map(|port| SocketAddr::new(address.ip(), port));
        let address = server.listen(node, "redis", address)?;
        tracing::info!(%address, "serving the Redis protocol");
        server.address.get_or_init(|| self.advertise.unwrap_or_else(|| address.to_string()));
        if let Some(cluster_address) = cluster_address {
            server.open_cluster_port(node, cluster_address)?;
        }
        let report = move || topology::report(Arc::clone(&server));
        node.gateway.client.supervisor().keep("redis.port", report);
        Ok(())
    }
}

impl RedisServer {
    /// The number of this node.
    pub(crate) fn node(&self) -> u32 {
        self.gateway.client.router().peers().me().0
    }

    pub(crate) fn unix_time(&self) -> Duration {
        Duration::from_micros(self.gateway.client.now().0)
    }

    fn listen(
        self: &Arc<Self>,
        node: &mut Mount<'_>,
        name: &'static str,
        address: SocketAddr,
    ) -> Result<SocketAddr, OpenError> {
        let port =
            PortSpec { name, address, plain_refusal: Some(b"-ERR this port speaks TLS\r\n") };
        let server = Arc::clone(self);
        node.listen(port, move |it| connection::serve(Arc::clone(&server), it))
    }

    fn open_cluster_port(
        self: &Arc<Self>,
        node: &mut Mount<'_>,
        address: SocketAddr,
    ) -> Result<(), OpenError> {
        let port = self.listen(node, "redis.cluster", address)?.port();
        self.cluster_port.get_or_init(|| port);
        let (client, server) = (&self.gateway.client, Arc::clone(self));
        let port = ClusterPort { port };
        let report = move || topology::report_cluster_port(Arc::clone(&server), port);
        client.supervisor().keep("redis.cluster-port", report);
        Ok(())
    }
}
