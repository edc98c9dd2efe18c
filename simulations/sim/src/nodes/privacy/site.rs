//! The site of the privacy workload, and its readers, which try every route and channel.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actors::accounts::api::UserId;
use cluster::transport::NodeId;
use futures::{SinkExt, StreamExt};
use runtime::client::Client;
use search_view::SearchView;
use search_view::scan::ScanIndex;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::client_async;
use tokio_tungstenite::tungstenite::Message;

use super::model::{PrivacyModel, ProtectedItem, UserIndex};
use crate::chance::{Probability, Rng};
use crate::finding::Oracle;
use crate::nodes::cluster::NodeWorld;
use crate::nodes::plan::PRIVACY;
use crate::nodes::sockets::actions::ActionOutcome;
use crate::nodes::sockets::http::request;
use crate::nodes::sockets::pipe::{PipeBehavior, SimulatedPipe};
use crate::nodes::sockets::workload_state::SimulatedGateway;

pub(super) const USERS: usize = 4;

/// How long a client waits for an answer before it tries another node.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Pause before the next attempt.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Most attempts of a request: far longer than faults last.
pub(super) const ATTEMPTS_MAX: u32 = 1_000;

/// A request: method, path, and JSON body.
pub(super) type PrivacyRequest = (&'static str, String, Option<Value>);

/// State shared by the writer and the readers.
#[derive(Default)]
pub struct PrivacySite {
    /// The gateway of each node.
    pub(in crate::nodes) gateways: RefCell<BTreeMap<NodeId, SimulatedGateway>>,
    /// The search index of each node. It outlives the node, even its disk: so it is often ahead of the rows.
    indexes: RefCell<BTreeMap<NodeId, Arc<ScanIndex>>>,
    /// The id and the token of each user.
    pub(super) accounts: RefCell<Vec<(UserId, String)>>,
    /// The ids of the posts, as far as readers know them.
    pub(super) posts: RefCell<Vec<PostIds>>,
    /// The path that signs an address of each file, once a post shows it.
    pub(super) files: RefCell<Vec<String>>,
    /// The path of the conversation.
    pub(super) conversation: RefCell<String>,
    /// All states of the facts, each with the time at which the next one had reached all nodes.
    pub(super) states: RefCell<Vec<(PrivacyModel, Option<Instant>)>>,
    keys: Cell<u64>,
}

/// The ids by which a post is requested.
#[derive(Clone, Debug)]
pub(super) struct PostIds {
    pub(super) author: UserId,
    pub(super) post: String,
    pub(super) poll: Option<String>,
}

impl PostIds {
    /// The path below which its history, comments and reactions are.
    pub(super) fn path(&self) -> String {
        format!("/v2/users/{}/posts/{}", self.author, self.post)
    }
}

impl PrivacySite {
    /// Starts search on a node. Every other node begins with an empty index each time.
    pub(in crate::nodes) fn start_search(&self, node: NodeId, client: &Client) {
        let mut indexes = self.indexes.borrow_mut();
        indexes.retain(|it, _| *it != node || node.0 % 2 == 1);
        SearchView::start(client, Arc::<ScanIndex>::clone(indexes.entry(node).or_default()));
    }

    /// A connection to any node that runs.
    pub(super) fn connect(&self, world: &NodeWorld, chance: &mut Rng) -> Option<SimulatedPipe> {
        let running = world.running();
        let node = (!running.is_empty()).then(|| *chance.pick(&running))?;
        self.gateways.borrow().get(&node)?.connect(&PipeBehavior::calm(), chance)
    }

    /// Repeats a request until a node answers it: the reply, or the refusal. A write is then repeated once more.
    pub(super) async fn ask(
        &self,
        world: &NodeWorld,
        user: UserIndex,
        asked: &PrivacyRequest,
        chance: &mut Rng,
    ) -> Result<Value, String> {
        let token = self.accounts.borrow().get(user).map_or_default(|it| it.1.clone());
        let key = format!("privacy-{}", self.keys.replace(self.keys.get() + 1));
        let mut first = None;
        for _ in 0..ATTEMPTS_MAX {
            if let Some(pipe) = self.connect(world, chance) {
                match timeout(TIMEOUT, request(pipe, asked.clone(), &token, &key)).await {
                    Ok(ActionOutcome::Done(reply)) if asked.0 != "GET" && first.is_none() => {
                        first = Some(reply);
                        continue;
                    }
                    Ok(ActionOutcome::Done(reply)) => {
                        if let Some(first) = first.filter(|it| *it != reply) {
                            blame(world, format!("{asked:?} is answered {first}, then {reply}"));
                        }
                        return Ok(reply);
                    }
                    Ok(ActionOutcome::Refused(why)) => return Err(format!("{asked:?}: {why}")),
                    Ok(ActionOutcome::Again) | Err(_) => {}
                }
            }
            sleep(RETRY_PAUSE).await;
        }
        Err(format!("{asked:?} is never answered"))
    }

    /// Checks what a user has received from a path or channel since a time, and a secret that it implies.
    pub(super) fn check(
        &self,
        reader: UserIndex,
        (way, since): (&str, Instant),
        received: &str,
        implied: Option<ProtectedItem>,
    ) -> Result<(), String> {
        let states = self.states.borrow();
        let possible = states.iter().filter(|(_, until)| until.is_none_or(|it| it >= since));
        let is_leaked = |it: &ProtectedItem| {
            !possible.clone().any(|(facts, _)| {
                facts.allows(reader, *it) || way == "/v2/me/export" && facts.exports(reader, *it)
            })
        };
        let secrets = secrets_in(way, received, &self.posts.borrow());
        match secrets.into_iter().chain(implied).find(is_leaked) {
            None => Ok(()),
            Some(secret) => Err(format!("user {reader} sees {secret:?} in {way}: {received}")),
        }
    }
}

/// Records a violation.
pub(super) fn blame(world: &NodeWorld, what: String) {
    world.blame(Oracle::Workload(PRIVACY).finds(what));
}

/// Pause between two requests of a user.
const REQUEST_PAUSE: Duration = Duration::from_millis(300);

/// How long a connection lasts at most, in microseconds: over several changes.
const CONNECTED_MICROS_MAX: u64 = 20_000_000;

/// Probability that a reader requests the history of a channel instead of subscribing to it.
const HISTORY: Probability = Probability(250_000);

/// A path or a channel, and the item that an answer from it discloses besides its texts.
type DisclosurePath = (String, Option<ProtectedItem>);

pub(super) struct PrivacyReader {
    site: Rc<PrivacySite>,
    world: Rc<NodeWorld>,
    user: UserIndex,
    chance: Rng,
}

impl PrivacyReader {
    pub(super) fn new(
        site: &Rc<PrivacySite>,
        world: &Rc<NodeWorld>,
        user: UserIndex,
        role: &str,
    ) -> Self {
        let chance = Rng::of(world.parts.plan.seed, &format!("privacy: {role} {user}"));
        Self { site: Rc::clone(site), world: Rc::clone(world), user, chance }
    }

    /// Calls one route after the other, until it is aborted.
    pub(super) async fn ask_routes(mut self) {
        loop {
            let routes = self.routes();
            let route = self.chance.pick(&routes).clone();
            self.ask_route(route).await;
            sleep(REQUEST_PAUSE).await;
        }
    }

    pub(super) async fn ask_every_route(&mut self) {
        for route in self.routes() {
            self.ask_route(route).await;
        }
    }

    async fn ask_route(&mut self, (path, implied): DisclosurePath) {
        let (since, request) = (Instant::now(), ("GET", path, None));
        let (received, implied) =
            match self.site.ask(&self.world, self.user, &request, &mut self.chance).await {
                Ok(reply) => (reply.to_string(), implied),
                Err(refusal) => (refusal, None),
            };
        self.check(&request.1, since, &received, implied);
    }

    /// Connects again and again, until it is aborted.
    pub(super) async fn follow_channels(mut self) {
        loop {
            let connected = self.chance.duration(1_000_000..=CONNECTED_MICROS_MAX);
            // The connection may end first, and faults may leave it silent.
            timeout(connected, self.listen(HISTORY)).await.ok();
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Recovers all channels from their beginning, reads their history, and follows them.
    pub(super) async fn listen(&mut self, history: Probability) -> Option<()> {
        let (since, channels) = (Instant::now(), self.channels());
        let pipe = self.site.connect(&self.world, &mut self.chance)?;
        let (mut socket, _) = client_async("ws://roost/connection/websocket", pipe).await.ok()?;
        let token = self.site.accounts.borrow()[self.user].1.clone();
        let mut commands = vec![json!({ "id": 1, "connect": { "token": token } })];
        for (index, (channel, _)) in channels.iter().enumerate() {
            let (name, fields) = if self.chance.hits(history) {
                ("history", json!({ "channel": channel, "limit": 100 }))
            } else {
                (
                    "subscribe",
                    json!({ "channel": channel, "recover": true, "epoch": "", "offset": 0 }),
                )
            };
            commands.push(json!({ "id": index + 2, name: fields }));
        }
        for command in commands {
            socket.send(Message::text(command.to_string())).await.ok()?;
        }

        loop {
            let Message::Text(frame) = socket.next().await?.ok()? else { continue };
            for line in frame.lines() {
                let message: Value = serde_json::from_str(line).expect("nodes send JSON");
                let id = message["id"].as_u64().filter(|_| message["error"].is_null());
                let granted =
                    id.and_then(|it| channels.get(usize::try_from(it.checked_sub(2)?).ok()?));
                let (channel, implied) = granted.map_or(("a push", None), |it| (&it.0, it.1));
                self.check(channel, since, line, implied);
                if line == "{}" {
                    socket.send(Message::text("{}")).await.ok()?;
                }
            }
        }
    }

    fn routes(&self) -> Vec<DisclosurePath> {
        let own = ["feed", "feed?order=ranked", "notifications", "conversations", "export"];
        let mut routes = Vec::from(own.map(|it| (format!("/v2/me/{it}"), None)));
        routes.push(("/v2/public/posts".to_owned(), None));
        let files = self.site.files.borrow();
        routes.extend(
            files.iter().enumerate().map(|(i, it)| (it.clone(), Some(ProtectedItem::File(i)))),
        );
        routes.push((format!("{}/messages", self.site.conversation.borrow()), None));
        for (user, (id, _)) in self.site.accounts.borrow().iter().enumerate() {
            routes.push((format!("/v2/search?author={id}&limit=100"), None));
            let activity = [
                format!("/v2/posts?author={id}"),
                format!("/v2/posts?author={id}&filter=comments"),
                format!("/v2/users/{id}/counts"),
            ];
            routes.extend(activity.map(|it| (it, Some(ProtectedItem::Activity(user)))));
        }
        for (post, ids) in self.site.posts.borrow().iter().enumerate() {
            routes.push((format!("/v2/posts/{}", ids.post), Some(ProtectedItem::Thread(post))));
            let parts = ["/history", "/comments", "/ancestors", "/reactions"];
            routes.extend(parts.map(|it| (ids.path() + it, Some(ProtectedItem::Thread(post)))));
            routes.extend(ids.poll.iter().map(|it| (format!("/v2/polls/{it}"), None)));
        }
        routes
    }

    fn channels(&self) -> Vec<DisclosurePath> {
        let (accounts, states) = (self.site.accounts.borrow(), self.site.states.borrow());
        let own = ["feed", "notifications", "chat"]
            .map(|it| (format!("{it}:{}", accounts[self.user].0), None));
        let mut channels = Vec::from(own);
        channels.push(("public:all".to_owned(), None));
        channels.push((
            self.site.conversation.borrow().replace("/v2/conversations/", "conversation:"),
            None,
        ));
        let authors = accounts.iter().enumerate();
        channels.extend(
            authors.map(|(user, (id, _))| {
                (format!("posts:{id}"), Some(ProtectedItem::Activity(user)))
            }),
        );
        let posts = self.site.posts.borrow();
        let facts = states.last().into_iter().flat_map(|(facts, _)| &facts.posts);
        for (post, (ids, facts)) in posts.iter().zip(facts).enumerate() {
            // The channel of a public post is open to all for as long as it is empty.
            let implied = (!facts.was_public).then_some(ProtectedItem::Thread(post));
            channels.push((format!("post:{}", ids.post), implied));
        }
        channels
    }

    fn check(&self, way: &str, since: Instant, received: &str, implied: Option<ProtectedItem>) {
        if let Err(what) = self.site.check(self.user, (way, since), received, implied) {
            blame(&self.world, what);
        }
    }
}

/// The secrets in what was received from a path or a channel.
fn secrets_in(way: &str, received: &str, posts: &[PostIds]) -> Vec<ProtectedItem> {
    let texts = received.split('~').filter_map(|it| it.parse().ok());
    let mut found: Vec<ProtectedItem> = texts.map(ProtectedItem::Text).collect();
    // A refusal is not JSON.
    if let Ok(value) = serde_json::from_str(received) {
        collect(&value, post_in(way, posts), posts, &mut found);
    }
    found
}

/// Collects what a value says of threads. `about` is the post that the enclosing value names.
fn collect(value: &Value, about: Option<usize>, posts: &[PostIds], found: &mut Vec<ProtectedItem>) {
    let named =
        |it: &Value| it["post"].as_str().or(it["channel"].as_str()).map(|it| post_in(it, posts));
    let about = named(value).unwrap_or(about);
    for item in value.as_array().into_iter().flatten() {
        collect(item, about, posts, found);
    }
    for (name, field) in value.as_object().into_iter().flatten() {
        found.extend(match name.as_str() {
            "comments" => about
                .zip(field.as_u64())
                .map(|(post, comments)| ProtectedItem::Count { post, comments }),
            "card" | "commented" => named(field).flatten().map(ProtectedItem::Listed),
            "comment_deleted" => named(field).flatten().map(ProtectedItem::Comment),
            _ => None,
        });
        collect(field, about, posts, found);
    }
}

/// The index of the post whose id a text has.
fn post_in(text: &str, posts: &[PostIds]) -> Option<usize> {
    posts.iter().position(|it| text.contains(&it.post))
}
