//! One connection: its state, and the loop that reads its calls.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use gateway::limiter::RequestClient;
use gateway::own_port::AcceptedConnection;
use resp::request::{ProtocolError, RespCall, RespRequest};
use resp::{RespReply, RespVersion};
use stores::stores::api::UnitMode;
use stores::stores::commands::dispatch::{BLOCKS, RedisCommandSpec};
use tokio::time::{Instant, sleep_until, timeout};

use crate::errors::RedisCallError;
use crate::hub::PubSubClient;
use crate::part::RedisServer;
use crate::pipeline::{Pipeline, QueuedTransaction, ReplyMode, WatchedKey};
use crate::session::{ClientListing, StoreGrant, revoked};
use crate::socket::BufferedSocket;
use crate::statistics::{MonitorQueue, next_lines};
use crate::store::OpenStore;
use crate::tracking::ClientTracking;

/// Timeout for a client to authenticate.
const AUTHENTICATION_MAX: Duration = Duration::from_mins(1);

/// Timeout for a client to read its last replies.
const CLOSE_MAX: Duration = Duration::from_secs(3);

/// Commands that a subscriber in RESP2 may call, besides those for subscriptions.
const OF_SUBSCRIBERS: [&str; 3] = ["ping", "quit", "reset"];

/// Bits of a client's id below the number of its node. So a redirect to a client of another node finds none.
const ID_BITS: u32 = 40;

/// Commands that a transaction does not queue.
const UNQUEUED: [&str; 6] = ["discard", "exec", "multi", "quit", "reset", "watch"];

pub(crate) struct RedisConnection {
    pub(crate) server: Arc<RedisServer>,
    pub(crate) socket: BufferedSocket,
    pub(crate) id: u64,
    pub(crate) from: SocketAddr,
    pub(crate) to: SocketAddr,
    pub(crate) visitor: RequestClient,
    pub(crate) opened_at: Instant,
    pub(crate) listed: Arc<tasks::Shared<ClientListing>>,
    /// The connection's registration with the gateway, which signals when the node stops.
    pub(crate) held: Arc<gateway::connections::Connection>,
    pub(crate) grant: Option<StoreGrant>,
    pub(crate) protocol: RespVersion,
    pub(crate) database: u8,
    /// Whether `READONLY` is in effect, which only cluster clients send.
    pub(crate) accepts_replica: bool,
    pub(crate) transaction: Option<QueuedTransaction>,
    pub(crate) watches: Vec<WatchedKey>,
    pub(crate) subscriber: PubSubClient,
    pub(crate) tracking: Option<ClientTracking>,
    pub(crate) monitor: Option<Arc<MonitorQueue>>,
    pub(crate) pipeline: Pipeline,
}

/// Serves a connection until it ends.
pub(crate) async fn serve(
    server: Arc<RedisServer>,
    AcceptedConnection { stream, from, to, connection }: AcceptedConnection,
) {
    server.connections.inc();
    let (grant, protocol, transaction, watches, subscriber, pipeline) = Default::default();
    let id =
        (u64::from(server.node()) << ID_BITS) + server.last_id.fetch_add(1, Ordering::Relaxed) + 1;
    let usage = server.memory.as_ref().map(|it| it.usage(id));
    let mut connection = RedisConnection {
        id,
        server,
        socket: BufferedSocket::new(stream, usage),
        from,
        to,
        visitor: RequestClient::of_socket(from.ip()),
        opened_at: Instant::now(),
        held: connection,
        grant,
        protocol,
        database: 0,
        accepts_replica: false,
        transaction,
        watches,
        subscriber,
        listed: Arc::new(tasks::Shared::new(ClientListing::new(from, to))),
        tracking: None,
        monitor: None,
        pipeline,
    };
    connection.socket.parser.is_authenticated = connection.open_store().is_some();
    let Err(_closed) = connection.run().await;
    // A client that has closed its side still gets its confirmations.
    drop(timeout(CLOSE_MAX, connection.await_hub()).await);
    connection.sign_out();
    drop(timeout(CLOSE_MAX, connection.socket.close()).await);
}

impl Drop for RedisConnection {
    fn drop(&mut self) {
        self.sign_out();
        self.server.connections.dec();
    }
}

impl RedisConnection {
    async fn run(&mut self) -> Result<Infallible, RedisCallError> {
        loop {
            self.wait().await?;
            self.push_waiting()?;
            self.pipeline.is_late = self.pipeline.has_gone;
            let answered = self.answer_all().await;
            self.write_owed().await?;
            answered?;
            // The invalidations of a write leave together with its reply.
            self.push_waiting()?;
        }
    }

    /// Waits for input, and passes messages on meanwhile.
    pub(crate) async fn wait(&mut self) -> Result<(), RedisCallError> {
        self.socket.queued_bytes = self.transaction.as_ref().map_or(0, QueuedTransaction::bytes);
        loop {
            self.publish_state();
            let is_stranger = !self.socket.parser.is_authenticated;
            let too_late = async { sleep_until(self.opened_at + AUTHENTICATION_MAX).await };
            tokio::select! {
                biased;
                () = self.held.ended() => return Err(RedisCallError::Closed),
                () = revoked(&mut self.grant) => return Err(RedisCallError::Closed),
                received = self.socket.receive() => return Ok(received?),
                Some(push) = self.subscriber.inbox.recv() => {
                    self.push(push)?;
                    self.push_waiting()?;
                }
                lines = next_lines(self.monitor.as_deref()) => self.show(&lines)?,
                () = too_late, if is_stranger => return Err(RedisCallError::Closed),
            }
        }
    }

    async fn answer_all(&mut self) -> Result<(), RedisCallError> {
        loop {
            let answered = match self.socket.next() {
                Ok(None) => return Ok(()),
                Ok(Some(RespRequest::Call(call))) => self.dispatch(call).await,
                Ok(Some(RespRequest::TooLarge(error))) => Err(error.into()),
                Err(ProtocolError(error)) => {
                    self.await_hub().await?;
                    self.reply(&RespReply::Error(error));
                    Err(RedisCallError::Closed)
                }
            };
            if let Err(RedisCallError::Refused(error)) = answered {
                self.count_error(&error);
                self.await_hub().await?;
                self.untrack_queued();
                self.transaction.iter_mut().for_each(QueuedTransaction::abort);
                self.reply(&RespReply::Error(error));
            } else {
                answered?;
            }
            match self.pipeline.replies {
                ReplyMode::On | ReplyMode::Off => {}
                ReplyMode::SkipNext => self.pipeline.replies = ReplyMode::Skip,
                ReplyMode::Skip => {
                    Box::pin(self.settle()).await?;
                    self.await_hub().await?;
                    self.pipeline.replies = ReplyMode::On;
                }
            }
        }
    }

    async fn dispatch(&mut self, call: RespCall) -> Result<(), RedisCallError> {
        self.server.commands.inc();
        let words = call.words();
        // A page in a browser can make it send a request with commands in its body.
        if [&b"post"[..], b"host:"].iter().any(|it| words[0].eq_ignore_ascii_case(it)) {
            return Err(RedisCallError::Closed);
        }
        let command =
            RedisCommandSpec::of(&words).inspect_err(|_| self.count_rejected(words[0]))?;
        let name = command.name;
        if self.grant.is_none() && !matches!(name, "auth" | "hello" | "quit" | "reset") {
            Box::pin(self.sign_in_openly()).await?;
        }
        if name.ends_with("subscribe") && self.transaction.is_none() {
            self.observe(command, &words);
            return Box::pin(self.subscribe(name, &words[1..])).await;
        }
        if name == "ping" && self.defer_ping(&words[1..]) {
            self.observe(command, &words);
            return Ok(());
        }
        self.await_hub().await?;
        if self.is_subscribed()
            && self.protocol == RespVersion::Resp2
            && !OF_SUBSCRIBERS.contains(&name)
        {
            let allowed = "(P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET";
            return Err(format!(
                "ERR Can't execute '{name}': only {allowed} are allowed in this context"
            )
            .into());
        }
        self.track(command, &words);
        if self.transaction.is_some() && !UNQUEUED.contains(&name) {
            return self.enqueue(command, &words);
        }
        // `CLIENT CACHING` precedes each cached read of a pipeline, so it does not wait for earlier calls.
        if name == "client" && words[1].eq_ignore_ascii_case(b"caching") {
            self.observe(command, &words);
            return Box::pin(self.run_tracking(&words)).await.map(|it| self.reply(&it));
        }
        let Some(partition) = self.route(command, &words).await? else { return Ok(()) };
        if command.has(BLOCKS) {
            Box::pin(self.block(partition, call, command.may_write())).await?;
            self.invalidate_blocked();
            return Ok(());
        }
        let call = call.into_bytes();
        if self.join(partition, command, &call) {
            return Ok(());
        }
        self.submit(partition, call, UnitMode::Single, command.may_write()).await
    }

    /// The store of a connection that has authenticated.
    pub(crate) fn store(&self) -> &Arc<OpenStore> {
        &self.grant.as_ref().expect("other commands need authentication").store
    }
}
