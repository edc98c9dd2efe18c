//! Service definition of lists: entities, subscriptions, and routes.

use base::accounts::api::AccountClosed;
use entity::route::Of;
use entity::{Method, Route, Service};

use crate::lists::ListOwner;
use crate::lists::api::{DeleteAllLists, DeleteList, ListOwnerId, RemoveMember, RenameList};
use crate::lists::operations::{AddToList, ListFeed, ListMembers, NewList, ShowLists};
use crate::lists::owner::blocked;

/// Entities, subscriptions, routes of lists.
pub fn service() -> Service {
    const LIST: &str = "/v2/me/lists/{list}";
    const MEMBER: &str = "/v2/me/lists/{list}/members/{user}";
    Service::new("lists")
        .entity::<ListOwner>()
        .on(|it: &AccountClosed| vec![(ListOwnerId(it.user), DeleteAllLists { is_last: false })])
        .on(blocked)
        .route(Route::operation::<ShowLists>(Method::Get, "/v2/me/lists").named("MyLists"))
        .route(
            Route::operation::<NewList>(Method::Post, "/v2/me/lists").named("CreateList").creates(),
        )
        .route(Route::command::<RenameList>(Method::Put, LIST, Of::Caller))
        .route(Route::command::<DeleteList>(Method::Delete, LIST, Of::Caller))
        .route(Route::operation::<ListFeed>(Method::Get, "/v2/me/lists/{list}/feed"))
        .route(Route::operation::<ListMembers>(Method::Get, "/v2/me/lists/{list}/members"))
        .route(Route::operation::<AddToList>(Method::Put, MEMBER))
        .route(Route::command::<RemoveMember>(Method::Delete, MEMBER, Of::Caller))
}
