//! Service definition of search: entities, subscription, routes, and settings.

use base::accounts::api::{AccountClosed, Standing, StandingChanged};
use entity::Method::{Delete, Get, Put};
use entity::route::Of;
use entity::{Permission, Route, Service};

use crate::search::api::{
    BlockSuggestion, DeleteSynonyms, EraseSearches, ForgetSearches, ListBlockedSuggestions,
    ListSearches, ListSynonyms, SampleOneIn, SearcherId, SearchersMin, SetSynonyms,
    SuspendSearches, UnblockSuggestion, UserSearched,
};
use crate::search::blocklist::Blocklist;
use crate::search::popularity::{QueryCounter, Searcher, suggested};
use crate::search::request::Search;
use crate::search::suggest::Suggest;
use crate::search::thesaurus::Thesaurus;

/// For how long browsers keep suggestions, in seconds: while a user types and deletes letters.
const SUGGESTIONS_MAX_AGE_SECONDS: u32 = 30;

/// Entities, subscription, routes and settings of search.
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
