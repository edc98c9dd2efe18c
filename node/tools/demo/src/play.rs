//! Playback of the script: accounts and uploads first, then one scene after another, then the other systems.

use std::collections::BTreeMap;
use std::time::Duration;

use client::api::{Api, ApiError};
use futures::future::{try_join_all, try_join3};
use serde_json::{Value, json};

use crate::account::{DemoAccount, DemoError, text};
use crate::script::{DemoScript, ScriptedChat, ScriptedPost, ScriptedUser};
use crate::systems::DemoCluster;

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
    let api = Api::new(&format!("http://{}", target.socket()))?;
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
        api: &Api,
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
