//! The writer of the privacy workload: changes the facts one at a time, and waits until each change has spread.

use std::time::Duration;

use actors::accounts::api::UserId;
use actors::blocks::api::{BlockerId, FindHidden, HiddenUsers};
use actors::polls::api::{PollOrigin, ReadOrigin};
use actors::posts::api::{AuthorId, IsFollowed, IsFollowedBy, TakeDownPost};
use actors::reactions::api::{ReadPlace, ThreadPlace};
use entity::Data;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use workload::{Call, holds};

use super::facts::{Facts, Post, Text, User, VISIBILITIES, text};
use super::site::{ATTEMPTS_MAX, PostIds, RETRY_PAUSE, Request, Site, USERS};
use crate::chance::Chance;
use crate::nodes::cluster::World;

/// Changes in one seed.
const CHANGES: usize = 40;

/// How long a node may still show what was allowed before a change: it caches answers for a second, on a clock that may
/// be slow.
const CACHED_MAX: Duration = Duration::from_secs(2);

/// Most pairs of users with a block, so that something is left to read.
const BLOCKS_MAX: usize = 2;

pub(super) struct Writer<'a> {
    site: &'a Site,
    world: &'a World,
    chance: Chance,
    facts: Facts,
    texts: Text,
}

impl<'a> Writer<'a> {
    pub(super) fn new(site: &'a Site, world: &'a World) -> Self {
        let chance = Chance::of(world.parts.plan.seed, "privacy: writer");
        Self { site, world, chance, facts: Facts::default(), texts: 0 }
    }

    /// Makes the accounts, and a conversation of all of them.
    pub(super) async fn register(&mut self) -> Result<(), String> {
        for user in 0..USERS {
            let account = json!({ "handle": handle(user), "password": "correct horse" });
            let made = self.ask(user, ("POST", "/v1/accounts".into(), Some(account))).await?;
            self.site
                .accounts
                .borrow_mut()
                .push((parsed(&field(&made, "user")), field(&made, "token")));
        }
        let channel = json!({ "kind": "channel", "name": "All" });
        let made = self.ask(0, ("POST", "/v1/conversations".into(), Some(channel))).await?;
        let path = format!("/v1/conversations/{}", field(&made, "conversation"));
        for user in 1..USERS {
            self.ask(user, ("POST", format!("{path}/members"), Some(json!({})))).await?;
        }
        self.site.conversation.replace(path);
        self.begin();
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
            match (self.chance.below(20), post) {
                (0..4, _) => self.follow_or_remove(user, other).await?,
                (4..6, _) => self.block(user, other).await?,
                (6..9, _) => self.chat(user).await?,
                (9..12, Some(post)) => self.edit(post, other).await?,
                (12, Some(post)) => self.delete_or_take_down(post).await?,
                (13..17, post) => self.publish(user, other, post).await?,
                _ => self.publish(user, other, None).await?,
            }

            sleep(CACHED_MAX).await;
            let mut states = self.site.states.borrow_mut();
            for (_, until) in states.iter_mut().rev().skip(1) {
                until.get_or_insert(Instant::now());
            }
        }
        Ok(())
    }

    /// Checks that each user gets every post that the facts allow.
    pub(super) async fn check_nothing_is_withheld(&mut self) -> Result<(), String> {
        let posts = self.site.posts.borrow().clone();
        for (ids, post) in posts.iter().zip(self.facts.posts.clone()) {
            for reader in 0..USERS {
                let read = self.ask(reader, ("GET", ids.path(), None)).await;
                let is_right = read.is_ok() == self.facts.reads(&post, reader);
                holds(is_right, || format!("user {reader} reads {read:?} of {post:?}"))?;
            }
        }
        Ok(())
    }

    async fn follow_or_remove(&mut self, follower: User, author: User) -> Result<(), String> {
        if self.facts.follows.remove(&(follower, author)) {
            self.change(
                author,
                ("DELETE", format!("/v1/me/followers/{}", self.id(follower)), None),
            )
            .await?;
        } else if !self.facts.is_blocked(follower, author) {
            self.facts.follows.insert((follower, author));
            let path = format!("/v1/me/following/{}", self.id(author));
            self.change(follower, ("PUT", path, Some(json!({})))).await?;
        }
        self.await_follow(follower, author).await
    }

    async fn block(&mut self, user: User, other: User) -> Result<(), String> {
        if self.facts.blocks.len() >= 2 * BLOCKS_MAX {
            return Ok(());
        }
        for pair in [(user, other), (other, user)] {
            self.facts.blocks.insert(pair);
            self.facts.follows.remove(&pair);
        }
        self.change(user, ("PUT", format!("/v1/me/blocks/{}", self.id(other)), Some(json!({}))))
            .await?;

        let hidden =
            Call::query(&BlockerId(self.id(other)), &FindHidden { users: vec![self.id(user)] });
        self.until(&hidden, |it: HiddenUsers| !it.users.is_empty()).await?;
        self.await_follow(user, other).await?;
        self.await_follow(other, user).await
    }

    /// Publishes a post, or an answer to one that the author may read. It may mention a user, and have a poll.
    async fn publish(
        &mut self,
        author: User,
        other: User,
        below: Option<usize>,
    ) -> Result<(), String> {
        let below = below.filter(|it| self.facts.reads(&self.facts.posts[*it], author));
        let answered = below.map(|it| self.facts.posts[it].clone());
        let given = self.chance.flips().then(|| *self.chance.pick(&VISIBILITIES));
        let visibility = given.or(answered.as_ref().map(|it| it.visibility)).unwrap_or("public");
        let (first, body) = self.body(author, other);
        let mut post = json!({ "body": body, "visibility": given });
        if let Some(below) = below {
            let PostIds { author, post: id, .. } = &self.site.posts.borrow()[below];
            post["reply_to"] = json!({ "author": author, "post": id });
        }
        let (question, mut poll) = ((self.chance.below(3) == 0).then(|| self.text()), None);
        if let Some(question) = question {
            self.facts.polls.insert((author, question));
            let open = json!({ "question": text(question), "choices": ["a", "b"], "lasting_seconds": 3_600 });
            poll = Some(field(
                &self.change(author, ("POST", "/v1/polls".into(), Some(open))).await?,
                "poll",
            ));
            post["attachments"] = json!([{ "poll": poll }]);
        }

        let (answered, texts) = (answered.map(|it| it.author), vec![first]);
        self.facts.posts.push(Post {
            author,
            visibility,
            answered,
            texts,
            poll: question,
            is_gone: false,
        });
        let post =
            field(&self.change(author, ("POST", "/v1/me/feed".into(), Some(post))).await?, "post");

        if let Some(poll) = &poll {
            self.until(&Call::query(&parsed(poll), &ReadOrigin {}), |it: PollOrigin| {
                !it.posts.is_empty()
            })
            .await?;
        }
        let is_restricted = |it: ThreadPlace| it.is_restricted == (visibility != "public");
        self.until(&Call::query(&parsed(&post), &ReadPlace {}), is_restricted).await?;
        self.site.posts.borrow_mut().push(PostIds { author: self.id(author), post, poll });
        Ok(())
    }

    async fn edit(&mut self, post: usize, other: User) -> Result<(), String> {
        let Post { author, answered, .. } = self.facts.posts[post];
        if answered.is_some_and(|it| self.facts.is_blocked(author, it)) {
            return Ok(());
        }
        let (next, body) = self.body(author, other);
        self.facts.posts[post].texts.push(next);
        let path = format!("/v1/me/posts/{}", self.site.posts.borrow()[post].post);
        self.change(author, ("PUT", path, Some(json!({ "body": body })))).await.map(drop)
    }

    async fn delete_or_take_down(&mut self, post: usize) -> Result<(), String> {
        let PostIds { author, post: id, .. } = self.site.posts.borrow()[post].clone();
        self.facts.posts[post].is_gone = true;
        if self.chance.flips() {
            let delete = ("DELETE", format!("/v1/me/posts/{id}"), None);
            return self.change(self.facts.posts[post].author, delete).await.map(drop);
        }
        self.begin();
        let take_down = Call::command(&AuthorId(author), &TakeDownPost { post: parsed(&id) });
        self.until(&take_down, |(): ()| true).await
    }

    /// A member sends, edits or deletes a message, or is banned.
    async fn chat(&mut self, user: User) -> Result<(), String> {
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
                (user, ("PUT", message(own), Some(json!({ "body": text(next) }))))
            }
            _ => {
                self.facts.messages.push((user, Some(next)));
                let body = json!({ "client_id": next.to_string(), "body": text(next) });
                (user, ("POST", format!("{path}/messages"), Some(body)))
            }
        };
        self.change(by, request).await.map(drop)
    }

    /// A new text that may mention another user, and the body that says so.
    fn body(&mut self, author: User, other: User) -> ((Text, Option<User>), String) {
        let is_mentioned =
            self.chance.flips() && other != author && !self.facts.is_blocked(author, other);
        let (next, mentioned) = (self.text(), is_mentioned.then_some(other));
        let mention = mentioned.map(|it| format!(" @{}", handle(it))).unwrap_or_default();
        ((next, mentioned), text(next) + &mention)
    }

    /// From now on readers may see what the facts allow.
    fn begin(&self) {
        self.site.states.borrow_mut().push((self.facts.clone(), None));
    }

    /// Makes the request that brings the facts about.
    async fn change(&mut self, user: User, request: Request) -> Result<Value, String> {
        self.begin();
        self.ask(user, request).await
    }

    async fn ask(&mut self, user: User, request: Request) -> Result<Value, String> {
        self.site.ask(self.world, user, &request, &mut self.chance).await
    }

    /// Waits until an author knows whether a user follows.
    async fn await_follow(&mut self, follower: User, author: User) -> Result<(), String> {
        let is_followed = self.facts.follows.contains(&(follower, author));
        let question =
            Call::query(&AuthorId(self.id(author)), &IsFollowedBy { user: self.id(follower) });
        self.until(&question, |it: IsFollowed| it.is_followed == is_followed).await
    }

    /// Calls an entity until its reply is as wanted. A change reaches other entities by messages, which faults delay.
    async fn until<R: Data>(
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

    fn text(&mut self) -> Text {
        self.texts += 1;
        self.texts
    }

    fn index(&mut self, count: usize) -> usize {
        usize::try_from(self.chance.below(count as u64)).expect("below a count")
    }

    fn id(&self, user: User) -> UserId {
        self.site.accounts.borrow()[user].0
    }
}

fn handle(user: User) -> String {
    format!("private{user}")
}

fn field(reply: &Value, name: &str) -> String {
    reply[name].as_str().expect("the reply has this field").to_owned()
}

fn parsed<T: std::str::FromStr>(id: &str) -> T {
    id.parse().ok().expect("a node has made this id")
}
