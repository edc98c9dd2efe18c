//! Finds the servers of the shared cache: a single one, the primary that Sentinel names, or a Redis Cluster.

use std::time::Duration;

use redis::aio::MultiplexedConnection;
use redis::cluster::ClusterClient;
use redis::cluster_async::ClusterConnection;
use redis::io::tcp::TcpSettings;
use redis::{
    AsyncConnectionConfig, Client, Cmd, ConnectionAddr, ConnectionInfo, ErrorKind, FromRedisValue,
    RedisError, RedisResult, cmd,
};
use tokio::time::timeout;

use super::settings::SharedCacheServer;

/// Timeout for connecting, with TLS and authentication.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Most redirections and other retries of one command in a Redis Cluster.
const RETRIES_MAX: u32 = 3;

/// Keys that are read to detect a Redis Cluster. Their slots are spread over its range.
const PROBES: u32 = 16;

/// An open connection. Clones share it.
#[derive(Clone)]
pub(super) enum RedisTransport {
    Cluster(ClusterConnection),
    Single(MultiplexedConnection),
}

impl RedisTransport {
    pub(super) async fn query<T: FromRedisValue>(&mut self, command: &Cmd) -> RedisResult<T> {
        match self {
            Self::Cluster(it) => command.query_async(it).await,
            Self::Single(it) => command.query_async(it).await,
        }
    }
}

impl SharedCacheServer {
    /// Connects to servers that take writes. Sentinels are queried in their order.
    pub(super) async fn connect(&self) -> RedisResult<RedisTransport> {
        let Some((last, others)) = self.sentinels.split_last() else {
            return self.checked(self.open_direct().await?).await;
        };
        for sentinel in others {
            if let Ok(transport) = self.connect_by(sentinel).await {
                return Ok(transport);
            }
        }
        self.connect_by(last).await
    }

    async fn open_direct(&self) -> RedisResult<RedisTransport> {
        if self.cluster.is_empty() {
            let mut single = open(self.info.clone()).await?;
            if !self.redirects(&mut single).await? {
                return Ok(RedisTransport::Single(single));
            }
        }
        let mut seeds = self.cluster.clone();
        seeds.push(self.info.clone());
        let client = ClusterClient::builder(seeds)
            .retries(RETRIES_MAX)
            .response_timeout(self.timeout)
            .tcp_settings(TcpSettings::default().set_nodelay(true))
            .build()?;
        let connecting = Box::pin(client.get_async_connection());
        within(CONNECT_TIMEOUT, connecting).await.map(RedisTransport::Cluster)
    }

    /// Returns whether a server is a node of a cluster that leaves routing to its clients.
    async fn redirects(&self, server: &mut MultiplexedConnection) -> RedisResult<bool> {
        for number in 0..PROBES {
            let probe = Cmd::get(format!("roost:check:{number}"));
            match within(self.timeout, probe.exec_async(&mut *server)).await {
                Err(error) if error.code() == Some("MOVED") => return Ok(true),
                reply => reply?,
            }
        }
        Ok(false)
    }

    async fn connect_by(&self, sentinel: &ConnectionInfo) -> RedisResult<RedisTransport> {
        let unknown = || RedisError::from((ErrorKind::Client, "Sentinel knows no such primary"));
        let mut address = self.info.addr().clone();
        let (ConnectionAddr::Tcp(host, port) | ConnectionAddr::TcpTls { host, port, .. }) =
            &mut address
        else {
            return Err(unknown());
        };
        let (mut sentinel, mut question) = (open(sentinel.clone()).await?, cmd("SENTINEL"));
        question.arg("GET-MASTER-ADDR-BY-NAME").arg(host.as_str());
        let primary: Option<(String, u16)> =
            within(self.timeout, question.query_async(&mut sentinel)).await?;
        (*host, *port) = primary.ok_or_else(unknown)?;
        self.checked(RedisTransport::Single(open(self.info.clone().set_addr(address)).await?)).await
    }

    async fn checked(&self, mut transport: RedisTransport) -> RedisResult<RedisTransport> {
        within(self.timeout, transport.query::<()>(&health_check())).await?;
        Ok(transport)
    }
}

/// Deletes a key that does not exist. A replica refuses that, and a full server does not.
pub(super) fn health_check() -> Cmd {
    Cmd::del("roost:check")
}

pub(super) async fn within<T>(
    limit: Duration,
    work: impl Future<Output = RedisResult<T>>,
) -> RedisResult<T> {
    timeout(limit, work).await.map_err(std::io::Error::from)?
}

async fn open(info: ConnectionInfo) -> RedisResult<MultiplexedConnection> {
    let client = Client::open(info)?;
    let config =
        AsyncConnectionConfig::new().set_connection_timeout(None).set_response_timeout(None);
    let connecting = Box::pin(client.get_multiplexed_async_connection_with_config(&config));
    within(CONNECT_TIMEOUT, connecting).await
}
