//! Object storage: buckets and objects of each account, and the blobs that hold their bytes.

mod types;

pub mod access_keys;
pub mod blob_store;
pub mod buckets;
pub mod reads;
pub mod storage;
mod uploads;
pub mod versions;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::{AccountClosed, PasswordChanged};
use entity::builtin::prelude::*;

use crate::objects::access_keys::{CreateAccessKey, DeleteAllKeys, DeleteKey, ListKeys};
use crate::objects::blob_store::{ReadSpace, ReadStore};
use crate::objects::buckets::{
    CreateAccountBucket, CreateBucket, DeleteAccountBucket, DeleteBucket, ListAccountBuckets,
    ListBuckets,
};
use crate::objects::reads::ReadRecord;
use crate::objects::storage::{BlobsHeld, CloseStorage, QuotaMib, ReadUsage};
use crate::objects::types::StorageId;

pub use blob_store::BlobStoreRegistration;
pub use storage::{AccountStorage, UploadMinutes};

pub mod api {
    pub use super::access_keys::*;
    pub use super::blob_store::*;
    pub use super::buckets::*;
    pub use super::reads::*;
    pub use super::storage::*;
    pub use super::types::*;
    pub use super::uploads::*;
    pub use super::versions::*;
}

/// Entity, subscription, setting, and routes of object storage.
pub fn service() -> Service {
    const BUCKET: &str = "/v2/me/buckets/{bucket}";
    const KEYS: &str = "/v2/me/access-keys";
    const ANY_BUCKETS: &str = "/v2/operator/accounts/{handle}/buckets";
    const ANY_BUCKET: &str = "/v2/operator/accounts/{handle}/buckets/{bucket}";
    let all = Permission::ALL;
    let cluster = Permission::of("cluster").metrics();
    Service::new("objects")
        .entity::<BlobStoreRegistration>()
        .entity::<ReadRecord>()
        .entity::<AccountStorage>()
        .publishes::<BlobsHeld>()
        .setting::<QuotaMib>()
        .setting::<UploadMinutes>()
        .on(|it: &AccountClosed| vec![(StorageId(it.user), CloseStorage { is_last: false })])
        .on(|it: &PasswordChanged| {
            if it.keep_access_keys {
                Vec::new()
            } else {
                vec![(StorageId(it.user), DeleteAllKeys {})]
            }
        })
        .route(Route::query::<ReadUsage>("/v2/me/storage", Of::Caller))
        .route(Route::query::<ListBuckets>("/v2/me/buckets", Of::Caller))
        .route(Route::command::<CreateBucket>(Method::Put, BUCKET, Of::Caller))
        .route(Route::command::<DeleteBucket>(Method::Delete, BUCKET, Of::Caller))
        .route(Route::operation::<ListAccountBuckets>(Method::Get, ANY_BUCKETS).scope(all))
        .route(Route::operation::<CreateAccountBucket>(Method::Put, ANY_BUCKET).scope(all))
        .route(Route::operation::<DeleteAccountBucket>(Method::Delete, ANY_BUCKET).scope(all))
        .route(Route::query::<ReadStore>("/v2/operator/blob-store", Of::Only("0")).scope(cluster))
        .route(
            Route::query::<ReadSpace>("/v2/operator/blob-store/space", Of::Only("0"))
                .scope(cluster),
        )
        .route(Route::query::<ListKeys>(KEYS, Of::Caller))
        .route(Route::operation::<CreateAccessKey>(Method::Post, KEYS).creates())
        .route(Route::command::<DeleteKey>(
            Method::Delete,
            "/v2/me/access-keys/{access_key_id}",
            Of::Caller,
        ))
}
