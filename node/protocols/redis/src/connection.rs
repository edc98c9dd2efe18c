//! One connection. The calls of one read are gathered, sent to their lanes together, and answered in their order.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use gateway::door::Pass;
use gateway::limiter::{Scope, Visitor};
use gateway::own_port::Accepted;
use keys::stores::api::{Blob, INLINE_BYTES_MAX, Mode, Outcome, PartitionId, Unit};
use keys::stores::commands::dispatch::{BLOCKS, Command};
use resp::request::{Call, ProtocolError, Request};
use resp::{Protocol, Reply};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until, timeout};

use crate::errors::{self, Error, OUTCOME_UNKNOWN};
use crate::lane::{Job, Order, Outcomes, Work};
use crate::part::Server;
use crate::session::{Grant, revoked};
use crate::socket::{OUTPUT_BYTES_MAX, Socket};
use crate::store::{DEADLINE, OpenStore, enter};
use crate::subscriptions::{Subscriber, next_push};
use crate::transaction::{Transaction, Watch};

/// How long a client may take to authenticate.
const AUTHENTICATION_MAX: Duration = Duration::from_mins(1);

/// How long a client may take to read its last replies.
const CLOSE_MAX: Duration = Duration::from_secs(3);

/// Commands that a subscriber in RESP2 may call.
const OF_SUBSCRIBERS: [&str; 7] =
    ["ping", "psubscribe", "punsubscribe", "quit", "reset", "subscribe", "unsubscribe"];

/// The connection ends.
pub(crate) struct Closed;

pub(crate) struct Connection {
    pub(crate) server: Arc<Server>,
    pub(crate) socket: Socket,
    pub(crate) id: u64,
    pub(crate) from: SocketAddr,
    pub(crate) to: SocketAddr,
    pub(crate) visitor: Visitor,
    pub(crate) opened_at: Instant,
    /// Says when the node stops.
    held: Arc<gateway::connections::Connection>,
    pub(crate) grant: Option<Grant>,
    pub(crate) protocol: Protocol,
    pub(crate) database: u8,
    pub(crate) transaction: Option<Transaction>,
    pub(crate) watches: Vec<Watch>,
    pub(crate) subscriber: Option<Subscriber>,
    /// The replies that are owed, in order.
    owed: Vec<Owed>,
    works: BTreeMap<PartitionId, Vec<Work>>,
    /// When the first of those works has to be answered.
    deadline: Option<Instant>,
}

enum Owed {
    Known(Vec<u8>),
    /// The next outcome of a partition.
    Of(PartitionId),
}

/// Serves a connection until it ends.
pub(crate) async fn serve(
    server: Arc<Server>,
    Accepted { stream, from, to, connection }: Accepted,
) {
    server.connections.inc();
    let (grant, protocol, transaction, watches, subscriber, owed, works) = Default::default();
    let mut connection = Connection {
        id: server.last_id.fetch_add(1, Ordering::Relaxed) + 1,
        server,
        socket: Socket::new(stream),
        from,
        to,
        visitor: Visitor::of_socket(from.ip()),
        opened_at: Instant::now(),
        held: connection,
        grant,
        protocol,
        database: 0,
        transaction,
        watches,
        subscriber,
        owed,
        works,
        deadline: None,
    };
    connection.socket.parser.is_authenticated = connection.open_store().is_some();
    let Err(Closed) = connection.run().await;
    connection.sign_out();
    drop(timeout(CLOSE_MAX, connection.socket.close()).await);
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.sign_out();
        self.server.connections.dec();
    }
}

impl Connection {
    async fn run(&mut self) -> Result<Infallible, Closed> {
        loop {
            self.wait().await?;
            let answered = self.answer_all().await;
            self.settle().await?;
            answered?;
        }
    }

    /// Waits for input, and passes messages on meanwhile.
    async fn wait(&mut self) -> Result<(), Closed> {
        loop {
            let is_stranger = !self.socket.parser.is_authenticated;
            tokio::select! {
                biased;
                () = self.held.ended() => return Err(Closed),
                () = revoked(&mut self.grant) => return Err(Closed),
                push = next_push(&mut self.subscriber) => self.push(push)?,
                received = self.socket.receive() => return received.or(Err(Closed)),
                () = async { sleep_until(self.opened_at + AUTHENTICATION_MAX).await }, if is_stranger => return Err(Closed),
            }
        }
    }

    async fn answer_all(&mut self) -> Result<(), Closed> {
        loop {
            match self.socket.next() {
                Ok(None) => return Ok(()),
                Ok(Some(Request::Call(call))) => self.dispatch(call).await?,
                Ok(Some(Request::TooLarge(error))) => self.refuse(error),
                Err(ProtocolError(error)) => {
                    self.refuse(error);
                    return Err(Closed);
                }
            }
        }
    }

    async fn dispatch(&mut self, call: Call) -> Result<(), Closed> {
        self.server.commands.inc();
        let words = call.words();
        // A page in a browser can make it send a request with commands in its body.
        if [&b"post"[..], b"host:"].iter().any(|it| words[0].eq_ignore_ascii_case(it)) {
            return Err(Closed);
        }
        let command = match Command::of(&words) {
            Ok(command) => command,
            Err(error) => {
                return {
                    self.refuse(error);
                    Ok(())
                };
            }
        };
        if self.grant.is_none()
            && !matches!(command.name, "auth" | "hello" | "quit" | "reset")
            && let Err(error) = Box::pin(self.sign_in_openly()).await
        {
            return {
                self.refuse(error);
                Ok(())
            };
        }
        if self.is_subscribed()
            && self.protocol == Protocol::Resp2
            && !OF_SUBSCRIBERS.contains(&command.name)
        {
            let name = command.name;
            return {
                self.refuse(format!("ERR Can't execute '{name}': only (P)SUBSCRIBE / (P)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"));
                Ok(())
            };
        }
        if self.transaction.is_some()
            && !matches!(command.name, "exec" | "discard" | "multi" | "watch" | "quit" | "reset")
        {
            return {
                self.enqueue(command, &words);
                Ok(())
            };
        }
        let Some((partition, writes)) = self.route(command, &words).await? else { return Ok(()) };
        if command.has(BLOCKS) {
            return Box::pin(self.block(partition, call, writes)).await;
        }
        self.submit(partition, call.into_bytes(), Mode::Single, writes).await;
        Ok(())
    }

    /// The store of a connection that has authenticated.
    pub(crate) fn store(&self) -> &Arc<OpenStore> {
        &self.grant.as_ref().expect("other commands need authentication").store
    }

    /// Answers a call, behind those before it.
    pub(crate) fn reply(&mut self, reply: &Reply) {
        if self.owed.is_empty() {
            return reply.write(self.protocol, &mut self.socket.output);
        }
        let mut bytes = Vec::new();
        reply.write(self.protocol, &mut bytes);
        self.owed.push(Owed::Known(bytes));
    }

    /// Answers a call with an error. A transaction cannot run after that.
    pub(crate) fn refuse(&mut self, error: impl Into<Error>) {
        self.transaction.iter_mut().for_each(Transaction::abort);
        self.reply(&Reply::Error(error.into()));
    }

    pub(crate) fn answer(&mut self, answer: Result<Reply, Error>) {
        self.reply(&answer.unwrap_or_else(Reply::Error));
    }

    /// Whether calls wait to be sent to another partition than this one.
    pub(crate) fn owes_other_than(&self, partition: PartitionId) -> bool {
        self.works.keys().any(|it| *it != partition)
    }

    async fn work(
        &mut self,
        partition: PartitionId,
        calls: Vec<u8>,
        mode: Mode,
        writes: bool,
    ) -> Work {
        let deadline = *self.deadline.get_or_insert_with(|| Instant::now() + DEADLINE);
        let (calls, error) = if calls.len() <= INLINE_BYTES_MAX {
            (Blob::inline(calls), None)
        } else {
            let backend = Arc::clone(&self.store().backend);
            let staged = Box::pin(backend.stage(partition, &calls, deadline)).await;
            staged.map_or_else(|error| (Blob::default(), Some(error)), |it| (it, None))
        };
        let is_read_only = self.grant.as_ref().is_none_or(|it| it.is_read_only);
        let unit = Unit {
            calls,
            mode,
            database: self.database,
            is_resp3: self.protocol == Protocol::Resp3,
            is_read_only,
        };
        Work { unit, writes: writes && !is_read_only, error }
    }

    /// Adds a unit to those that [`Connection::settle`] sends and answers.
    pub(crate) async fn submit(
        &mut self,
        partition: PartitionId,
        calls: Vec<u8>,
        mode: Mode,
        writes: bool,
    ) {
        let work = self.work(partition, calls, mode, writes).await;
        self.works.entry(partition).or_default().push(work);
        self.owed.push(Owed::Of(partition));
    }

    /// Runs the units that have gathered, and sends all replies that are owed.
    pub(crate) async fn settle(&mut self) -> Result<(), Closed> {
        if self.owed.is_empty() {
            return Ok(());
        }
        let mut outcomes = self.exchange().await;
        for owed in std::mem::take(&mut self.owed) {
            match owed {
                Owed::Known(bytes) => self.socket.output.extend_from_slice(&bytes),
                Owed::Of(partition) => {
                    self.write(partition, outcomes.get_mut(&partition).and_then(Iterator::next))
                        .await?;
                }
            }
        }
        self.socket.send(OUTPUT_BYTES_MAX).await.or(Err(Closed))
    }

    /// Runs a call on some partitions, behind all others, and yields the outcomes instead of sending them.
    pub(crate) async fn ask(
        &mut self,
        partitions: impl Iterator<Item = PartitionId>,
        (calls, mode): (&[u8], Mode),
        writes: bool,
    ) -> Result<Vec<(PartitionId, Result<Outcome, Error>)>, Closed> {
        self.settle().await?;
        for partition in partitions {
            let work = self.work(partition, calls.to_vec(), mode, writes).await;
            self.works.insert(partition, vec![work]);
        }
        let outcomes = self.exchange().await.into_iter();
        Ok(outcomes
            .map(|(partition, mut it)| {
                (partition, it.next().unwrap_or_else(|| Err(OUTCOME_UNKNOWN.to_owned())))
            })
            .collect())
    }

    /// Sends the gathered works to their lanes, as one request to the rate limits.
    async fn exchange(
        &mut self,
    ) -> BTreeMap<PartitionId, std::vec::IntoIter<Result<Outcome, Error>>> {
        let (_pass, sent) = self.send_works().await;
        let mut outcomes = BTreeMap::new();
        for (partition, coming) in sent {
            outcomes.insert(partition, coming.await.unwrap_or_default().into_iter());
        }
        outcomes
    }

    async fn send_works(
        &mut self,
    ) -> (Option<Pass>, Vec<(PartitionId, oneshot::Receiver<Outcomes>)>) {
        let secret = self.grant.as_ref().and_then(|it| it.secret.as_deref());
        let pass = enter(&self.server.gateway, &self.visitor, secret, Scope::All).await;
        let deadline = self.deadline.take().unwrap_or_else(Instant::now);
        let mut sent = Vec::new();
        for (partition, mut works) in std::mem::take(&mut self.works) {
            if let Err(problem) = &pass {
                for it in works.iter_mut() {
                    it.error = Some(errors::of_problem(problem));
                }
            }
            let (job, outcomes) = Job::new(works, deadline);
            self.store().order(partition, Order::Run(job));
            sent.push((partition, outcomes));
        }
        (pass.ok(), sent)
    }

    /// Sends the reply of an outcome. There is none if its lane has panicked.
    pub(crate) async fn write(
        &mut self,
        partition: PartitionId,
        outcome: Option<Result<Outcome, Error>>,
    ) -> Result<(), Closed> {
        let written = match outcome {
            Some(Ok(Outcome::Reply(reply))) if reply.chunks.is_empty() => {
                self.socket.output.extend_from_slice(&reply.inline.0);
                Ok(())
            }
            Some(Ok(Outcome::Reply(reply))) => {
                self.socket.send(OUTPUT_BYTES_MAX).await.or(Err(Closed))?;
                let backend = Arc::clone(&self.store().backend);
                Box::pin(backend.fetch(partition, &reply, &mut self.socket.output)).await
            }
            Some(Err(error)) => Err(error),
            Some(Ok(Outcome::Part { .. } | Outcome::Blocked(_) | Outcome::Watched(_))) | None => {
                Err(OUTCOME_UNKNOWN.to_owned())
            }
        };
        if let Err(error) = written {
            Reply::Error(error).write(self.protocol, &mut self.socket.output);
        }
        Ok(())
    }

    /// Runs a call that may block. It reads on meanwhile, to notice a client that goes.
    async fn block(
        &mut self,
        partition: PartitionId,
        call: Call,
        writes: bool,
    ) -> Result<(), Closed> {
        self.settle().await?;
        let work = self.work(partition, call.into_bytes(), Mode::Single, writes).await;
        self.works.insert(partition, vec![work]);
        let (_pass, mut sent) = self.send_works().await;
        let (_, mut coming) = sent.remove(0);
        let outcomes = loop {
            tokio::select! {
                biased;
                outcomes = &mut coming => break outcomes.ok(),
                waited = self.wait() => if waited.is_err() {
                    coming.close();
                    self.store().order(partition, Order::Abandoned);
                    return Err(Closed);
                },
            }
        };
        self.write(partition, outcomes.and_then(|mut it| it.pop())).await
    }
}
