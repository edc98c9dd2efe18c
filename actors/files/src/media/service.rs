//! Service definition of uploaded files: entity, events, subscription, and routes.
//!
//! Uploads and downloads are no routes but an adapter of the gateway, because their bodies are streams. Moderation registers
//! the route of `SignPicture`, together with the access rule.

use base::accounts::api::AccountClosed;
use entity::route::Of;
use entity::search::Searchable;
use entity::{Method, Route, Service};

use crate::media::api::{
    DeleteAllFiles, DeleteFile, DescribeFile, FileAdded, FileDeleted, FileReady, FileRefused,
    Libraries, LibraryId, ListFiles, ReadFile, VideoUploaded,
};
use crate::media::library::document;
use crate::media::{Files, Library, edit_profile};

/// Entity, events, subscription, routes of uploaded files.
pub fn service() -> Service {
    let (one, me) = ("/v2/me/files/{file}", Of::Caller);
    Service::new("media")
        .needs("accounts")
        .entity::<Library>()
        .searchable(Searchable::rows::<Libraries, Files>(document))
        .publishes::<FileAdded>()
        .publishes::<FileReady>()
        .publishes::<VideoUploaded>()
        .publishes::<FileRefused>()
        .publishes::<FileDeleted>()
        .on(|it: &AccountClosed| vec![(LibraryId(it.user), DeleteAllFiles { is_last: false })])
        .route(edit_profile::route())
        .route(Route::query::<ListFiles>("/v2/me/files", me))
        .route(Route::query::<ReadFile>(one, me))
        .route(Route::command::<DescribeFile>(Method::Put, one, me))
        .route(Route::command::<DeleteFile>(Method::Delete, one, me))
}
