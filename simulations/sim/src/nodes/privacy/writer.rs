//! The writer of the privacy workload: changes the facts one at a time, and waits until each change has spread.

use std::time::Duration;

use actors::accounts::api::UserId;
use actors::blocks::api::{BlockerId, FindHidden, HiddenUsers};
use actors::posts::api::{AuthorId, IsFollowed, IsFollowedBy};
use actors::reactions::api::{CountReactions, PostCounts};
use entity::Data;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use workload::{Call, holds};

use super::model::{PrivacyModel, ProtectedItem, TextId, UserIndex, text};
use super::site::{ATTEMPTS_MAX, PrivacyRequest, PrivacySite, RETRY_PAUSE, USERS};
use crate::chance::Rng;
use crate::nodes::cluster::NodeWorld;

/// Changes in one seed.
const CHANGES: usize = 40;

/// How long a node may still show what was allowed before a change: it caches answers for a second, on a clock that may
/// be slow.
const CACHED_MAX: Duration = Duration::from_secs(2);

/// Most pairs of users with a block, so that something is left to read.
const BLOCKS_MAX: usize = 2;

pub(super) struct PrivacyWriter<'a> {
    pub(super) site: &'a PrivacySite,
    world: &'a NodeWorld,
    pub(super) chance: Rng,
    pub(super) facts: PrivacyModel,
    texts: TextId,
}

impl<'a> PrivacyWriter<'a> {
    pub(super) fn new(site: &'a PrivacySite, world: &'a NodeWorld) -> Self {
        let chance = Rng::of(world.parts.plan.seed, "privacy: writer");
        Self { site, world, chance, facts: PrivacyModel::default(), texts: 0 }
    }

    /// Makes the accounts, and a conversation of all of them.
    pub(super) async fn register(&mut self) -> Result<(), String> {
        for _ in 0..USERS {
            self.add_account().await?;
        }
        let channel = json!({ "kind": "channel", "name": "All" });
        let made = self.ask(0, ("POST", "/v2/conversations".into(), Some(channel))).await?;
        let path = format!("/v2/conversations/{}", field(&made, "conversation"));
        for user in 1..USERS {
            self.ask(user, ("POST", format!("{path}/members"), Some(json!({})))).await?;
        }
        self.site.conversation.replace(path);
        self.begin();
        Ok(())
    }

    pub(super) async fn add_account(&mut self) -> Result<UserIndex, String> {
        let user = self.site.accounts.borrow().len();
        let account = json!({ "handle": handle(user), "password": "correct horse" });
        let made = self.ask(user, ("POST", "/v2/accounts".into(), Some(account))).await?;
        self.site
            .accounts
            .borrow_mut()
            .push((parsed(&field(&made, "user")), field(&made, "token")));
        Ok(user)
    }

    /// Makes most of the possible follows.
    pub(super) async fn follow_most(&mut self) -> Result<(), String> {
        for (user, other) in (0..USERS).flat_map(|user| (0..USERS).map(move |it| (user, it))) {
            if user != other && self.chance.below(4) > 0 {
                self.follow_or_remove(user, other).await?;
            }
        }
        Ok(())
    }

    /// Makes all changes.
    pub(super) async fn write(&mut self) -> Result<(), String> {
        for _ in (0..CHANGES).take_while(|_| !self.world.is_wrong()) {
            let user = self.index(USERS);
            let other = (user + 1 + self.index(USERS - 1)) % USERS;
            let live = (0..self.facts.posts.len()).filter(|it| !self.facts.posts[*it].is_gone);
            let live: Vec<usize> = live.collect();
            let post = (!live.is_empty()).then(|| *self.chance.pick(&live));
            match (self.chance.below(27), post) {
                (0..4, _) => self.follow_or_remove(user, other).await?,
                (4..6, _) => self.block(user, other).await?,
                (6..9, _) => self.chat(user).await?,
                (9..12, Some(post)) => {
                    let mentioned = self.chance.flips().then_some(other);
                    self.edit(post, mentioned).await?;
                }
                (12, Some(post)) => self.delete(post).await?,
                (13, Some(post)) => self.take_down_or_restore(post).await?,
                (14..17, _) => self.share(user).await?,
                (17..21, post) => self.publish(user, other, post).await?,
                (24 | 25, Some(post)) => self.lock_or_unlock(self.facts.posts[post].author).await?,
                (26, Some(post)) => self.narrow(post).await?,
                _ => self.publish(user, other, None).await?,
            }
            self.await_caches().await;
        }
        Ok(())
    }

    /// Waits until cached answers have expired. From then on only the current facts count.
    pub(super) async fn await_caches(&self) {
        sleep(CACHED_MAX).await;
        let mut states = self.site.states.borrow_mut();
        for (_, until) in states.iter_mut().rev().skip(1) {
            until.get_or_insert(Instant::now());
        }
    }

    /// Checks that each user gets every post and file that the facts allow, and that all public comments count.
    pub(super) async fn check_nothing_is_withheld(&mut self) -> Result<(), String> {
        let posts = self.site.posts.borrow().clone();
        for (index, (ids, post)) in posts.iter().zip(self.facts.posts.clone()).enumerate() {
            let comments = self.facts.comments(index).filter(|it| !it.is_gone);
            let comments = comments.filter(|it| self.facts.visibility(it) == "public").count();
            let count = Call::query(&parsed(&ids.post), &CountReactions {});
            self.until(&count, |it: PostCounts| it.comments as usize == comments).await?;
            for reader in 0..USERS {
                let read = self.ask(reader, ("GET", format!("/v2/posts/{}", ids.post), None)).await;
                let is_right = read.is_ok() == self.facts.reads(&post, reader);
                holds(is_right, || format!("user {reader} reads {read:?} of {post:?}"))?;
            }
        }
        let files = self.site.files.borrow().clone();
        for (file, path) in files.into_iter().enumerate() {
            for reader in 0..USERS {
                let read = self.ask(reader, ("GET", path.clone(), None)).await;
                let is_right = read.is_ok() == self.facts.allows(reader, ProtectedItem::File(file));
                holds(is_right, || format!("user {reader} gets {read:?} of file {file}"))?;
            }
        }
        Ok(())
    }

    pub(super) async fn follow_or_remove(
        &mut self,
        follower: UserIndex,
        author: UserIndex,
    ) -> Result<(), String> {
        if self.facts.follows.remove(&(follower, author)) {
            self.change(
                author,
                ("DELETE", format!("/v2/me/followers/{}", self.id(follower)), None),
            )
            .await?;
        } else if !self.facts.is_blocked(follower, author) && !self.facts.locked.contains(&author) {
            self.facts.follows.insert((follower, author));
            let path = format!("/v2/me/following/{}", self.id(author));
            self.change(follower, ("PUT", path, Some(json!({})))).await?;
        }
        self.await_follow(follower, author).await
    }

    pub(super) async fn block(&mut self, user: UserIndex, other: UserIndex) -> Result<(), String> {
        if self.facts.blocks.len() >= 2 * BLOCKS_MAX {
            return Ok(());
        }
        for pair in [(user, other), (other, user)] {
            self.facts.blocks.insert(pair);
            self.facts.follows.remove(&pair);
        }
        self.change(user, ("PUT", format!("/v2/me/blocks/{}", self.id(other)), Some(json!({}))))
            .await?;

        let hidden =
            Call::query(&BlockerId(self.id(other)), &FindHidden { users: vec![self.id(user)] });
        self.until(&hidden, |it: HiddenUsers| !it.users.is_empty()).await?;
        self.await_follow(user, other).await?;
        self.await_follow(other, user).await
    }

    /// A member sends, edits or deletes a message, or is banned.
    async fn chat(&mut self, user: UserIndex) -> Result<(), String> {
        if self.facts.banned.contains(&user) {
            return Ok(());
        }
        let (path, next) = (self.site.conversation.borrow().clone(), self.text());
        let own = self.facts.messages.iter().position(|it| it.0 == user && it.1.is_some());
        let message = |index: usize| format!("{path}/messages/{}", index + 1);
        let (by, request) = match (self.chance.below(6), own) {
            (0 | 1, _) if user > 0 && !self.facts.messages.is_empty() => {
                self.facts.banned.insert(user);
                (0, ("PUT", format!("{path}/bans/{}", self.id(user)), Some(json!({}))))
            }
            (2, Some(own)) => {
                self.facts.messages[own].1 = None;
                (user, ("DELETE", message(own), None))
            }
            (3 | 4, Some(own)) => {
                self.facts.messages[own].1 = Some(next);
                (user, ("PATCH", message(own), Some(json!({ "body": text(next) }))))
            }
            _ => {
                self.facts.messages.push((user, Some(next)));
                let body = json!({ "client_id": next.to_string(), "body": text(next) });
                (user, ("POST", format!("{path}/messages"), Some(body)))
            }
        };
        self.change(by, request).await.map(drop)
    }

    /// From now on readers may see what the facts allow.
    pub(super) fn begin(&self) {
        self.site.states.borrow_mut().push((self.facts.clone(), None));
    }

    /// Makes the request that brings the facts about.
    pub(super) async fn change(
        &mut self,
        user: UserIndex,
        request: PrivacyRequest,
    ) -> Result<Value, String> {
        self.begin();
        self.ask(user, request).await
    }

    pub(super) async fn ask(
        &mut self,
        user: UserIndex,
        request: PrivacyRequest,
    ) -> Result<Value, String> {
        self.site.ask(self.world, user, &request, &mut self.chance).await
    }

    /// Waits until an author knows whether a user follows.
    async fn await_follow(&mut self, follower: UserIndex, author: UserIndex) -> Result<(), String> {
        let is_followed = self.facts.follows.contains(&(follower, author));
        let question =
            Call::query(&AuthorId(self.id(author)), &IsFollowedBy { user: self.id(follower) });
        self.until(&question, |it: IsFollowed| it.is_followed == is_followed).await
    }

    /// Calls an entity until its reply is as wanted. A change reaches other entities by messages, which faults delay.
    pub(super) async fn until<R: Data>(
        &mut self,
        call: &Call,
        is_wanted: impl Fn(R) -> bool,
    ) -> Result<(), String> {
        for _ in 0..ATTEMPTS_MAX {
            if self.world.call(call, None, &mut self.chance).await.reply().is_some_and(&is_wanted) {
                return Ok(());
            }
            sleep(RETRY_PAUSE).await;
        }
        Err(format!("a change never arrives: {call}"))
    }

    pub(super) fn text(&mut self) -> TextId {
        self.texts += 1;
        self.texts
    }

    fn index(&mut self, count: usize) -> usize {
        usize::try_from(self.chance.below(count as u64)).expect("below a count")
    }

    pub(super) fn id(&self, user: UserIndex) -> UserId {
        self.site.accounts.borrow()[user].0
    }
}

pub(super) fn handle(user: UserIndex) -> String {
    format!("private{user}")
}

pub(super) fn field(reply: &Value, name: &str) -> String {
    reply[name].as_str().expect("the reply has this field").to_owned()
}

pub(super) fn parsed<T: std::str::FromStr>(id: &str) -> T {
    id.parse().ok().expect("a node has made this id")
}
