//! The script of the demo and its playback: accounts and uploads, then the scenes in order, then the other systems.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use axum::http::Method;
use boot::world;
use client::api::{ApiClient, ApiError};
use futures::future::{try_join_all, try_join3};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use crate::account::{DemoAccount, DemoError, POLL_INTERVAL, call, text};
use crate::drawing::Landscape;

/// Accounts that the greeting names: a few are enough.
const NAMED_COUNT: usize = 4;

/// The last accounts, whom the named ones do not follow, so that there are people to recommend.
const NEWCOMER_COUNT: usize = 2;

/// Accounts of the demo, and what they do.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DemoScript {
    pub(crate) people: Vec<ScriptedUser>,
    pub(crate) scenes: Vec<ScriptScene>,
    pub(crate) systems: Vec<SystemRequests>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ScriptedUser {
    pub(crate) handle: String,
    pub(crate) name: String,
    pub(crate) about: String,
    pub(crate) avatar: Option<Landscape>,
    pub(crate) banner: Option<Landscape>,
}

/// Posts and chats of one moment.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ScriptScene {
    minutes_ago: u64,
    #[serde(default)]
    pub(crate) posts: Vec<ScriptedPost>,
    pub(crate) chat: Option<ScriptedChat>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ScriptedPost {
    pub(crate) by: String,
    pub(crate) text: String,
    pub(crate) warning: Option<String>,
    pub(crate) pictures: Vec<Landscape>,
    pub(crate) video: Option<Landscape>,
    /// Choices of a poll whose question is the text, each with its voters.
    pub(crate) poll: Vec<(String, Vec<String>)>,
    pub(crate) likes: Vec<String>,
    pub(crate) shares: Vec<String>,
    pub(crate) answers: Vec<ScriptedPost>,
}

/// A group if it has a name, otherwise a direct conversation. The first member starts it.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ScriptedChat {
    pub(crate) name: Option<String>,
    pub(crate) members: Vec<String>,
    /// Authors and texts.
    pub(crate) messages: Vec<(String, String)>,
}

impl DemoScript {
    pub fn built_in() -> Self {
        toml::from_str(concat!(include_str!("script.toml"), include_str!("systems.toml")))
            .expect("the script is valid")
    }

    /// Removes the posts that have a video.
    pub fn remove_videos(&mut self) {
        for scene in &mut self.scenes {
            scene.posts.retain(|it| it.video.is_none());
        }
    }

    /// How long ago the first scene is.
    pub fn age(&self) -> Duration {
        self.scenes.first().map_or(Duration::ZERO, ScriptScene::age)
    }

    /// Some handles to log in with, separated by commas.
    pub fn handles(&self) -> String {
        let named = self.people.iter().take(NAMED_COUNT);
        named.map(|it| it.handle.as_str()).collect::<Vec<_>>().join(", ")
    }

    /// Handles of followers and followed. Each named account and each newcomer is a mutual follower of all the rest, and of its like.
    fn follows(&self) -> impl Iterator<Item = (&str, &str)> {
        let handles = || self.people.iter().map(|it| it.handle.as_str()).enumerate();
        let pairs = handles().flat_map(move |one| handles().map(move |other| (one, other)));
        let first_newcomer = self.people.len() - NEWCOMER_COUNT;
        let pairs = pairs.filter(move |(one, other)| {
            one != other
                && (one.0.min(other.0) < NAMED_COUNT) != (one.0.max(other.0) >= first_newcomer)
        });
        pairs.map(|(one, other)| (one.1, other.1))
    }
}

impl ScriptScene {
    fn age(&self) -> Duration {
        Duration::from_mins(self.minutes_ago)
    }
}

/// How long polls take votes, in seconds: the most that is allowed.
const POLL_SECONDS: u32 = 7 * 24 * 60 * 60;

/// How long each viewer watches the video: to its end.
const WATCHED_MS: u32 = 3_000;

/// The accounts, by handle.
pub(crate) struct DemoAccounts<'a>(pub(crate) BTreeMap<&'a str, DemoAccount>);

/// Writes the demo to a cluster, unless its first account exists. Returns the systems that were refused, with the reasons.
///
/// `set_lag` is called before each scene with its age, to set the clocks of the cluster that far back.
///
/// # Errors
///
/// [`DemoError`]; what was written until then stays.
pub async fn play(
    script: &DemoScript,
    target: DemoCluster<'_>,
    set_lag: impl AsyncFn(Duration),
) -> Result<Vec<(String, DemoError)>, DemoError> {
    let api = ApiClient::new(&format!("http://{}", target.socket()))?;
    let Some(cast) = DemoAccounts::register(&api, target.token, &script.people).await? else {
        let refused = target.move_webhook(&api).await.err();
        return Ok(refused.into_iter().map(|it| ("webhook".to_owned(), it.into())).collect());
    };
    // All uploads are processed before the clocks move, which would end the leases of their jobs.
    let posts = script.scenes.iter().flat_map(|it| &it.posts);
    let files = try_join_all(posts.map(|it| cast.upload(it)));
    let profiles = try_join_all(script.people.iter().map(|it| cast.describe(it)));
    let follows =
        try_join_all(script.follows().map(|(follower, user)| cast.follow(follower, user)));
    let mut files = try_join3(files, profiles, follows).await?.0.into_iter();

    for scene in &script.scenes {
        set_lag(scene.age()).await;
        for (post, files) in scene.posts.iter().zip(&mut files) {
            cast.publish(post, &files, &Value::Null).await?;
        }
        if let Some(chat) = &scene.chat {
            cast.talk(chat).await?;
        }
    }

    set_lag(Duration::ZERO).await;
    // The configuration may forbid one system, which is no reason to go without the others.
    let mut refused = Vec::new();
    for system in &script.systems {
        if let Err(error) = Box::pin(system.fill(&api, target, &cast)).await {
            refused.push((system.name.clone(), error));
        }
    }
    Ok(refused)
}

impl<'a> DemoAccounts<'a> {
    /// Returns `None` if the first handle is taken: the demo is from an earlier start.
    async fn register(
        api: &ApiClient,
        operator_token: &str,
        people: &'a [ScriptedUser],
    ) -> Result<Option<Self>, ApiError> {
        let (first, others) = people.split_first().expect("the script has accounts");
        let first = match DemoAccount::register(api, operator_token, &first.handle).await {
            Err(ApiError::Refused { status: 409, .. }) => return Ok(None),
            first => first?,
        };
        let others = others.iter().map(|it| DemoAccount::register(api, operator_token, &it.handle));
        let accounts = std::iter::once(first).chain(try_join_all(others).await?);
        Ok(Some(Self(people.iter().map(|it| it.handle.as_str()).zip(accounts).collect())))
    }

    pub(crate) fn account(&self, handle: &str) -> &DemoAccount {
        self.0.get(handle).expect("the script names only its own accounts")
    }

    async fn describe(&self, person: &ScriptedUser) -> Result<(), DemoError> {
        let account = self.account(&person.handle);
        let avatar = try_join_all(person.avatar.map(|it| account.picture(it))).await?;
        let banner = try_join_all(person.banner.map(|it| account.picture(it))).await?;
        let profile = json!({
            "display_name": person.name,
            "about": format!("{}\nA fictional account of the roost demo.", person.about),
            "avatar": avatar.first(),
            "banner": banner.first(),
            "links": [{ "label": "Home", "url": format!("https://{}.example", person.handle) }],
            "is_locked": false,
        });
        account.patch("/v2/me/profile", profile).await?;
        Ok(())
    }

    async fn follow(&self, follower: &str, user: &str) -> Result<(), DemoError> {
        let path = format!("/v2/me/following/{}", self.account(user).user);
        self.account(follower).put(&path, json!({})).await?;
        Ok(())
    }

    /// Uploads the pictures and the video of a post, and returns their ids.
    async fn upload(&self, post: &ScriptedPost) -> Result<Vec<String>, DemoError> {
        let author = self.account(&post.by);
        let mut files = try_join_all(post.pictures.iter().map(|it| author.picture(*it))).await?;
        files.extend(try_join_all(post.video.map(|it| author.video(it))).await?);
        Ok(files)
    }

    /// Publishes a post with its votes, reactions and answers.
    async fn publish(
        &self,
        post: &ScriptedPost,
        files: &[String],
        reply_to: &Value,
    ) -> Result<(), ApiError> {
        let author = self.account(&post.by);
        let mut attachments = Vec::new();
        if !files.is_empty() {
            attachments.push(json!({ "files": files }));
        }
        let poll = self.open_poll(post).await?;
        attachments.extend(poll.iter().map(|it| json!({ "poll": it })));
        let new = json!({
            "body": post.text, "warning": post.warning, "reply_to": reply_to, "attachments": attachments,
        });
        let id = text(&author.post("/v2/posts", new).await?, "post");

        if let Some(poll) = poll {
            let path = format!("/v2/polls/{poll}/votes");
            for (choice, (_, voters)) in post.poll.iter().enumerate() {
                let votes = voters.iter().map(|it| self.account(it));
                try_join_all(votes.map(|it| it.post(&path, json!({ "choice": choice })))).await?;
            }
        }
        for (reaction, handles) in [("like", &post.likes), ("share", &post.shares)] {
            let path = format!("/v2/users/{}/posts/{id}/reactions/{reaction}", author.user);
            try_join_all(handles.iter().map(|it| self.account(it).put(&path, json!({})))).await?;
        }
        let published = json!({ "author": author.user, "post": id });
        let video = post.video.and(files.last());
        let mut view = json!({ "author": author.user, "post": id, "video": video });
        if video.is_some() {
            view["watched_ms"] = WATCHED_MS.into();
        }
        let views = json!({ "views": [view] });
        let likers = post.likes.iter().map(|it| self.account(it));
        try_join_all(likers.map(|it| it.post("/v2/me/views", views.clone()))).await?;
        for answer in &post.answers {
            Box::pin(self.publish(answer, &[], &published)).await?;
        }
        Ok(())
    }

    /// Opens the poll of a post, if it has one, and returns its id.
    async fn open_poll(&self, post: &ScriptedPost) -> Result<Option<String>, ApiError> {
        if post.poll.is_empty() {
            return Ok(None);
        }
        let choices: Vec<&String> = post.poll.iter().map(|it| &it.0).collect();
        let poll =
            json!({ "question": post.text, "choices": choices, "lasting_seconds": POLL_SECONDS });
        Ok(Some(text(&self.account(&post.by).post("/v2/polls", poll).await?, "poll")))
    }

    async fn talk(&self, chat: &ScriptedChat) -> Result<(), ApiError> {
        let members: Vec<&DemoAccount> = chat.members.iter().map(|it| self.account(it)).collect();
        let (first, others) = members.split_first().expect("a chat has members");
        let invited: Vec<&str> = others.iter().map(|it| it.user.as_str()).collect();
        let opened = match &chat.name {
            Some(name) => {
                first.post("/v2/conversations", json!({ "name": name, "invited": invited })).await?
            }
            None => first.put(&format!("/v2/me/conversations/{}", invited[0]), json!({})).await?,
        };
        let path = format!("/v2/conversations/{}", text(&opened, "conversation"));
        if chat.name.is_some() {
            let join = format!("{path}/members");
            try_join_all(others.iter().map(|it| it.post(&join, json!({})))).await?;
        }
        for (number, (author, body)) in chat.messages.iter().enumerate() {
            let message = json!({ "client_id": format!("demo-{number}"), "body": body });
            self.account(author).post(&format!("{path}/messages"), message).await?;
        }
        Ok(())
    }
}

// Requests that fill the systems besides posts and chats. They are read from `systems.toml`.
//
// In a request, `<NAME>` is a variable: the id of the account with that handle, a kept field of an earlier reply, or
// one of those that `DemoCluster` provides.

/// Longest wait until a new route or key has reached the node.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(30);

/// The only rule of the firewall, unless the operator has a rule set.
pub const FIREWALL_RULE: &str = include_str!("firewall.conf");

const DAY_MICROS: u64 = 24 * 60 * 60 * 1_000_000;

type RequestVariables = BTreeMap<String, Value>;

/// The cluster that gets the demo.
#[derive(Clone, Copy)]
pub struct DemoCluster<'a> {
    pub address: &'a str,
    pub token: &'a str,
    /// The absolute path of a folder for a backup.
    pub backups: &'a Path,
}

/// The requests for one system.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SystemRequests {
    pub(crate) name: String,
    steps: Vec<ScriptedRequest>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ScriptedRequest {
    /// A handle, or `visitor`. The default is the operator.
    by: Option<String>,
    /// Method and path.
    send: String,
    json: Option<Value>,
    text: Option<String>,
    picture: Option<Landscape>,
    /// The status that means that an earlier step has not taken effect yet.
    retry_on: Option<u16>,
    /// A field of the reply that becomes a variable.
    keep: Option<String>,
}

impl SystemRequests {
    async fn fill(
        &self,
        api: &ApiClient,
        target: DemoCluster<'_>,
        cast: &DemoAccounts<'_>,
    ) -> Result<(), DemoError> {
        let mut variables = target.variables();
        variables.extend(cast.0.iter().map(|(handle, it)| ((*handle).to_owned(), json!(it.user))));
        for step in &self.steps {
            let token = match step.by.as_deref() {
                None => Some(target.token),
                Some("visitor") => None,
                Some(handle) => Some(cast.account(handle).token.as_str()),
            };
            let reply = step.run(api, token, &variables).await?;
            variables.extend(step.keep.iter().map(|it| (it.clone(), reply[it].clone())));
        }
        Ok(())
    }
}

impl ScriptedRequest {
    async fn run(
        &self,
        api: &ApiClient,
        token: Option<&str>,
        variables: &RequestVariables,
    ) -> Result<Value, DemoError> {
        let line = substitute(&self.send, variables);
        let (method, path) = line.split_once(' ').expect("a step has a method and a path");
        let body = self.json.as_ref().map(|it| {
            serde_json::from_str(&substitute(&it.to_string(), variables)).expect("it is still JSON")
        });
        let request = call(method.parse().expect("it is a method"), path, token, body);
        let file = match self.picture {
            Some(of) => Some(spawn_blocking(move || of.picture()).await?),
            None => self.text.clone().map(String::into_bytes),
        };
        if let Some(bytes) = file {
            return Ok(api.upload(&request, bytes.into()).await?);
        }
        let deadline = Instant::now() + PROPAGATION_TIMEOUT;
        loop {
            match api.send(&request).await {
                Err(ApiError::Refused { status, .. })
                    if Some(status) == self.retry_on && Instant::now() < deadline =>
                {
                    sleep(POLL_INTERVAL).await;
                }
                reply => return Ok(reply?),
            }
        }
    }
}

impl DemoCluster<'_> {
    /// Points the webhook of an earlier start at this node, whose port may be another.
    async fn move_webhook(self, api: &ApiClient) -> Result<(), ApiError> {
        let request =
            |method, body| call(method, "/v2/operator/webhooks/shop", Some(self.token), body);
        let webhook = match api.send(&request(Method::GET, None)).await {
            Err(ApiError::Refused { status: 404, .. }) => return Ok(()),
            webhook => webhook?,
        };
        let mut settings = webhook["settings"].clone();
        let url = format!("http://{}/shop/events", self.socket());
        if settings["url"].as_str().is_some_and(|it| it != url && it.ends_with("/shop/events")) {
            settings["url"] = url.into();
            api.send(&request(Method::PUT, Some(settings))).await?;
        }
        Ok(())
    }

    /// Where programs on this machine reach the node.
    ///
    /// # Panics
    ///
    /// If the URL does not end with an IP address and a port.
    pub fn socket(self) -> SocketAddr {
        let socket = self.address.rsplit('/').next().and_then(|it| it.parse().ok());
        let mut socket: SocketAddr = socket.expect("a node names the address that it listens on");
        if socket.ip().is_unspecified() {
            socket.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        socket
    }

    fn variables(self) -> RequestVariables {
        let socket = self.socket().to_string();
        let (host, _port) = socket.rsplit_once(':').expect("it has a port");
        let mut yesterday = world::now();
        yesterday.0 -= DAY_MICROS;
        let variables = [
            ("backups", json!(self.backups.to_string_lossy())),
            ("host", json!(host)),
            ("node", json!(format!("http://{socket}"))),
            ("source", json!(include_str!("shop.js"))),
            ("yesterday", json!(yesterday)),
        ];
        variables.into_iter().map(|(name, it)| (name.to_owned(), it)).collect()
    }
}

/// Replaces variables. One that is a whole JSON string keeps its type.
fn substitute(text: &str, variables: &RequestVariables) -> String {
    variables.iter().fold(text.to_owned(), |text, (name, value)| {
        let json = value.to_string();
        text.replace(&format!("\"<{name}>\""), &json)
            .replace(&format!("<{name}>"), json.trim_matches('"'))
    })
}

#[cfg(test)]
mod tests {

    /// The node would fetch its preview.
    #[test]
    fn no_text_has_a_link() {
        let script = include_str!("script.toml");
        assert!(!script.contains("://") && !script.contains("www."));
    }
}
