//! Test client that publishes posts, with a check of what should be there afterwards.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use axum::http::Method;
use serde_json::{Value, json};

use crate::client::Client;

/// The password of all authors.
pub(crate) const PASSWORD: &str = "correct horse";

/// Pause after each post. Without it, authors use every processor for as long as a test waits for something, and
/// the 10,000 Idempotency-Keys that an account has in a day.
const PAUSE: Duration = Duration::from_millis(50);

/// A user with posts.
pub(crate) struct Author {
    client: Client,
    user: String,
    name: usize,
}

impl Author {
    pub(crate) async fn register(anybody: &Client, name: usize) -> Self {
        let account = json!({ "handle": format!("author{name}"), "password": PASSWORD });
        let key = format!("account-{name}");
        let made = anybody.send(Method::POST, "/v2/accounts", &key, &account).await;
        assert_eq!(made.status, 201, "{made:?}");
        let text = |field: &str| made.body[field].as_str().unwrap_or_default().to_owned();
        Self { client: anybody.with(&text("token")), user: text("user"), name }
    }

    /// Publishes with pauses until it is stopped. Returns the number of posts, and the longest latency.
    pub(crate) async fn publish_until(
        &self,
        is_over: &AtomicBool,
        count: &AtomicUsize,
    ) -> (usize, Duration) {
        let (mut posts, mut longest) = (0, Duration::ZERO);
        while !is_over.load(Ordering::Relaxed) {
            longest = longest.max(self.publish(posts).await);
            posts += 1;
            count.fetch_add(1, Ordering::Relaxed);
            tokio::time::sleep(PAUSE).await;
        }
        (posts, longest)
    }

    /// Publishes the post of a number. Returns how long it took.
    pub(crate) async fn publish(&self, post: usize) -> Duration {
        let (key, body) = self.post(post);
        let sent = self.client.send(Method::POST, "/v2/posts", &key, &body).await;
        assert_eq!(sent.status, 201, "{sent:?}");
        sent.took
    }

    /// Tries once to publish the post of a number at a node that cannot take it now. Returns the error.
    pub(crate) async fn publish_in_vain(&self, url: &str, post: usize) -> String {
        let (key, body) = self.post(post);
        let sent = self.client.once(url, &Method::POST, "/v2/posts", &key, &body).await;
        sent.expect_err("it cannot be taken")
    }

    /// The key and the body of a post.
    fn post(&self, post: usize) -> (String, Value) {
        (format!("post-{post}"), json!({ "body": text(self.name, post) }))
    }

    /// Reads the user's own account from a node, as a part of a trace. Returns the request id of the response.
    pub(crate) async fn look(&self, url: &str, traceparent: &str) -> String {
        let (head, me) = self.client.ask(&format!("{url}/v2/me"), traceparent).await;
        assert!(head.status.is_success(), "{me}");
        let id = head.headers.get("x-request-id").and_then(|it| it.to_str().ok());
        id.expect("every answer has one").to_owned()
    }

    pub(crate) fn token(&self) -> &str {
        self.client.token()
    }

    pub(crate) fn user(&self) -> &str {
        &self.user
    }

    /// Checks that this many posts are there, each once, in order.
    pub(crate) async fn check(&self, posts: usize) {
        let expected: Vec<_> = (0..posts).map(|post| text(self.name, post)).collect();
        assert_eq!(self.posts().await, expected, "of author {}", self.name);
    }

    /// The texts of all posts, oldest first.
    pub(crate) async fn posts(&self) -> Vec<String> {
        let (mut texts, mut cursor) = (Vec::new(), String::new());
        loop {
            let path = format!("/v2/posts?author={}&limit=100{cursor}", self.user);
            let page = self.client.send(Method::GET, &path, "", &Value::Null).await;
            assert_eq!(page.status, 200, "{page:?}");
            let items = page.body["items"].as_array().expect("a page has posts");
            texts.extend(items.iter().map(|it| it["body"].as_str().unwrap_or_default().to_owned()));
            match page.body["next"].as_str() {
                Some(next) => cursor = format!("&cursor={next}"),
                None => break,
            }
        }
        texts.reverse();
        texts
    }
}

fn text(author: usize, post: usize) -> String {
    format!("post {post} of author {author}")
}
