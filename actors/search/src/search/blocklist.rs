//! Blocklist entity: words and phrases that are not suggested and do not trend.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::search::api::{
    BLOCKED_MAX, BlockSuggestion, BlockSuggestionError, BlockedPhrases, BlockedSuggestions,
    Blocklists, ListBlockedSuggestions, REMEMBERED_CHARS_MAX, ReadBlocklist, UnblockSuggestion,
};
use crate::search::popularity::normal_form;
use crate::search::text::{runs, tokens};

/// The blocklist. All of it is in its table.
#[data]
#[derive(Default)]
pub(super) struct Blocklist {}

impl Entity for Blocklist {
    type Kind = Blocklists;
    type Tables = (Rows<Texts>,);
}

/// Blocked texts in their normal form.
pub(super) enum Texts {}

impl Table for Texts {
    const NAME: &'static str = "texts";
    const TAG: u8 = 1;
    type Key = String;
    type Row = ();
}

impl Handle<BlockSuggestion> for Blocklist {
    fn handle(
        &mut self,
        block: BlockSuggestion,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), BlockSuggestionError> {
        let text = key(&block.text).ok_or(BlockSuggestionError::Text)?;
        let all = texts(cx);
        if all.len() >= BLOCKED_MAX && !all.contains(&text) {
            return Err(BlockSuggestionError::Full);
        }
        cx.put::<Texts>(&text, &());
        Ok(())
    }
}

impl Handle<UnblockSuggestion> for Blocklist {
    fn handle(
        &mut self,
        unblock: UnblockSuggestion,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), Never> {
        if let Some(text) = key(&unblock.text) {
            cx.remove::<Texts>(&text);
        }
        Ok(())
    }
}

impl Answer<ListBlockedSuggestions> for Blocklist {
    fn answer(
        &self,
        _: ListBlockedSuggestions,
        cx: &Context<'_, Self>,
    ) -> Result<BlockedSuggestions, Never> {
        Ok(BlockedSuggestions { items: texts(cx) })
    }
}

impl Answer<ReadBlocklist> for Blocklist {
    fn answer(&self, _: ReadBlocklist, cx: &Context<'_, Self>) -> Result<BlockedPhrases, Never> {
        Ok(BlockedPhrases { phrases: texts(cx).iter().map(|it| phrase(it)).collect() })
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
