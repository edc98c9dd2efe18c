//! Finds the secrets that an answer or a frame gives away.

use serde_json::Value;

use super::facts::ProtectedItem;
use super::site::PostIds;

/// The secrets in what was received from a path or a channel.
pub(super) fn secrets_in(way: &str, received: &str, posts: &[PostIds]) -> Vec<ProtectedItem> {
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
