//! The part: its settings, and the port.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock, Weak};

use config::{Config, Section, SettingError};
use entity::{Id, Method, Permission};
use gateway::Gateway;
use gateway::action::Action;
use gateway::own_port::Port;
use gateway::part::{Mount, OpenError, Part};
use keys::stores::api::{STORES_SCOPE, StoreName};
use prometheus::{IntCounter, IntGauge};
use serde::Deserialize;
use tasks::Shared;
use tokio::time::Instant;

use crate::memory::ClientMemory;
use crate::store::OpenStore;
use crate::{connection, keyring, topology};

const SECTION: Section = Section::table("stores");

/// The port for clients of Redis, and the section `[stores]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RedisPort {
    /// Where it listens; none: it is off.
    pub listen: Option<SocketAddr>,
    /// Where cluster clients reach it, as `HOST:PORT`.
    pub advertise: Option<String>,
    /// The store that clients on this machine get without `AUTH`.
    pub open_store: Option<StoreName>,
}

/// What all connections of a node share.
pub(crate) struct Server {
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) open_store: Option<StoreName>,
    /// Where cluster clients reach it, once it listens.
    pub(crate) address: OnceLock<String>,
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
        let server = Arc::new(Server {
            gateway: Arc::clone(&node.gateway),
            open_store: self.open_store,
            address: OnceLock::new(),
            stores: Shared::default(),
            last_id: AtomicU64::new(0),
            memory: node.config.memory_shares().redis_mib.map(ClientMemory::new),
            started: Instant::now(),
            connections: connections.expect("the name is valid"),
            commands: commands.expect("the name is valid"),
        });
        node.gateway.metrics.add(server.connections.clone());
        node.gateway.metrics.add(server.commands.clone());
        let ports = Action {
            name: "ListStorePorts",
            method: Method::Get,
            path: "/v1/operator/store-ports",
            summary: "Lists the nodes that serve the Redis protocol, with their addresses.",
            problems: &[],
        };
        node.scope_form(keyring::FORM);
        node.key_source(keyring::StoreKeys);
        node.permit(Permission::of(STORES_SCOPE).read_only(), &[ports.name]);
        node.action(&ports, &server, topology::list_ports);

        let Some(address) = self.listen else { return Ok(()) };
        let port =
            Port { name: "redis", address, plain_refusal: Some(b"-ERR this port speaks TLS\r\n") };
        let serving = Arc::clone(&server);
        let address = node.listen(port, move |it| connection::serve(Arc::clone(&serving), it))?;
        tracing::info!(%address, "serving the Redis protocol");
        server.address.get_or_init(|| self.advertise.unwrap_or_else(|| address.to_string()));
        node.gateway
            .client
            .supervisor()
            .keep("redis.port", move || topology::report(Arc::clone(&server)));
        Ok(())
    }
}
