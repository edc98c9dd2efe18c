//! Service definition of object storage: entity, subscription, setting, and routes.

use base::accounts::api::{AccountClosed, PasswordChanged};
use entity::route::Of;
use entity::{Method, Permission, Route, Service};

use crate::objects::access_keys::CreateAccessKey;
use crate::objects::api::{
    BlobsHeld, CloseStorage, CreateBucket, DeleteAllKeys, DeleteBucket, DeleteKey, ListBuckets,
    ListKeys, ReadSpace, ReadStore, ReadUsage, StorageId,
};
use crate::objects::buckets::{CreateAccountBucket, DeleteAccountBucket, ListAccountBuckets};
use crate::objects::{BlobStore, QuotaMib, ReadRecord, Storage, UploadMinutes};

/// Entity, subscription, setting, and routes of object storage.
pub fn service() -> Service {
    const BUCKET: &str = "/v2/me/buckets/{bucket}";
    const KEYS: &str = "/v2/me/access-keys";
    const ANY_BUCKETS: &str = "/v2/operator/accounts/{handle}/buckets";
    const ANY_BUCKET: &str = "/v2/operator/accounts/{handle}/buckets/{bucket}";
    let all = Permission::ALL;
    let cluster = Permission::of("cluster").metrics();
    Service::new("objects")
        .entity::<BlobStore>()
        .entity::<ReadRecord>()
        .entity::<Storage>()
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
