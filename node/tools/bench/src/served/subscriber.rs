//! Benchmark client: a WebSocket that is subscribed to a channel of posts or chat messages.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use boot::world;
use futures::{SinkExt, StreamExt};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::tungstenite::{Message, Utf8Bytes};

use super::connection::{
    ANSWER_MAX, NO_ANSWER, ProbeOutcome, RpcErrorFrame, retry_while_transient,
};
use super::wire::{WebSocket, connect};

/// Most posts that wait to be sent on a socket.
const WAITING_MAX: usize = 16;

/// Longest random pause before a socket reconnects, in milliseconds: clients do not all come back at once.
const RECONNECT_MILLIS_MAX: u64 = 500;

/// The current client URLs of the nodes.
pub(super) type NodeUrls = watch::Receiver<Vec<String>>;

/// A socket that follows a channel of posts.
pub(super) struct ChannelSubscriber {
    wire: WebSocket,
    token: String,
    channel: String,
    /// The nodes on which it resumes when its connection ends; without them it does not.
    resume_at: Option<NodeUrls>,
    epoch: String,
    position: u64,
    /// Channels for the outcomes of posts, by the number of the command.
    waiting: BTreeMap<u64, oneshot::Sender<ProbeOutcome>>,
    /// Number of the last command.
    last: u64,
}

/// Handle that publishes on a reader's socket. The reader runs as long as a handle exists.
#[derive(Clone, Debug)]
pub(super) struct PublishHandle {
    says: mpsc::Sender<PendingPublication>,
    destination: PublishDestination,
}

/// Where a handle publishes.
#[derive(Clone, Debug)]
pub(super) enum PublishDestination {
    /// The posts of the socket's account.
    Posts,
    Conversation(String),
    /// A channel of a namespace. A retry may publish twice.
    Channel(String),
}

/// Counts the deliveries to all sockets of a pool.
#[derive(Debug, Default)]
pub(super) struct DeliveryCounter {
    total: AtomicU64,
    /// The slots of the window of undelivered posts. Each delivery of post `n` adds a permit to slot `n % len`.
    window: OnceLock<Vec<Semaphore>>,
}

/// A post, and the channel for its outcome.
pub(super) struct PendingPublication {
    /// The command without its id.
    command: Value,
    asks: oneshot::Sender<ProbeOutcome>,
}

/// The deliveries to one socket.
#[derive(Debug, Default)]
pub(super) struct ReceivedPosts {
    /// The numbers of posts, and when they came.
    pub(super) posts: Vec<(u64, Instant)>,
    /// Repeated deliveries.
    pub(super) duplicates: u64,
    /// Whether the connection has ended, or there was a gap.
    pub(super) is_broken: bool,
    /// From the end of each connection until the subscription was resumed.
    pub(super) away: Vec<Range<Instant>>,
}

#[derive(Deserialize)]
struct SubscribeReplyBody {
    subscribe: SubscriptionPosition,
}

#[derive(Deserialize)]
struct SubscriptionPosition {
    #[serde(default)]
    offset: u64,
    #[serde(default)]
    epoch: String,
    /// The publications that a resuming client has missed.
    #[serde(default)]
    publications: Vec<PublicationFrame>,
}

/// A publication, or the reply to a command.
#[derive(Deserialize)]
struct SubscriberFrame<'a> {
    push: Option<PushFrame>,
    subscribe: Option<SubscriptionPosition>,
    id: Option<u64>,
    #[serde(borrow)]
    error: Option<RpcErrorFrame<'a>>,
}

#[derive(Deserialize)]
struct PushFrame {
    r#pub: Option<PublicationFrame>,
    unsubscribe: Option<IgnoredAny>,
}

#[derive(Deserialize)]
struct PublicationFrame {
    offset: u64,
    data: PublicationData,
}

#[derive(Deserialize)]
struct PublicationData {
    #[serde(alias = "message")]
    post: Option<PostFrame>,
}

#[derive(Deserialize)]
struct PostFrame {
    body: String,
}

impl DeliveryCounter {
    pub(super) fn total(&self) -> u64 {
        self.total.load(Ordering::Relaxed)
    }

    /// Begins to count deliveries for each of `slots` posts in flight. A pool has one window.
    pub(super) fn open_window(&self, slots: u64) {
        let slots = (0..slots).map(|_| Semaphore::new(0)).collect();
        self.window.set(slots).expect("a pool is measured once");
    }

    /// Waits until a post has reached `reach` sockets, or returns at once without a window. The post must be the only
    /// one of its slot that is in flight.
    pub(super) async fn delivered(&self, number: u64, reach: u64) {
        if let Some(slot) = self.slot(number) {
            let reach = u32::try_from(reach).expect("each is a socket of this process");
            slot.acquire_many(reach).await.expect("a slot is never closed").forget();
        }
    }

    fn slot(&self, number: u64) -> Option<&Semaphore> {
        let slots = self.window.get()?;
        slots.get(usize::try_from(number).ok()? % slots.len())
    }
}

impl PublishHandle {
    /// Creates a handle, and the receiver of its publications.
    pub(super) fn new() -> (Self, mpsc::Receiver<PendingPublication>) {
        let (says, said) = mpsc::channel(WAITING_MAX);
        (Self { says, destination: PublishDestination::Posts }, said)
    }

    /// A handle that publishes elsewhere, over the same socket.
    pub(super) fn with_destination(&self, destination: PublishDestination) -> Self {
        Self { says: self.says.clone(), destination }
    }

    /// Publishes a post, and retries transient failures under the idempotency key.
    pub(super) async fn publish(&self, body: &str, key: &str) -> Result<(), String> {
        let outcome = retry_while_transient(|| self.attempt(body, key)).await;
        outcome.into_result().map_err(|code| format!("a post has failed: {code}"))
    }

    async fn attempt(&self, body: &str, key: &str) -> ProbeOutcome {
        let rpc = |method: &str, data: Value| json!({ "rpc": { "method": method, "data": data } });
        let command = match &self.destination {
            PublishDestination::Posts => {
                rpc("CreatePost", json!({ "body": body, "idempotency_key": key }))
            }
            PublishDestination::Conversation(it) => {
                rpc("SendMessage", json!({ "conversation": it, "body": body, "client_id": key }))
            }
            PublishDestination::Channel(it) => {
                json!({ "publish": { "channel": it, "data": { "post": { "body": body } } } })
            }
        };
        let (asks, outcome) = oneshot::channel();
        // If the reader has ended, the reply channel closes.
        self.says.send(PendingPublication { command, asks }).await.ok();
        match timeout(ANSWER_MAX, outcome).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_gone)) => ProbeOutcome::Refused("connection_broken".to_owned()),
            Err(_late) => ProbeOutcome::Again(NO_ANSWER.to_owned()),
        }
    }
}

impl ChannelSubscriber {
    /// Connects with the token of an account, and follows a channel of posts.
    pub(super) async fn open(
        url: &str,
        token: &str,
        channel: String,
        resume_at: Option<NodeUrls>,
    ) -> Result<Self, String> {
        let (wire, SubscriptionPosition { offset, epoch, .. }, _) =
            subscribe(url, token, &json!({ "channel": channel })).await?;
        let (token, waiting) = (token.to_owned(), BTreeMap::new());
        Ok(Self { wire, token, channel, resume_at, epoch, position: offset, waiting, last: 2 })
    }

    /// Reads frames and sends queued publications, until every [`PublishHandle`] is dropped.
    pub(super) async fn read(
        mut self,
        received: Arc<DeliveryCounter>,
        mut said: mpsc::Receiver<PendingPublication>,
    ) -> ReceivedPosts {
        let mut all = ReceivedPosts::default();
        loop {
            let heard = tokio::select! {
                heard = self.wire.next() => heard,
                said = said.recv() => {
                    let Some(said) = said else { return all };
                    all.is_broken |= !self.say(said).await;
                    continue;
                }
            };
            let mut is_subscribed = match heard {
                Some(Ok(Message::Text(text))) if text.as_str() == "{}" => {
                    self.wire.send(Message::text("{}")).await.is_ok()
                }
                Some(Ok(Message::Text(text))) => self.heard(&text, &received, &mut all),
                Some(Ok(Message::Close(_)) | Err(_)) | None => false,
                Some(Ok(_)) => true,
            };
            while !is_subscribed {
                let ended = Instant::now();
                let Some(text) = self.resume(&said).await else {
                    all.is_broken = true;
                    return all;
                };
                all.away.push(ended..Instant::now());
                is_subscribed = self.heard(&text, &received, &mut all);
            }
        }
    }

    /// Subscribes again from its position, on any node. Returns the frame with the reply, unless it does not resume or
    /// every [`PublishHandle`] is dropped first.
    async fn resume(&mut self, said: &mpsc::Receiver<PendingPublication>) -> Option<Utf8Bytes> {
        let Self { channel, epoch, position, .. } = &*self;
        let from =
            json!({ "channel": channel, "recover": true, "epoch": epoch, "offset": position });
        let known = self.resume_at.clone()?;
        while !said.is_closed() {
            sleep(Duration::from_millis(world::chance() % RECONNECT_MILLIS_MAX)).await;
            let urls = known.borrow().clone();
            let at = world::chance().checked_rem(urls.len() as u64);
            let Some(url) = at.and_then(|it| urls.get(usize::try_from(it).ok()?)) else { continue };
            if let Ok((wire, _, text)) = subscribe(url, &self.token, &from).await {
                self.wire = wire;
                return Some(text);
            }
        }
        None
    }

    /// Sends a publication, and returns whether the write succeeded.
    async fn say(&mut self, PendingPublication { mut command, asks }: PendingPublication) -> bool {
        self.last += 1;
        self.waiting.insert(self.last, asks);
        command["id"] = self.last.into();
        self.wire.send(Message::text(command.to_string())).await.is_ok()
    }

    /// Handles a frame, and counts its posts and messages. Returns whether the subscription continues.
    fn heard(&mut self, frame: &str, received: &DeliveryCounter, all: &mut ReceivedPosts) -> bool {
        let now = Instant::now();
        for line in frame.lines() {
            let Ok(SubscriberFrame { push, subscribe, id, error }) = serde_json::from_str(line)
            else {
                all.is_broken = true;
                continue;
            };
            if let Some(asks) = id.and_then(|id| self.waiting.remove(&id)) {
                // The caller may have given up.
                asks.send(error.map_or(ProbeOutcome::Done(0), |it| it.outcome())).ok();
            }
            if push.as_ref().is_some_and(|it| it.unsubscribe.is_some()) {
                return false;
            }
            let missed = subscribe.into_iter().flat_map(|it| it.publications);
            let publications = missed.chain(push.and_then(|it| it.r#pub));
            let count = publications.map(|it| u64::from(self.take(it, now, received, all))).sum();
            received.total.fetch_add(count, Ordering::Relaxed);
        }
        true
    }

    /// Records a publication, and returns whether it is a post or a message.
    fn take(
        &mut self,
        publication: PublicationFrame,
        now: Instant,
        received: &DeliveryCounter,
        all: &mut ReceivedPosts,
    ) -> bool {
        let PublicationFrame { offset, data } = publication;
        if offset <= self.position {
            all.duplicates += 1;
            return true;
        }
        all.is_broken |= offset > self.position + 1;
        self.position = offset;
        let Some(post) = data.post else { return false };
        if let Ok(number) = post.body.parse() {
            all.posts.push((number, now));
            if let Some(slot) = received.slot(number) {
                slot.add_permits(1);
            }
        }
        true
    }
}

/// Connects and subscribes. Returns the socket, the reply, and the frame that the reply came in.
async fn subscribe(
    url: &str,
    token: &str,
    request: &Value,
) -> Result<(WebSocket, SubscriptionPosition, Utf8Bytes), String> {
    let mut wire = connect(url).await?;
    let hello = json!({ "id": 1, "connect": { "token": token } });
    let subscribe = json!({ "id": 2, "subscribe": request });
    let said = Message::text(format!("{hello}\n{subscribe}"));
    wire.send(said).await.map_err(|error| error.to_string())?;
    while let Ok(Some(Ok(Message::Text(text)))) = timeout(ANSWER_MAX, wire.next()).await {
        let reply = text.lines().find_map(|it| serde_json::from_str::<SubscribeReplyBody>(it).ok());
        if let Some(SubscribeReplyBody { subscribe }) = reply {
            return Ok((wire, subscribe, text));
        }
        if text.contains("\"error\"") {
            return Err(text.to_string());
        }
    }
    Err("the node does not answer a subscription".to_owned())
}
