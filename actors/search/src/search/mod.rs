//! Search and suggestions. The index is a view on each node; this service queries it, and checks each hit with its owner.

mod blocklist;
mod find;
mod hits;
pub mod index;
pub mod parse;
pub mod popularity;
pub mod request;
pub mod snippet;
pub mod suggest;
pub mod text;
mod thesaurus;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::{AccountClosed, Standing, StandingChanged};
use entity::Method::{Delete, Get, Put};
use entity::builtin::prelude::*;

use crate::search::blocklist::{
    BlockSuggestion, Blocklist, ListBlockedSuggestions, UnblockSuggestion,
};
use crate::search::popularity::{
    EraseSearches, ForgetSearches, ListSearches, QueryCounter, SampleOneIn, Searcher, SearcherId,
    SearchersMin, SuspendSearches, UserSearched, suggested,
};
use crate::search::request::Search;
use crate::search::suggest::Suggest;
use crate::search::thesaurus::{DeleteSynonyms, ListSynonyms, SetSynonyms, Thesaurus};

pub use parse::{Matching, ParsedQuery};
pub use snippet::SnippetPart;

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::blocklist::*;
    pub use super::popularity::*;
    pub use super::thesaurus::*;
    pub use super::types::*;
}

/// For how long browsers keep suggestions, in seconds: while a user types and deletes letters.
const SUGGESTIONS_MAX_AGE_SECONDS: u32 = 30;

pub fn service() -> Service {
    let search = Permission::of("search").read_only();
    let (blocked, list) = ("/v2/operator/blocked-suggestions/{text}", Of::Only("0"));
    let synonyms = "/v2/operator/synonyms/{name}";
    let suggest = Route::operation::<Suggest>(Get, "/v2/suggestions");
    Service::new("search")
        .entity::<Searcher>()
        .entity::<QueryCounter>()
        .entity::<Blocklist>()
        .entity::<Thesaurus>()
        .publishes::<UserSearched>()
        .searchable(suggested())
        .on(|it: &AccountClosed| vec![(SearcherId(it.user), EraseSearches { is_last: false })])
        .on(|it: &StandingChanged| {
            let is_suspended = it.standing == Standing::Suspended;
            vec![(SearcherId(it.user), SuspendSearches { is_suspended })]
        })
        .route(Route::operation::<Search>(Get, "/v2/search").anyone())
        .route(suggest.anyone().cached(SUGGESTIONS_MAX_AGE_SECONDS))
        .route(Route::query::<ListSearches>("/v2/me/searches", Of::Caller))
        .route(Route::command::<ForgetSearches>(Delete, "/v2/me/searches", Of::Caller))
        .route(
            Route::query::<ListBlockedSuggestions>("/v2/operator/blocked-suggestions", list)
                .scope(search),
        )
        .route(Route::command::<BlockSuggestion>(Put, blocked, list).scope(search))
        .route(Route::command::<UnblockSuggestion>(Delete, blocked, list).scope(search))
        .route(Route::query::<ListSynonyms>("/v2/operator/synonyms", list).scope(search))
        .route(Route::command::<SetSynonyms>(Put, synonyms, list).scope(search))
        .route(Route::command::<DeleteSynonyms>(Delete, synonyms, list).scope(search))
        .setting::<SearchersMin>()
        .setting::<SampleOneIn>()
}
