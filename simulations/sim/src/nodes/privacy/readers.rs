//! The readers of the privacy workload: each user tries every route and channel, whether allowed or not.

use std::rc::Rc;
use std::time::Duration;

use futures::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::client_async;
use tokio_tungstenite::tungstenite::Message;

use super::facts::{ProtectedItem, UserIndex};
use super::site::{PrivacySite, RETRY_PAUSE, blame};
use crate::chance::{Odds, Rng};
use crate::nodes::cluster::NodeWorld;

/// Pause between two requests of a user.
const REQUEST_PAUSE: Duration = Duration::from_millis(300);

/// How long a connection lasts at most, in microseconds: over several changes.
const CONNECTED_MICROS_MAX: u64 = 20_000_000;

/// Probability that a reader asks for the history of a channel instead of subscribing to it.
const HISTORY: Odds = Odds(250_000);

/// A path or a channel, and what an answer from it gives away besides its texts.
type WayOut = (String, Option<ProtectedItem>);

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

    /// Asks one route after the other, until it is aborted.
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

    async fn ask_route(&mut self, (path, implied): WayOut) {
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
    pub(super) async fn listen(&mut self, history: Odds) -> Option<()> {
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

    fn routes(&self) -> Vec<WayOut> {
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

    fn channels(&self) -> Vec<WayOut> {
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
