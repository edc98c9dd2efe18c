//! Transactions. The connection gathers their calls, and sends them as one unit. `WATCH` remembers the stamps of keys, which
//! `EXEC` compares, so it outlives a change of the leader.

use keys::stores::api::{Mode, Outcome, WATCHED_MAX};
use keys::stores::commands::dispatch::{ALL_PARTITIONS, Command, database};
use resp::Reply;
use resp::request::{CALL_BYTES_MAX, Call};

use crate::connection::{Closed, Connection};
use crate::errors::{Error, OUTCOME_UNKNOWN, TOO_LARGE};
use crate::routing::{Place, writes};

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
    pub(crate) fn abort(&mut self) {
        (self.calls, self.is_aborted) = (Vec::new(), true);
    }
}

impl Connection {
    /// Adds a call to the transaction.
    pub(crate) fn enqueue(&mut self, command: &Command, words: &[&[u8]]) {
        let first = self.store().first;
        let transaction = self.transaction.get_or_insert_default();
        if !command.is_stored() || command.has(ALL_PARTITIONS) && first.count > 1 {
            return self.refuse("ERR Command not allowed inside a transaction");
        }
        if let Err(error) = transaction.place.add(first, || command.keys_of(words)) {
            return self.refuse(error);
        }
        transaction.calls.append(&mut Call::of(words).into_bytes());
        if transaction.calls.len() > CALL_BYTES_MAX {
            return self.refuse(TOO_LARGE);
        }
        transaction.writes |= writes(command);
        if command.name == "select" {
            transaction.database = database(words[1], first.count).ok().or(transaction.database);
        }
        self.reply(&Reply::Status("QUEUED".to_owned()));
    }

    pub(crate) fn multi(&mut self) -> Result<Reply, Error> {
        if self.transaction.is_some() {
            return Err("ERR MULTI calls can not be nested".to_owned());
        }
        self.transaction = Some(Transaction::default());
        Ok(Reply::ok())
    }

    pub(crate) fn discard(&mut self) -> Result<Reply, Error> {
        self.transaction.take().ok_or("ERR DISCARD without MULTI")?;
        self.watches.clear();
        Ok(Reply::ok())
    }

    pub(crate) async fn watch(&mut self, words: &[&[u8]]) -> Result<Result<Reply, Error>, Closed> {
        let (first, keys, mut place) = (self.store().first, &words[1..], Place::default());
        if self.transaction.is_some() {
            return Ok(Err("ERR WATCH inside MULTI is not allowed".to_owned()));
        }
        if self.watches.len() + keys.len() > WATCHED_MAX {
            return Ok(Err(format!("ERR a connection watches at most {WATCHED_MAX} keys")));
        }
        if let Err(error) = place.add(first, || keys.to_vec()) {
            return Ok(Err(error));
        }
        let call = Call::of(words).into_bytes();
        let stamps = match self
            .ask([place.partition(first)].into_iter(), (&call, Mode::Single), false)
            .await?
            .remove(0)
            .1
        {
            Ok(Outcome::Watched(stamps)) => stamps,
            Ok(Outcome::Reply(_) | Outcome::Part { .. } | Outcome::Blocked(_)) => {
                return Ok(Err(OUTCOME_UNKNOWN.to_owned()));
            }
            Err(error) => return Ok(Err(error)),
        };
        let database = self.database;
        self.watches.extend(keys.iter().zip(stamps).map(|(key, stamp)| Watch {
            database,
            key: key.to_vec(),
            stamp,
        }));
        Ok(Ok(Reply::ok()))
    }

    pub(crate) async fn exec(&mut self) -> Result<(), Closed> {
        let Some(mut transaction) = self.transaction.take() else {
            return {
                self.refuse("ERR EXEC without MULTI");
                Ok(())
            };
        };
        let (first, watches) = (self.store().first, std::mem::take(&mut self.watches));
        if transaction.is_aborted {
            return {
                self.refuse("EXECABORT Transaction discarded because of previous errors.");
                Ok(())
            };
        }
        if let Err(error) =
            transaction.place.add(first, || watches.iter().map(|it| &it.key[..]).collect())
        {
            return {
                self.refuse(error);
                Ok(())
            };
        }
        let encode = |it: &Watch| {
            Call::of(&[&[it.database][..], &it.key, &it.stamp.to_be_bytes()]).into_bytes()
        };
        let calls = watches.iter().flat_map(encode).chain(transaction.calls).collect();
        let mode =
            Mode::Transaction { watches: watches.len().try_into().expect("within their limit") };
        let partition = transaction.place.partition(first);
        let Some(selected) = transaction.database else {
            return {
                let _: () = self.submit(partition, calls, mode, transaction.writes).await;
                Ok(())
            };
        };
        let outcome = self
            .ask([partition].into_iter(), (&calls, mode), transaction.writes)
            .await?
            .remove(0)
            .1;
        if matches!(&outcome, Ok(Outcome::Reply(it)) if ![&b"*-1\r\n"[..], b"_\r\n"].contains(&&it.inline.0[..]))
        {
            self.database = selected;
        }
        self.write(partition, Some(outcome)).await
    }
}
