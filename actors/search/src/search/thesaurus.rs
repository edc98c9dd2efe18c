//! Thesaurus entity: sets of synonyms. Queries are expanded with them, so a change needs no rebuild.

use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::search::index::query::EntryMatcher;
use crate::search::text::tokens::{ScriptRun, runs, tokens};
use crate::search::types::{
    SYNONYM_CHARS_MAX, SYNONYM_SETS_MAX, SYNONYMS_MAX, SynonymError, SynonymSet, SynonymSets,
    SynonymTokens, ThesaurusId,
};

#[data]
#[derive(Default)]
pub struct Thesaurus {}

tables! {
    /// The sets by their names.
    1: pub Sets "sets": String => SynonymSet;
}

#[actor("search.thesaurus", key = ThesaurusId, tables(Sets))]
impl Thesaurus {
    /// Makes words or phrases find each other in searches. It replaces the set of that name.
    #[command(1, json)]
    fn set_synonyms(
        &mut self,
        cx: &mut Context,
        /// The name of the set, at most 40 characters.
        name: String,
        /// Two to at most 10, each of at most 40 characters.
        #[schemars(extend("examples" = [["tv", "television"]]))]
        words: Vec<String>,
    ) -> Result<SynonymSet, SynonymError> {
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

    /// Deletes a set of synonyms. A repeat changes nothing.
    #[command(2, frees_space, json)]
    fn delete_synonyms(
        &mut self,
        cx: &mut Context,
        /// The name of the set, at most 40 characters.
        name: String,
    ) {
        if is_valid(&name) && cx.get::<Sets>(&name).is_some() {
            cx.remove::<Sets>(&name);
        }
    }

    /// Asks for the sets of synonyms, in the order of their names.
    #[query(1, json)]
    fn list_synonyms(
        &self,
        cx: &Context,
        /// The `next` of the page before, at most 40 characters.
        cursor: Option<String>,
        /// Most sets wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> SynonymSets {
        let mut rows = cx.scan_all::<Sets>(SYNONYM_SETS_MAX);
        rows.retain(|it| Some(&it.0) > cursor.as_ref());
        let Page { items, next } = Page::of_rows(rows, limit.items()).map(|it| it.1);
        SynonymSets { items, next }
    }

    /// Reads all synonyms in the form in which they are matched.
    #[query(2)]
    fn read_thesaurus(&self, cx: &Context) -> SynonymTokens {
        let sets = cx.scan_all::<Sets>(SYNONYM_SETS_MAX);
        SynonymTokens::of(sets.iter().map(|it| &it.1.words[..]))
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
    pub(super) fn synonyms(&self, of: &[ScriptRun]) -> Vec<EntryMatcher> {
        let own = spaced(of);
        let wanted = format!(",{own},");
        let sets = self.lines.match_indices(&wanted).filter_map(|(at, _)| {
            self.lines[self.lines[..at].rfind('\n').map_or(0, |it| it + 1)..].lines().next()
        });
        let others = sets.flat_map(|it| it.split(',')).filter(|it| !it.is_empty() && *it != own);
        others
            .take(SYNONYMS_MAX)
            .map(|it| EntryMatcher::tokens(it.split(' ').map(str::to_owned)))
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
