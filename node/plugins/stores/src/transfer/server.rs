//! Connection to Redis or a store. Calls are repeated while a shard has no leader or a rate limit holds.
#![expect(
    deprecated,
    reason = "the provider of rustls is ring, which has no post-quantum key exchange"
)]

use std::collections::BTreeMap;
use std::time::Duration;

use redis::{Client, Cmd, Connection, FromRedisValue, RedisError, Value as Reply, cmd};

use crate::transfer::TransferError;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Longest silence of a server: Redis takes a while to dump a key of gigabytes.
const REPLY_TIMEOUT: Duration = Duration::from_mins(2);

/// Attempts in a row without any progress, and the pause after each.
const ATTEMPTS_MAX: u32 = 30;
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Databases of a store with the layout `single`.
const STORE_DATABASES: u64 = 16;

/// Commands that must not take effect twice.
const NOT_IDEMPOTENT: [&[u8]; 4] = [b"RENAME", b"RENAMENX", b"RPUSH", b"XADD"];

/// A reply of names and values.
pub(crate) type ReplyFields = BTreeMap<String, Reply>;

pub(crate) struct RemoteServer {
    connection: Connection,
    address: String,
    database: u64,
    pub(crate) kind: ServerKind,
}

#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum ServerKind {
    Store,
    Redis,
    /// Before 7.0: it has no functions, and reports no absolute expiry.
    OldRedis,
}

impl RemoteServer {
    pub(crate) fn store(url: &str) -> Result<Self, TransferError> {
        // It fails only if there is a provider already.
        rustls::crypto::ring::default_provider().install_default().ok();
        let client = Client::open(url).map_err(TransferError::Url)?;
        let target = client.get_connection_info();
        let (address, database) = (target.addr().to_string(), target.redis_settings().db());
        if database != 0 {
            return Err(TransferError::Database(database));
        }
        let connection = client.get_connection_with_timeout(CONNECT_TIMEOUT).and_then(|it| {
            it.set_read_timeout(Some(REPLY_TIMEOUT))?;
            it.set_write_timeout(Some(REPLY_TIMEOUT)).map(|()| it)
        });
        let connection = connection.map_err(|it| TransferError::Connection(address.clone(), it))?;
        let mut server = Self { connection, address, database: 0, kind: ServerKind::Store };
        server.call(&cmd("PING")).map(|()| server)
    }

    pub(crate) fn redis(url: &str) -> Result<Self, TransferError> {
        let mut server = Self::store(url)?;
        let is_old = server.info("server", "redis_version:")?.iter().any(|major| *major < 7);
        Ok(Self { kind: if is_old { ServerKind::OldRedis } else { ServerKind::Redis }, ..server })
    }

    /// The numbers that follow a prefix in the lines of a section of `INFO`.
    pub(crate) fn info(&mut self, section: &str, prefix: &str) -> Result<Vec<u64>, TransferError> {
        let text: String = self.call(cmd("INFO").arg(section))?;
        let number = |it: &str| it.strip_prefix(prefix)?.split(['.', ':']).next()?.parse().ok();
        Ok(text.lines().filter_map(number).collect())
    }

    /// The count of keys in each database; of a store also in the empty ones.
    pub(crate) fn databases(&mut self) -> Result<BTreeMap<u64, u64>, TransferError> {
        let numbers = match self.kind {
            ServerKind::Redis | ServerKind::OldRedis => self.info("keyspace", "db")?,
            ServerKind::Store => {
                (0..if self.is_cluster()? { 1 } else { STORE_DATABASES }).collect()
            }
        };
        let count = |it| self.select(it).and_then(|()| Ok((it, self.call(&cmd("DBSIZE"))?)));
        numbers.into_iter().map(count).collect()
    }

    pub(crate) fn is_cluster(&mut self) -> Result<bool, TransferError> {
        Ok(self.info("cluster", "cluster_enabled:")? == [1])
    }

    pub(crate) fn select(&mut self, database: u64) -> Result<(), TransferError> {
        if self.database != database {
            self.call::<()>(cmd("SELECT").arg(database))?;
            self.database = database;
        }
        Ok(())
    }

    pub(crate) fn call<T: FromRedisValue>(&mut self, call: &Cmd) -> Result<T, TransferError> {
        let reply = self.pipeline(std::slice::from_ref(call))?.remove(0);
        self.parse(reply)
    }

    /// Returns the reply to each call, which may be an error.
    pub(crate) fn pipeline(&mut self, calls: &[Cmd]) -> Result<Vec<Reply>, TransferError> {
        let mut replies = vec![Reply::Nil; calls.len()];
        let (mut open, mut attempts): (Vec<_>, _) = ((0..calls.len()).collect(), 0);
        loop {
            for (at, reply) in open.iter().zip(self.exchange(open.iter().map(|it| &calls[*it]))?) {
                replies[*at] = reply;
            }
            let sent = open.len();
            open.retain(|at| refusal(&replies[*at]).is_some_and(|it| may_retry(&calls[*at], &it)));
            let Some(text) = open.first().and_then(|at| refusal(&replies[*at])) else {
                return Ok(replies);
            };
            attempts = if open.len() < sent { 0 } else { attempts + 1 };
            if attempts == ATTEMPTS_MAX {
                return Err(TransferError::Unavailable(self.address.clone(), text));
            }
            std::thread::sleep(RETRY_PAUSE);
        }
    }

    /// Runs calls in a transaction, once.
    pub(crate) fn transaction<T: FromRedisValue>(
        &mut self,
        calls: &[&Cmd],
    ) -> Result<T, TransferError> {
        let (begin, end) = (cmd("MULTI"), cmd("EXEC"));
        let mut replies = self.exchange([&[&begin], calls, &[&end]].concat().into_iter())?;
        self.parse(replies.remove(calls.len() + 1))
    }

    fn exchange<'a>(
        &mut self,
        calls: impl Iterator<Item = &'a Cmd>,
    ) -> Result<Vec<Reply>, TransferError> {
        let packed: Vec<_> = calls.map(Cmd::get_packed_command).collect();
        if packed.is_empty() {
            return Ok(Vec::new());
        }
        let sent = self.connection.send_packed_command(&packed.concat());
        sent.and_then(|()| packed.iter().map(|_| self.connection.recv_response()).collect())
            .map_err(|it| self.failure(it))
    }

    pub(crate) fn parse<T: FromRedisValue>(&self, reply: Reply) -> Result<T, TransferError> {
        match refusal(&reply) {
            Some(text) => Err(TransferError::Refused(self.address.clone(), text)),
            None => T::from_redis_value(reply).map_err(|it| self.failure(it)),
        }
    }

    pub(crate) fn field<T: FromRedisValue>(
        &self,
        of: &ReplyFields,
        name: &str,
    ) -> Result<T, TransferError> {
        self.parse(of.get(name).cloned().unwrap_or(Reply::Nil))
    }

    fn failure(&self, error: impl Into<RedisError>) -> TransferError {
        TransferError::Connection(self.address.clone(), error.into())
    }
}

/// The reply of `TIME`, in milliseconds.
pub(crate) fn milliseconds((seconds, microseconds): (u64, u64)) -> u64 {
    seconds * 1_000 + microseconds / 1_000
}

/// The text of a reply that is an error.
pub(crate) fn refusal(reply: &Reply) -> Option<String> {
    let Reply::ServerError(error) = reply else { return None };
    Some(format!("{} {}", error.code(), error.details().unwrap_or_default()))
}

fn may_retry(call: &Cmd, refusal: &str) -> bool {
    let name = call.args_iter().next();
    let is_idempotent =
        !matches!(name, Some(redis::Arg::Simple(it)) if NOT_IDEMPOTENT.contains(&it));
    refusal.starts_with("TRYAGAIN") || is_idempotent && refusal.starts_with("ERR outcome unknown")
}
