//! Thesaurus entity: sets of synonyms. Queries are expanded with them, so a change needs no rebuild.

use base::page::page;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::search::api::{
    DeleteSynonyms, ListSynonyms, ReadThesaurus, SYNONYM_CHARS_MAX, SYNONYM_SETS_MAX, SYNONYMS_MAX,
    SetSynonyms, SynonymError, SynonymSet, SynonymSets, SynonymTokens, Thesauri,
};
use crate::search::index::Matcher;
use crate::search::text::{ScriptRun, runs, tokens};

/// The thesaurus. All of it is in its table.
#[data]
#[derive(Default)]
pub(super) struct Thesaurus {}

impl Entity for Thesaurus {
    type Kind = Thesauri;
    type Tables = (Rows<Sets>,);
}

/// The sets by their names.
pub(super) enum Sets {}

impl Table for Sets {
    const NAME: &'static str = "sets";
    const TAG: u8 = 1;
    type Key = String;
    type Row = SynonymSet;
}

impl Handle<SetSynonyms> for Thesaurus {
    fn handle(
        &mut self,
        set: SetSynonyms,
        cx: &mut Context<'_, Self>,
    ) -> Result<SynonymSet, SynonymError> {
        let SetSynonyms { name, words } = set;
        if !(2..=SYNONYMS_MAX).contains(&words.len())
            || !words.iter().chain([&name]).all(|it| is_valid(it))
        {
            return Err(SynonymError::Invalid);
        }
        let before = cx.get::<Sets>(&name);
        if before.is_none() && cx.scan_all::<Sets>(SYNONYM_SETS_MAX).len() == SYNONYM_SETS_MAX {
            return Err(SynonymError::Full);
        }

        let set =
            SynonymSet { name, words, created_at: before.map_or(cx.now(), |it| it.created_at) };
        cx.put::<Sets>(&set.name, &set);
        Ok(set)
    }
}

impl Handle<DeleteSynonyms> for Thesaurus {
    fn handle(&mut self, delete: DeleteSynonyms, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if is_valid(&delete.name) && cx.get::<Sets>(&delete.name).is_some() {
            cx.remove::<Sets>(&delete.name);
        }
        Ok(())
    }
}

impl Answer<ListSynonyms> for Thesaurus {
    fn answer(&self, list: ListSynonyms, cx: &Context<'_, Self>) -> Result<SynonymSets, Never> {
        let mut rows = cx.scan_all::<Sets>(SYNONYM_SETS_MAX);
        rows.retain(|it| Some(&it.0) > list.cursor.as_ref());
        let (rows, next) = page(rows, list.limit.items());
        Ok(SynonymSets { items: rows.into_iter().map(|it| it.1).collect(), next })
    }
}

impl Answer<ReadThesaurus> for Thesaurus {
    fn answer(&self, _: ReadThesaurus, cx: &Context<'_, Self>) -> Result<SynonymTokens, Never> {
        let sets = cx.scan_all::<Sets>(SYNONYM_SETS_MAX);
        Ok(SynonymTokens::of(sets.iter().map(|it| &it.1.words[..])))
    }
}

impl SynonymTokens {
    /// The tokens of some sets of synonyms.
    pub fn of<'a>(sets: impl Iterator<Item = &'a [String]>) -> Self {
        let line = |words: &[String]| {
            words.iter().fold(",".to_owned(), |all, it| all + &spaced(&runs(it)) + ",") + "\n"
        };
        Self { lines: sets.map(line).collect() }
    }

    /// The synonyms of a word or a phrase.
    pub(super) fn synonyms(&self, of: &[ScriptRun]) -> Vec<Matcher> {
        let own = spaced(of);
        let wanted = format!(",{own},");
        let sets = self.lines.match_indices(&wanted).filter_map(|(at, _)| {
            self.lines[self.lines[..at].rfind('\n').map_or(0, |it| it + 1)..].lines().next()
        });
        let others = sets.flat_map(|it| it.split(',')).filter(|it| !it.is_empty() && *it != own);
        others
            .take(SYNONYMS_MAX)
            .map(|it| Matcher::tokens(it.split(' ').map(str::to_owned)))
            .collect()
    }
}

fn is_valid(text: &str) -> bool {
    text.chars().count() <= SYNONYM_CHARS_MAX
        && !text.contains(char::is_control)
        && !runs(text).is_empty()
}

fn spaced(runs: &[ScriptRun]) -> String {
    tokens(runs).into_iter().map(|it| it.text).collect::<Vec<_>>().join(" ")
}
