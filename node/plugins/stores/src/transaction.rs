//! Transactions. The connection gathers their calls, and sends them as one unit. `WATCH` remembers the stamps of keys, which
//! `EXEC` compares, so it outlives a change of the leader.

use std::sync::Arc;

use resp::Reply;
use resp::request::{CALL_BYTES_MAX, Call};
use stores::stores::api::{Blob, Limit, Mode, Outcome, WATCHED_MAX};
use stores::stores::commands::dispatch::{ALL_PARTITIONS, Command, database};

use crate::connection::RedisConnection;
use crate::errors::{self, OUTCOME_UNKNOWN, RedisCallError};
use crate::routing::{KeyPlacement, is_own};

/// Most deferred calls of a transaction. Bounds the replies that are held until all have run.
const DEFERRED_MAX: usize = 100;

/// The calls since `MULTI`.
#[derive(Default)]
pub(crate) struct Transaction {
    calls: Vec<u8>,
    pub(crate) count: u32,
    place: KeyPlacement,
    writes: bool,
    /// What its last `SELECT` chooses.
    database: Option<u8>,
    is_aborted: bool,
    deferred: Vec<DeferredCall>,
    deferred_bytes: usize,
}

/// A call such as `INFO`, which the connection answers when the transaction has committed.
struct DeferredCall {
    command: &'static Command,
    call: Call,
    /// Random bytes that the partition echoes where the reply belongs.
    marker: Vec<u8>,
}

/// A watched key.
pub(crate) struct WatchedKey {
    database: u8,
    key: Vec<u8>,
    stamp: u64,
}

impl Transaction {
    pub(crate) fn bytes(&self) -> usize {
        self.calls.len() + self.deferred_bytes
    }

    pub(crate) fn abort(&mut self) {
        *self = Self { is_aborted: true, ..Self::default() };
    }
}

impl RedisConnection {
    /// Adds a call to the transaction.
    pub(crate) fn enqueue(
        &mut self,
        command: &'static Command,
        words: &[&[u8]],
    ) -> Result<(), RedisCallError> {
        let (first, is_own) = (self.store().first, is_own(command, words));
        if is_own && !is_deferrable(command, words)
            || command.has(ALL_PARTITIONS) && first.count > 1
        {
            return Err("ERR Command not allowed inside a transaction".into());
        }
        self.observe(command, words);
        let transaction = self.transaction.get_or_insert_default();
        let mut call = Call::of(words);
        if is_own {
            if transaction.deferred.len() == DEFERRED_MAX {
                return Err(format!(
                    "ERR a transaction has at most {DEFERRED_MAX} commands about the server"
                )
                .into());
            }
            let marker = self.server.gateway.driver.ports.secret().to_vec();
            let own = std::mem::replace(&mut call, Call::of(&[&b"echo"[..], &marker[..]]));
            transaction.deferred.push(DeferredCall { command, call: own, marker });
            transaction.deferred_bytes +=
                words.iter().map(|it| it.len() + size_of::<u32>()).sum::<usize>();
        } else {
            transaction.place.add_call(first, command, words)?;
        }
        transaction.calls.append(&mut call.into_bytes());
        transaction.count += 1;
        if transaction.bytes() > CALL_BYTES_MAX {
            return Err(errors::of_limit(Limit::CallBytes).into());
        }
        transaction.writes |= command.may_write();
        if command.name == "select" {
            transaction.database = database(words[1], first.count).ok().or(transaction.database);
        }
        self.reply(&Reply::Status("QUEUED".to_owned()));
        Ok(())
    }

    pub(crate) fn multi(&mut self) -> Reply {
        if self.transaction.is_some() {
            return Reply::Error("ERR MULTI calls can not be nested".to_owned());
        }
        self.transaction = Some(Transaction::default());
        Reply::ok()
    }

    pub(crate) fn discard(&mut self) -> Result<Reply, RedisCallError> {
        self.transaction.take().ok_or("ERR DISCARD without MULTI")?;
        Ok(self.unwatch())
    }

    pub(crate) fn unwatch(&mut self) -> Reply {
        self.watches.clear();
        Reply::ok()
    }

    pub(crate) async fn watch(&mut self, words: &[&[u8]]) -> Result<Reply, RedisCallError> {
        let (first, keys, mut place) = (self.store().first, &words[1..], KeyPlacement::default());
        if self.transaction.is_some() {
            return Ok(Reply::Error("ERR WATCH inside MULTI is not allowed".to_owned()));
        }
        if self.watches.len() + keys.len() > WATCHED_MAX {
            return Err(format!("ERR a connection watches at most {WATCHED_MAX} keys").into());
        }
        place.add(first, || keys.to_vec())?;
        let (partition, call) = (place.partition(first), Call::of(words).into_bytes());
        let outcome = self.ask([partition], (&call, Mode::Single), false).await?.remove(0).1;
        let Outcome::Watched(stamps) = outcome else { return Err(OUTCOME_UNKNOWN.into()) };
        let watch = |(key, stamp): (&&[u8], _)| WatchedKey {
            database: self.database,
            key: key.to_vec(),
            stamp,
        };
        self.watches.extend(keys.iter().zip(stamps).map(watch));
        Ok(Reply::ok())
    }

    pub(crate) async fn exec(&mut self) -> Result<(), RedisCallError> {
        let Transaction { calls, mut place, writes, database, is_aborted, deferred, .. } =
            self.transaction.take().ok_or("ERR EXEC without MULTI")?;
        let (first, watches) = (self.store().first, std::mem::take(&mut self.watches));
        if is_aborted {
            return Err("EXECABORT Transaction discarded because of previous errors.".into());
        }
        place.add(first, || watches.iter().map(|it| &it.key[..]).collect())?;
        let encode = |it: &WatchedKey| {
            Call::of(&[&[it.database][..], &it.key, &it.stamp.to_be_bytes()]).into_bytes()
        };
        let calls = [watches.iter().flat_map(encode).collect(), calls].concat();
        let mode =
            Mode::Transaction { watches: watches.len().try_into().expect("within their limit") };
        let partition = place.partition(first);
        if database.is_none() && deferred.is_empty() {
            return self.submit(partition, calls, mode, writes).await;
        }
        let mut outcome = self.ask([partition], (&calls, mode), writes).await?.remove(0).1;
        if let Outcome::Reply(reply) = &mut outcome
            && !matches!(&reply.inline.0[..], b"*-1\r\n" | b"_\r\n")
        {
            self.database = database.unwrap_or(self.database);
            if !deferred.is_empty() {
                let (backend, mut bytes) = (Arc::clone(&self.store().backend), Vec::new());
                backend.fetch(partition, reply, &mut bytes).await?;
                *reply = Blob::inline(Box::pin(self.run_deferred(deferred, &bytes)).await?);
            }
        }
        self.write(partition, Some(Ok(outcome))).await
    }

    /// Yields the reply of `EXEC` with those of the deferred calls in place of their markers.
    async fn run_deferred(
        &mut self,
        deferred: Vec<DeferredCall>,
        mut rest: &[u8],
    ) -> Result<Vec<u8>, RedisCallError> {
        let mut whole = Vec::new();
        for DeferredCall { command, call, marker } in deferred {
            let mut echo = Vec::new();
            Reply::Bulk(marker).write(self.protocol, &mut echo);
            let at = rest.windows(echo.len()).position(|it| it == echo).ok_or(OUTCOME_UNKNOWN)?;
            whole.extend_from_slice(&rest[..at]);
            rest = &rest[at + echo.len()..];
            let reply = match self.measured_reply(command, &call.words()).await {
                Err(RedisCallError::Refused(error)) => Reply::Error(error),
                other @ (Ok(_) | Err(RedisCallError::Closed)) => other?,
            };
            reply.write(self.protocol, &mut whole);
        }
        whole.extend_from_slice(rest);
        Ok(whole)
    }
}

/// Whether one of the connection's own calls may run after its transaction: it does not change how the others run.
fn is_deferrable(command: &Command, words: &[&[u8]]) -> bool {
    match command.name {
        "client" => !matches!(&*words[1].to_ascii_lowercase(), b"caching" | b"reply" | b"tracking"),
        name => matches!(name, "cluster" | "command" | "config" | "info" | "slowlog" | "wait"),
    }
}
