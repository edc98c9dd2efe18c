//! Transactions. The connection gathers their calls, and sends them as one unit. `WATCH` remembers the stamps of keys, which
//! `EXEC` compares, so it outlives a change of the leader.

use keys::stores::api::{Mode, Outcome, WATCHED_MAX};
use keys::stores::commands::dispatch::{ALL_PARTITIONS, Command, database};
use resp::Reply;
use resp::request::{CALL_BYTES_MAX, Call};

use crate::connection::Connection;
use crate::errors::{Failure, OUTCOME_UNKNOWN, TOO_LARGE};
use crate::routing::Place;

/// The calls since `MULTI`.
#[derive(Default)]
pub(crate) struct Transaction {
    calls: Vec<u8>,
    place: Place,
    writes: bool,
    /// What its last `SELECT` chooses.
    database: Option<u8>,
    is_aborted: bool,
}

/// A watched key.
pub(crate) struct Watch {
    database: u8,
    key: Vec<u8>,
    stamp: u64,
}

impl Transaction {
    pub(crate) fn bytes(&self) -> usize {
        self.calls.len()
    }

    pub(crate) fn abort(&mut self) {
        (self.calls, self.is_aborted) = (Vec::new(), true);
    }
}

impl Connection {
    /// Adds a call to the transaction.
    pub(crate) fn enqueue(&mut self, command: &Command, words: &[&[u8]]) -> Result<(), Failure> {
        let first = self.store().first;
        let transaction = self.transaction.get_or_insert_default();
        if !command.is_stored() || command.has(ALL_PARTITIONS) && first.count > 1 {
            return Err("ERR Command not allowed inside a transaction".into());
        }
        transaction.place.add(first, || command.keys_of(words))?;
        transaction.calls.append(&mut Call::of(words).into_bytes());
        if transaction.calls.len() > CALL_BYTES_MAX {
            return Err(TOO_LARGE.into());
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

    pub(crate) fn discard(&mut self) -> Result<Reply, Failure> {
        self.transaction.take().ok_or("ERR DISCARD without MULTI")?;
        Ok(self.unwatch())
    }

    pub(crate) fn unwatch(&mut self) -> Reply {
        self.watches.clear();
        Reply::ok()
    }

    pub(crate) async fn watch(&mut self, words: &[&[u8]]) -> Result<Reply, Failure> {
        let (first, keys, mut place) = (self.store().first, &words[1..], Place::default());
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
        let watch =
            |(key, stamp): (&&[u8], _)| Watch { database: self.database, key: key.to_vec(), stamp };
        self.watches.extend(keys.iter().zip(stamps).map(watch));
        Ok(Reply::ok())
    }

    pub(crate) async fn exec(&mut self) -> Result<(), Failure> {
        let Transaction { calls, mut place, writes, database, is_aborted } =
            self.transaction.take().ok_or("ERR EXEC without MULTI")?;
        let (first, watches) = (self.store().first, std::mem::take(&mut self.watches));
        if is_aborted {
            return Err("EXECABORT Transaction discarded because of previous errors.".into());
        }
        place.add(first, || watches.iter().map(|it| &it.key[..]).collect())?;
        let encode = |it: &Watch| {
            Call::of(&[&[it.database][..], &it.key, &it.stamp.to_be_bytes()]).into_bytes()
        };
        let calls = [watches.iter().flat_map(encode).collect(), calls].concat();
        let mode =
            Mode::Transaction { watches: watches.len().try_into().expect("within their limit") };
        let partition = place.partition(first);
        let Some(selected) = database else {
            return self.submit(partition, calls, mode, writes).await;
        };
        let outcome = self.ask([partition], (&calls, mode), writes).await?.remove(0).1;
        let is_null = |reply: &[u8]| matches!(reply, b"*-1\r\n" | b"_\r\n");
        if matches!(&outcome, Outcome::Reply(it) if !is_null(&it.inline.0)) {
            self.database = selected;
        }
        self.write(partition, Some(Ok(outcome))).await
    }
}
