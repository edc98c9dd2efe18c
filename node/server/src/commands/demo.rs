//! Demo data for trying roost out: accounts that follow each other and have written something.

use std::collections::BTreeMap;

use axum::http::Method;
use client::api::{Api, ApiError, Call};
use entity::digest::{hex, sha256};
use serde_json::{Value, json};

/// The password of all of them.
pub(super) const PASSWORD: &str = "correct horse";

/// Whom the greeting names: a few of them are enough.
const NAMED: usize = 4;

/// What they have written, in order: a handle, a tab and a text in each line.
const POSTS: &str = include_str!("demo.txt");

fn posts() -> impl Iterator<Item = (&'static str, &'static str)> {
    POSTS.lines().map(|it| it.split_once('\t').expect("a tab is behind each handle"))
}

/// Their handles, in the order in which they first write.
fn handles() -> Vec<&'static str> {
    let mut handles: Vec<&str> = Vec::new();
    for (handle, _) in posts() {
        if !handles.contains(&handle) {
            handles.push(handle);
        }
    }
    handles
}

/// Some that one can log in as.
pub(super) fn named() -> String {
    handles()[..NAMED].join(", ")
}

/// Makes them, unless they are there already.
///
/// # Errors
///
/// When the cluster does not answer, or refuses something.
pub(super) async fn fill(address: &str) -> Result<(), ApiError> {
    let api = Api::new(address)?;
    let mut people = BTreeMap::new();
    for handle in handles() {
        let body = json!({ "handle": handle, "password": PASSWORD });
        match api.send(&call(Method::POST, "/v1/accounts", "", body)).await {
            Ok(account) => people.insert(handle, account),
            // They are from an earlier day.
            Err(ApiError::Refused { status: 409, .. }) => return Ok(()),
            Err(error) => return Err(error),
        };
    }
    for one in people.values() {
        for other in people.values().filter(|it| it["user"] != one["user"]) {
            let path = format!("/v1/me/following/{}", text(other, "user"));
            api.send(&call(Method::PUT, &path, text(one, "token"), json!({}))).await?;
        }
    }
    for (handle, post) in posts() {
        let token = text(&people[handle], "token");
        api.send(&call(Method::POST, "/v1/me/feed", token, json!({ "body": post }))).await?;
    }
    Ok(())
}

fn text<'a>(account: &'a Value, field: &str) -> &'a str {
    account[field].as_str().unwrap_or_default()
}

/// A request under a key that says what it is: it may be repeated.
fn call(method: Method, path: &str, token: &str, body: Value) -> Call {
    let digest = sha256(body.to_string().as_bytes());
    let key = format!("demo-{path}-{}", hex(&digest[..8]));
    let token = Some(token.to_owned()).filter(|it| !it.is_empty());
    Call { method, path: path.to_owned(), token, key, body: Some(body) }
}
