//! Benchmark client: a WebSocket that is subscribed to a channel of posts or chat messages.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::{SinkExt, StreamExt};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::tungstenite::Message;

use super::socket::Refused;
use super::way::{ANSWER_MAX, NO_ANSWER, Outcome};
use super::wire::{WebSocket, connect};

/// Most posts that wait to be sent on a socket.
const WAITING_MAX: usize = 16;

/// Most attempts to send a post.
const TRIES_MAX: u32 = 16;

/// Before it is sent again.
const PAUSE: Duration = Duration::from_millis(200);

/// A socket that follows a channel of posts.
pub(super) struct Reader {
    wire: WebSocket,
    position: u64,
    /// Channels for the outcomes of posts, by the number of the command.
    waiting: BTreeMap<u64, oneshot::Sender<Outcome>>,
    /// Number of the last command.
    last: u64,
}

/// Handle that publishes on a reader's socket. The reader runs as long as a handle exists.
#[derive(Clone, Debug)]
pub(super) struct Voice {
    says: mpsc::Sender<Said>,
    /// Where it sends messages; without one it publishes posts.
    conversation: Option<String>,
}

/// A post, and the channel for its outcome.
pub(super) struct Said {
    rpc: Value,
    asks: oneshot::Sender<Outcome>,
}

/// What has come.
#[derive(Debug, Default)]
pub(super) struct Received {
    /// The numbers of posts, and when they came.
    pub(super) posts: Vec<(u64, Instant)>,
    /// What came again.
    pub(super) duplicates: u64,
    /// Whether the connection has ended, or something was left out.
    pub(super) is_broken: bool,
}

#[derive(Deserialize)]
struct Subscribed {
    subscribe: Begun,
}

#[derive(Deserialize)]
struct Begun {
    offset: u64,
}

/// A publication, or what a command is answered with.
#[derive(Deserialize)]
struct Line<'a> {
    push: Option<Push>,
    id: Option<u64>,
    #[serde(borrow)]
    error: Option<Refused<'a>>,
}

#[derive(Deserialize)]
struct Push {
    r#pub: Publication,
}

#[derive(Deserialize)]
struct Publication {
    offset: u64,
    data: Data,
}

#[derive(Deserialize)]
struct Data {
    #[serde(alias = "message")]
    post: Option<Post>,
}

#[derive(Deserialize)]
struct Post {
    body: String,
}

impl Voice {
    /// A voice, and what it says.
    pub(super) fn new() -> (Self, mpsc::Receiver<Said>) {
        let (says, said) = mpsc::channel(WAITING_MAX);
        (Self { says, conversation: None }, said)
    }

    /// One that sends chat messages instead of posts.
    pub(super) fn in_conversation(&self, conversation: &str) -> Self {
        Self { says: self.says.clone(), conversation: Some(conversation.to_owned()) }
    }

    /// Publishes a post, again while that helps. The key makes repeats harmless.
    ///
    /// # Errors
    ///
    /// Why it is not published.
    pub(super) async fn publish(&self, body: &str, key: &str) -> Result<(), String> {
        let mut last = String::new();
        for _ in 0..TRIES_MAX {
            match self.attempt(body, key).await {
                Outcome::Done(_) => return Ok(()),
                Outcome::Again(why) => last = why,
                Outcome::Refused(why) => return Err(format!("a post is refused: {why}")),
            }
            sleep(PAUSE).await;
        }
        Err(format!("a post is not taken: {last}"))
    }

    async fn attempt(&self, body: &str, key: &str) -> Outcome {
        let (method, data) = match &self.conversation {
            None => ("Publish", json!({ "body": body, "idempotency_key": key })),
            Some(it) => {
                ("SendMessage", json!({ "conversation": it, "body": body, "client_id": key }))
            }
        };
        let rpc = json!({ "method": method, "data": data });
        let (asks, outcome) = oneshot::channel();
        // The answer of a reader who has gone never comes.
        self.says.send(Said { rpc, asks }).await.ok();
        match timeout(ANSWER_MAX, outcome).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_gone)) => Outcome::Refused("connection_broken".to_owned()),
            Err(_late) => Outcome::Again(NO_ANSWER.to_owned()),
        }
    }
}

impl Reader {
    /// Connects with the token of an account, and follows a channel of posts.
    pub(super) async fn open(url: &str, token: &str, channel: &str) -> Result<Self, String> {
        let mut wire = connect(url).await?;
        let hello = json!({ "id": 1, "connect": { "token": token } });
        let subscribe = json!({ "id": 2, "subscribe": { "channel": channel } });
        let said = Message::text(format!("{hello}\n{subscribe}"));
        wire.send(said).await.map_err(|error| error.to_string())?;
        while let Ok(Some(Ok(Message::Text(text)))) = timeout(ANSWER_MAX, wire.next()).await {
            let reply = text.lines().find_map(|it| serde_json::from_str::<Subscribed>(it).ok());
            if let Some(Subscribed { subscribe: Begun { offset } }) = reply {
                return Ok(Self { wire, position: offset, waiting: BTreeMap::new(), last: 2 });
            }
            if text.contains("\"error\"") {
                return Err(text.to_string());
            }
        }
        Err("the node does not answer a subscription".to_owned())
    }

    /// Reads, and publishes what it is handed, until every [`Voice`] is dropped.
    pub(super) async fn read(
        mut self,
        received: Arc<AtomicU64>,
        mut said: mpsc::Receiver<Said>,
    ) -> Received {
        let mut all = Received::default();
        loop {
            let heard = tokio::select! {
                heard = self.wire.next() => heard,
                said = said.recv() => {
                    let Some(said) = said else { return all };
                    all.is_broken |= !self.say(said).await;
                    continue;
                }
            };
            match heard {
                Some(Ok(Message::Text(text))) if text.as_str() == "{}" => {
                    all.is_broken |= self.wire.send(Message::text("{}")).await.is_err();
                }
                Some(Ok(Message::Text(text))) => {
                    let now = Instant::now();
                    let pushes = text.lines().filter(|line| self.heard(line, now, &mut all));
                    received.fetch_add(pushes.count() as u64, Ordering::Relaxed);
                }
                Some(Ok(_)) => {}
                Some(Err(_)) | None => {
                    all.is_broken = true;
                    return all;
                }
            }
        }
    }

    /// Returns whether it was sent.
    async fn say(&mut self, Said { rpc, asks }: Said) -> bool {
        self.last += 1;
        self.waiting.insert(self.last, asks);
        let command = json!({ "id": self.last, "rpc": rpc });
        self.wire.send(Message::text(command.to_string())).await.is_ok()
    }

    /// Returns whether it is a post or a message.
    fn heard(&mut self, line: &str, now: Instant, all: &mut Received) -> bool {
        let Ok(Line { push, id, error }) = serde_json::from_str(line) else {
            all.is_broken = true;
            return false;
        };
        if let Some(asks) = id.and_then(|id| self.waiting.remove(&id)) {
            // The caller may have given up.
            asks.send(error.map_or(Outcome::Done(0), |it| it.outcome())).ok();
        }
        let Some(Push { r#pub: Publication { offset, data } }) = push else { return false };
        if offset <= self.position {
            all.duplicates += 1;
            return true;
        }
        all.is_broken |= offset > self.position + 1;
        self.position = offset;
        let Some(post) = data.post else { return false };
        if let Ok(number) = post.body.parse() {
            all.posts.push((number, now));
        }
        true
    }
}
