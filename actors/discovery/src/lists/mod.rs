//! Lists: sets of users, followed or not, whose posts a user reads as one feed.

mod owner;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::builtin::prelude::*;

use crate::lists::owner::{
    AddToList, DeleteAllLists, DeleteList, ListFeed, ListMembers, ListOwner, ListOwnerId, NewList,
    RemoveMember, RenameList, ShowLists, blocked,
};

pub mod api {
    pub use super::owner::*;
}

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
