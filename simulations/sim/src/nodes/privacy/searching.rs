//! The writer's last check: search finds and counts exactly what a plain scan of the facts finds, for each user.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use tokio::time::sleep;

use super::model::{PrivacyModel, UserIndex, text};
use super::site::{RETRY_PAUSE, USERS};
use super::writer::PrivacyWriter;

/// Most attempts of a search: an index that has just been rebuilt may be a moment behind.
const ATTEMPTS_MAX: u32 = 300;

impl PrivacyWriter<'_> {
    pub(super) async fn check_search(&mut self) -> Result<(), String> {
        for (reader, author) in (0..USERS).flat_map(|reader| (0..USERS).map(move |it| (reader, it)))
        {
            let expected = findable(&self.facts, reader, author);
            let of_author = format!("/v2/search?author={}", self.id(author));
            let texts = format!("{of_author}&kind=post,comment,message&limit=100");
            self.search_until(reader, texts, |it| found_texts(it) == expected).await?;
            // The account is the oldest hit, so no other one is checked, and the counts are those of the index.
            let counts = format!("{of_author}&sort=oldest&limit=1&facets=true");
            self.search_until(reader, counts, |it| counted_texts(it) == expected.len() as u64)
                .await?;
            // The numbers of the first texts are also found in handles.
            let is_distinct = |it: &&String| (0..).take(USERS).all(|user| **it != text(user));
            if let Some(text) = expected.iter().find(is_distinct) {
                let path = format!("/v2/search?q={text}&kind=post,comment,message&matching=all");
                self.search_until(reader, path, |it| found_texts(it).iter().eq([text])).await?;
            }
        }
        self.check_first_profile().await
    }

    /// Checks that an account is found by its first profile, after the indexer has cached that it has none.
    async fn check_first_profile(&mut self) -> Result<(), String> {
        let user = self.add_account().await?;
        let is_found = |it: &Value| it["items"][0]["person"].is_object();
        let account = format!("/v2/search?author={}&sort=oldest&limit=1", self.id(user));
        self.search_until(0, account, is_found).await?;
        let profile = json!({ "about": "sencha" });
        self.ask(user, ("PATCH", "/v2/me/profile".into(), Some(profile))).await?;
        self.search_until(0, "/v2/search?q=sencha&kind=person".into(), is_found).await
    }

    async fn search_until(
        &mut self,
        reader: UserIndex,
        path: String,
        is_right: impl Fn(&Value) -> bool,
    ) -> Result<(), String> {
        let mut page = Value::Null;
        for _ in 0..ATTEMPTS_MAX {
            page = self.ask(reader, ("GET", path.clone(), None)).await?;
            if page["is_partial"] == false && is_right(&page) {
                return Ok(());
            }
            sleep(RETRY_PAUSE).await;
        }
        Err(format!("user {reader} finds {page} in {path}, against {:?}", self.facts))
    }
}

/// The current texts of an author that a user reads.
fn findable(facts: &PrivacyModel, reader: UserIndex, author: UserIndex) -> BTreeSet<String> {
    let posts = facts.posts.iter().filter(|it| it.author == author && facts.reads(it, reader));
    let reads_chat = !facts.banned.contains(&reader) && !facts.is_blocked(reader, author);
    let messages =
        facts.messages.iter().filter(|it| it.0 == author && reads_chat).filter_map(|it| it.1);
    posts.filter_map(|it| Some(it.texts.last()?.0)).chain(messages).map(text).collect()
}

fn found_texts(page: &Value) -> BTreeSet<String> {
    let items = page["items"].as_array().into_iter().flatten();
    let bodies =
        items.filter_map(|it| it["post"]["body"].as_str().or(it["message"]["body"].as_str()));
    bodies
        .filter_map(|it| it.split(' ').find(|it| it.starts_with('~')))
        .map(str::to_owned)
        .collect()
}

fn counted_texts(page: &Value) -> u64 {
    let kinds = page["facets"]["kinds"].as_array().into_iter().flatten();
    let texts =
        kinds.filter(|it| ["post", "comment", "message"].iter().any(|kind| it["kind"] == *kind));
    texts.filter_map(|it| it["count"].as_u64()).sum()
}
