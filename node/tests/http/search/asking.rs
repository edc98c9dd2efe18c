//! Posting and searching, as a user.

use serde_json::{Value, json};
use testkit::{matching, until};

use crate::chat::person::Person;

pub(super) fn encoded(text: &str) -> String {
    text.bytes().fold(String::new(), |all, it| format!("{all}%{it:02X}"))
}

/// The path of a search: the query, then perhaps ` &` and other parameters.
pub(super) fn path(search: &str) -> String {
    let (query, rest) =
        search.split_once(" &").map_or((search, String::new()), |it| (it.0, format!("&{}", it.1)));
    format!("/v2/search?q={}{rest}", encoded(query))
}

/// The snippets of a page, with their matches in brackets.
pub(super) fn snippets(page: &Value) -> Vec<String> {
    let part = |it: &Value| {
        let text = it["text"].as_str().expect("a text");
        if it["is_match"] == true { format!("[{text}]") } else { text.to_owned() }
    };
    let items = page["items"].as_array().expect("a list").iter();
    items.map(|it| it["snippet"].as_array().expect("parts").iter().map(part).collect()).collect()
}

impl Person<'_> {
    pub(super) async fn publishes(&self, post: Value) -> String {
        let post = if post.is_string() { json!({ "body": post }) } else { post };
        self.does("POST /v2/posts", post).await["post"].as_str().expect("an id").to_owned()
    }

    /// Searches until exactly these snippets are found, in this order, and counted.
    pub(super) async fn searches(&self, search: &str, expected: &[&str]) -> Value {
        until(&format!("{search} finds {expected:?}"), async || {
            let answer = self.send(&format!("GET {}", path(search)), Value::Null).await;
            matching(answer.json(), |page| {
                let is_whole = answer.status == 200 && page["is_partial"] == false;
                is_whole && snippets(page) == expected && page["total"] == expected.len()
            })
        })
        .await
    }
}
