//! Blocklist entity: words and phrases that are not suggested and do not trend.

use entity::builtin::prelude::*;

use crate::search::popularity::normal_form;
use crate::search::text::tokens::{runs, tokens};
use crate::search::types::{
    BLOCKED_MAX, BlockSuggestionError, BlockedPhrases, BlockedSuggestions, BlocklistId,
    REMEMBERED_CHARS_MAX,
};

#[data]
#[derive(Default)]
pub struct Blocklist {}

tables! {
    /// Blocked texts in their normal form.
    1: pub Texts "texts": String => ();
}

#[actor("search.blocklist", key = BlocklistId, tables(Texts))]
impl Blocklist {
    /// Keeps searches and hashtags that have a word or a phrase out of suggestions and trends. A repeat changes nothing.
    #[command(1, json)]
    fn block_suggestion(
        &mut self,
        cx: &mut Context,
        /// At most 80 characters. It matches as a phrase of a search does.
        text: String,
    ) -> Result<(), BlockSuggestionError> {
        let text = key(&text).ok_or(BlockSuggestionError::Text)?;
        let all = texts(cx);
        if all.len() >= BLOCKED_MAX && !all.contains(&text) {
            return Err(BlockSuggestionError::Full);
        }
        cx.put::<Texts>(&text, &());
        Ok(())
    }

    /// Takes a text off the blocklist. A repeat changes nothing.
    #[command(2, frees_space, json)]
    fn unblock_suggestion(
        &mut self,
        cx: &mut Context,
        /// As it is listed, at most 80 characters.
        text: String,
    ) {
        if let Some(text) = key(&text) {
            cx.remove::<Texts>(&text);
        }
    }

    /// Asks for the blocklist of suggestions.
    #[query(1, json)]
    fn list_blocked_suggestions(&self, cx: &Context) -> BlockedSuggestions {
        BlockedSuggestions { items: texts(cx) }
    }

    /// Reads the blocklist in the form in which it is matched.
    #[query(2)]
    fn read_blocklist(&self, cx: &Context) -> BlockedPhrases {
        BlockedPhrases { phrases: texts(cx).iter().map(|it| phrase(it)).collect() }
    }
}

impl BlockedPhrases {
    /// Whether a text has one of the phrases.
    pub fn blocks(&self, text: &str) -> bool {
        let text = (!self.phrases.is_empty()).then(|| phrase(text));
        text.is_some_and(|text| self.phrases.iter().any(|it| text.contains(it)))
    }
}

fn texts(cx: &Context<'_, Blocklist>) -> Vec<String> {
    cx.scan_all::<Texts>(BLOCKED_MAX).into_iter().map(|it| it.0).collect()
}

fn key(text: &str) -> Option<String> {
    let text = normal_form(text);
    (text.chars().count() <= REMEMBERED_CHARS_MAX && !runs(&text).is_empty()).then_some(text)
}

fn phrase(text: &str) -> String {
    tokens(&runs(text)).iter().fold(" ".to_owned(), |all, it| all + &it.text + " ")
}
