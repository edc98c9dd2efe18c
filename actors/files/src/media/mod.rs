//! Uploaded files: pictures in several sizes, and files of any other type.
//!
//! The bytes are objects in the storage of their owner. A library says what they are. A file waits until a worker has
//! scanned it and made its sizes; until then only its owner sees that it is there.

mod edit_profile;
pub mod library;
mod migration;
mod signing;
pub mod size;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::builtin::prelude::*;
use entity::search::Searchable;

use crate::media::library::{
    DeleteAllFiles, DeleteFile, DescribeFile, ListFiles, ReadFile, document,
};
use crate::media::types::{
    FileAdded, FileDeleted, FileReady, FileRefused, LibraryId, VideoUploaded,
};

pub use library::{Files, MediaLibrary, Uses};

pub mod api {
    pub use super::library::*;
    pub use super::migration::*;
    pub use super::signing::*;
    pub use super::size::*;
    pub use super::types::*;
}

/// Entity, events, subscription, routes of uploaded files.
pub fn service() -> Service {
    let (one, me) = ("/v2/me/files/{file}", Of::Caller);
    Service::new("media")
        .needs("accounts")
        .entity::<MediaLibrary>()
        .searchable(Searchable::rows::<MediaLibrary, Files>(document))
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
