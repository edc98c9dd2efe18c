//! Limits and refusals of search, and the ids and replies of the blocklist and the thesaurus.

use entity::builtin::prelude::*;

#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct BlocklistId(pub u32);

#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct ThesaurusId(pub u32);

entity::key! { BlocklistId(u32) ThesaurusId(u32) }

impl ThesaurusId {
    pub const ONLY: Self = Self(0);
}

impl BlocklistId {
    pub const ONLY: Self = Self(0);
}

/// Longest query, in characters: a few sentences. Its cursor still fits into an address.
pub const QUERY_CHARS_MAX: usize = 300;

/// Longest query that is remembered and suggested, and longest entry of the blocklist, in characters: one line.
pub const REMEMBERED_CHARS_MAX: usize = 80;

/// Most suggestions for one prefix.
pub const SUGGESTIONS_MAX: usize = 10;

/// Most entries of the blocklist. Each suggestion is compared with all.
pub const BLOCKED_MAX: usize = 1_000;

/// Most sets of synonyms. Each search reads all.
pub const SYNONYM_SETS_MAX: usize = 500;

/// Most synonyms in a set, and of a word in a query. Each is another list for the engine to read.
pub const SYNONYMS_MAX: usize = 10;

/// Longest synonym and longest name of a set, in characters: a few words.
pub const SYNONYM_CHARS_MAX: usize = 40;

/// The blocklist of suggestions.
#[data(json)]
pub struct BlockedSuggestions {
    /// In alphabetical order, at most 1,000.
    pub items: Vec<String>,
}

/// The blocklist as tokens.
#[data]
pub struct BlockedPhrases {
    /// At most [`BLOCKED_MAX`], with a space before and behind each token.
    pub phrases: Vec<String>,
}

/// Some sets of synonyms.
#[data(json)]
pub struct SynonymSets {
    /// At most as many as wanted.
    pub items: Vec<SynonymSet>,
    /// Where to go on (`cursor`), when there are more; at most 40 characters.
    pub next: Option<String>,
}

/// Words or phrases that find each other.
#[data(json)]
pub struct SynonymSet {
    /// Its name, at most 40 characters.
    pub name: String,
    /// At most 10.
    pub words: Vec<String>,
    /// When it was first set.
    pub created_at: Time,
}

/// All synonyms as tokens. Every search decodes them, so they are one text.
#[data]
pub struct SynonymTokens {
    /// At most [`SYNONYM_SETS_MAX`] lines, with a comma before and behind each synonym, and spaces between its tokens.
    pub lines: String,
}

refusals! {
    /// Why nothing is searched.
    pub SearchError {
        QueryEmpty => 422 "search_query_empty" "The query has no word to look for; give one, or an author, a tag or a conversation.",
        QuerySize { chars: u64 } => 422 "search_query_size" "The query has {chars} characters; use at most {QUERY_CHARS_MAX}.",
        Cursor => 422 "invalid_input" "The cursor is of another search; send the fields of the page before.",
        Unavailable => 503 "search_unavailable" "No search index answers. Try again later, unless the operator has turned search off.",
        Filter => 422 "search_filter" "A filter in the query is invalid. Write from:handle, has:media (or image, video, poll, link, file), or a day as in before:2026-01-31.",
    }

    /// Why a set of synonyms is not stored.
    pub SynonymError {
        Invalid => 422 "synonyms_invalid" "Give a name and 2 to {SYNONYMS_MAX} words or phrases, each of at most {SYNONYM_CHARS_MAX} characters.",
        Full => 409 "synonyms_full" "There are {SYNONYM_SETS_MAX} sets of synonyms; delete one first.",
        #[retired]
        NotFinalized => 409 "synonyms_not_finalized" "Synonyms can be set after `roost finalize`.",
    }

    /// Why a text is not put on the blocklist.
    pub BlockSuggestionError {
        Text => 422 "blocked_suggestion_text" "Give a word or a phrase of at most {REMEMBERED_CHARS_MAX} characters.",
        Full => 409 "blocked_suggestions_full" "The blocklist has {BLOCKED_MAX} entries; remove one first.",
    }
}
