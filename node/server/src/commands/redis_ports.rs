//! Redis ports of `roost dev`: on unless the configuration turns them off, with the open store `default`.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use config::{Config, SettingError};
use gateway::part::Part;
use redis_port::RedisPort;

/// Ports of the first node, in the order of trying: that of Redis, and one for machines that run Redis.
const FIRST_PORTS: [u16; 2] = [6379, 16_379];

/// The section `[stores]` of the first node. The others use the ports above.
pub(super) struct RedisPorts(RedisPort);

impl RedisPorts {
    /// Where all usual ports are taken, and where the system chooses the HTTP ports, it chooses these.
    pub(super) fn of(config: &Config, nodes: u16) -> Result<Self, SettingError> {
        let mut first = RedisPort::read(config)?;
        let is_set =
            |name: &str| config.tables.get("stores").is_some_and(|it| it.contains_key(name));
        let address = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let are_free =
            |first: &u16| (*first..first + nodes).all(|it| TcpListener::bind(address(it)).is_ok());
        if !is_set("listen") {
            let port = FIRST_PORTS.into_iter().filter(|_| config.listen.port() > 0).find(are_free);
            first.listen = Some(address(port.unwrap_or(0)));
        }
        if !is_set("open_store") {
            first.open_store = "default".parse().ok();
        }
        Ok(Self(first))
    }

    /// The environment variable for a node, counted from 0.
    pub(super) fn variable(&self, node: u16) -> Option<[String; 2]> {
        let mut listen = self.0.listen?;
        if listen.port() > 0 {
            listen.set_port(listen.port().saturating_add(node));
        }
        let store = self.0.open_store.as_ref().map(ToString::to_string).unwrap_or_default();
        let value =
            format!("{{listen = \"{listen}\", advertise = \"\", open_store = \"{store}\"}}");
        Some(["ROOST_STORES".to_owned(), value])
    }

    /// How to reach the open store, if the port is known.
    pub(super) fn client(&self) -> Option<String> {
        let port = self.0.open_store.as_ref().and(self.0.listen)?.port();
        (port > 0).then(|| format!("redis-cli -p {port}"))
    }
}
