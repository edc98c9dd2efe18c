//! Refusals of search and suggestions.

use entity::refusals;

use crate::search::api::{
    BLOCKED_MAX, QUERY_CHARS_MAX, REMEMBERED_CHARS_MAX, SYNONYM_CHARS_MAX, SYNONYM_SETS_MAX,
    SYNONYMS_MAX,
};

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
