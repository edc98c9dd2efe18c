//! Test clients that publish posts, and one that follows them all.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use reqwest::Method;
use serde_json::json;
use tokio::time::sleep;

use crate::client::{ChaosAttempt, ChaosClient, ChaosRequest, RetriedRequest};
use crate::error::ChaosError;
use crate::ledger::AuthorHistory;
use crate::load::ChaosClientState;

/// The password of all of them.
const PASSWORD: &str = "correct horse";

/// Pause between the posts of an author.
const PAUSE: Duration = Duration::from_millis(100);

/// Most posts of an author: below what a feed keeps of all of them.
const POSTS_MAX: usize = 1_300;

/// How long posts may take to be in the feed of the reader, when nothing goes wrong any more.
const DELIVERY_MAX: Duration = Duration::from_secs(30);

/// Poll interval for the delivery of posts.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A user with an account.
#[derive(Clone, Debug)]
pub(crate) struct ChaosUser {
    pub(crate) client: ChaosClient,
    pub(crate) user: String,
}

impl ChaosUser {
    /// Gets an account.
    pub(crate) async fn register(
        anybody: &ChaosClient,
        urls: &[String],
        handle: &str,
    ) -> Result<Self, ChaosError> {
        let body = json!({ "handle": handle, "password": PASSWORD });
        let (path, key) = ("/v2/accounts".to_owned(), format!("account-{handle}"));
        let made =
            anybody.must(urls, &ChaosRequest { method: Method::POST, path, key, body }).await?;
        let text = |field: &str| made[field].as_str().unwrap_or_default().to_owned();
        Ok(Self { client: anybody.with(&text("token")), user: text("user") })
    }

    /// Follows another user.
    pub(crate) async fn follow(&self, urls: &[String], whom: &Self) -> Result<(), ChaosError> {
        let path = format!("/v2/me/following/{}", whom.user);
        let (key, body) = (format!("follow-{}", whom.user), json!({}));
        let call = ChaosRequest { method: Method::PUT, path, key, body };
        self.client.must(urls, &call).await.map(drop)
    }

    /// What publishes a text, under a number of its own.
    pub(crate) fn publication(number: usize, text: &str) -> ChaosRequest {
        ChaosRequest {
            method: Method::POST,
            path: "/v2/posts".to_owned(),
            key: format!("post-{number}"),
            body: json!({ "body": text }),
        }
    }

    /// The texts of a list of posts, oldest first. Its path ends in `?` or `&`.
    async fn texts(&self, urls: &[String], path: &str) -> Result<Vec<String>, ChaosError> {
        let (mut texts, mut next) = (Vec::new(), String::new());
        loop {
            let call = ChaosRequest::get(format!("{path}limit=100{next}"));
            let page = self.client.must(urls, &call).await?;
            let items = page["items"].as_array().map_or(&[][..], |it| it);
            texts.extend(items.iter().map(|it| it["body"].as_str().unwrap_or_default().to_owned()));
            match page["next"].as_str() {
                Some(cursor) => next = format!("&cursor={cursor}"),
                None => break,
            }
        }
        texts.reverse();
        Ok(texts)
    }
}

/// A user who publishes.
#[derive(Debug)]
pub(crate) struct PostWriter {
    person: ChaosUser,
    number: usize,
}

impl PostWriter {
    /// Gets an account.
    pub(crate) async fn register(
        anybody: &ChaosClient,
        urls: &[String],
        number: usize,
    ) -> Result<Self, ChaosError> {
        let person = ChaosUser::register(anybody, urls, &format!("author{number}")).await?;
        Ok(Self { person, number })
    }

    /// Publishes until it is time to stop, one post after the other.
    pub(crate) async fn write(
        self,
        crew: Arc<ChaosClientState>,
    ) -> (Self, AuthorHistory, BTreeMap<String, u64>) {
        let mut wall = AuthorHistory { author: self.number, ..AuthorHistory::default() };
        let mut missed = BTreeMap::new();
        while !crew.is_over() && wall.posts.len() < POSTS_MAX {
            let number = wall.posts.len();
            let text = format!("post {number} of author {}", self.number);
            let call = ChaosUser::publication(number, &text);
            let (began, urls) = (crew.began.elapsed(), crew.writing());
            let trying =
                RetriedRequest { urls: &urls, first: number % urls.len(), missed: &mut missed };
            let answer = self.person.client.insist(&call, trying).await;
            wall.posts.push((text, matches!(answer, ChaosAttempt::Done(_))));
            match answer {
                ChaosAttempt::Done(_) => {
                    wall.times.push((began, crew.began.elapsed().saturating_sub(began)));
                }
                ChaosAttempt::Refused(status, code) => {
                    wall.refused.push(format!("{status} {code}"));
                }
                ChaosAttempt::Again(why) => wall.refused.push(format!("for good: {why}")),
            }
            sleep(PAUSE).await;
        }
        (self, wall, missed)
    }

    /// The texts of all posts, oldest first.
    pub(crate) async fn found(&self, urls: &[String]) -> Result<Vec<String>, ChaosError> {
        self.person.texts(urls, &format!("/v2/posts?author={}&", self.person.user)).await
    }
}

/// A user who follows all authors.
#[derive(Debug)]
pub(crate) struct FeedFollower(ChaosUser);

impl FeedFollower {
    /// Gets an account.
    pub(crate) async fn register(
        anybody: &ChaosClient,
        urls: &[String],
    ) -> Result<Self, ChaosError> {
        ChaosUser::register(anybody, urls, "reader").await.map(Self)
    }

    /// Follows an author.
    pub(crate) async fn follow(
        &self,
        urls: &[String],
        author: &PostWriter,
    ) -> Result<(), ChaosError> {
        self.0.follow(urls, &author.person).await
    }

    /// Says what of each author is in the feed, as soon as all that was acknowledged is, or cannot be
    /// expected any more.
    pub(crate) async fn fill(
        &self,
        urls: &[String],
        walls: &mut [AuthorHistory],
    ) -> Result<(), ChaosError> {
        for _ in 0..DELIVERY_MAX.as_millis() / POLL_INTERVAL.as_millis() {
            let texts = self.0.texts(urls, "/v2/me/feed?").await?;
            for wall in &mut *walls {
                let own = format!(" of author {}", wall.author);
                wall.delivered = texts.iter().filter(|it| it.ends_with(&own)).cloned().collect();
            }
            if walls.iter().all(|it| it.delivered.len() >= it.found.len()) {
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}
