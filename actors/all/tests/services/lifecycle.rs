//! Lifecycle rules of buckets, as days pass.

use std::time::Duration;

use actors::accounts::api::UserId;
use actors::objects::api::{
    BeginUpload, BucketOption, CreateBucket, DeleteIfError, DeleteIfUnchanged, DeleteObjects,
    DeletedKey, Expiration, FindUpload, LifecycleFilter, LifecycleRule, ListVersions, NewBody,
    NoncurrentExpiration, ObjectPlace, ObjectPrecondition, PageVersions, PutObject, ReadUsage,
    SetOption, StorageId, UploadId, Versioning,
};
use entity::Id;

use crate::world::World;

const OWNER: StorageId = StorageId(UserId(Id(1)));

pub(crate) const BUCKET: &str = "box";

/// A day, and the hour within which rules are applied.
const DAY: Duration = Duration::from_hours(25);

/// A bucket with versions and a rule.
fn bucket(rule: LifecycleRule) -> World {
    let mut world = World::new(1);
    world.call(&OWNER, &CreateBucket { bucket: BUCKET.into() }).expect("it is new");
    let rules = vec![LifecycleRule { is_enabled: true, ..rule }];
    for option in [BucketOption::Versioning(Versioning::On), BucketOption::Lifecycle(rules)] {
        world.call(&OWNER, &SetOption { bucket: BUCKET.into(), option }).expect("it is there");
    }
    world
}

fn place(key: &str) -> ObjectPlace {
    ObjectPlace { bucket: BUCKET.into(), key: key.into() }
}

pub(crate) fn begin_upload(upload: UploadId, key: &str) -> BeginUpload {
    let (headers, metadata, tags, checksum, length) = Default::default();
    BeginUpload { upload, place: place(key), headers, metadata, tags, checksum, length }
}

/// The text is the object's `ETag` too.
pub(crate) fn put_object(key: &str, text: &str) -> PutObject {
    let (headers, metadata, tags, checksum) = Default::default();
    let (place, body, etag) = (place(key), NewBody::Inline(text.into()), text.into());
    PutObject {
        place,
        body,
        etag,
        headers,
        metadata,
        tags,
        checksum,
        condition: ObjectPrecondition::Any,
    }
}

fn put(world: &mut World, key: &str, text: &str) -> Id {
    let put = put_object(key, text);
    world.call(&OWNER, &put).expect("there is room").version.expect("versions are kept")
}

/// All versions as `key=text`; a delete marker has no text.
fn versions(world: &mut World) -> Vec<String> {
    let list =
        ListVersions { bucket: BUCKET.into(), prefix: String::new(), after: None, limit: 1_000 };
    let page = world.ask(&OWNER, &PageVersions { list, after_version: None });
    let versions = page.expect("it is there").versions.into_iter();
    versions.map(|it| format!("{}={}", it.object.key, it.object.etag)).collect()
}

#[test]
fn versions_expire_after_they_were_replaced_and_the_latest_stay() {
    let noncurrent = Some(NoncurrentExpiration { days: 2, kept: Some(1) });
    let mut world = bucket(LifecycleRule { noncurrent, ..LifecycleRule::default() });
    // More objects than one command examines.
    for number in 0..600 {
        put(&mut world, "a", &number.to_string());
    }
    put(&mut world, "b", "old");
    world.pass(DAY);
    assert_eq!(versions(&mut world).len(), 601);
    put(&mut world, "b", "mid");
    put(&mut world, "b", "new");
    world.pass(DAY);
    assert_eq!(versions(&mut world), ["a=599", "a=598", "b=new", "b=mid", "b=old"]);
    world.pass(DAY);
    assert_eq!(versions(&mut world), ["a=599", "a=598", "b=new", "b=mid"]);
    assert_eq!(world.ask(&OWNER, &ReadUsage {}).unwrap().used_bytes, 12);
}

#[test]
fn a_delete_marker_goes_when_it_hides_nothing() {
    let noncurrent = Some(NoncurrentExpiration { days: 2, kept: None });
    let expiration = Some(Expiration::Markers(true));
    let mut world = bucket(LifecycleRule { noncurrent, expiration, ..LifecycleRule::default() });
    put(&mut world, "a", "gone");
    put(&mut world, "b", "stays");
    let objects = vec![DeletedKey { key: "a".into(), version: None }];
    world.call(&OWNER, &DeleteObjects { bucket: BUCKET.into(), objects }).unwrap();
    world.pass(DAY);
    assert_eq!(versions(&mut world), ["a=", "a=gone", "b=stays"]);
    world.pass(DAY);
    assert_eq!(versions(&mut world), ["b=stays"]);
}

#[test]
fn rules_select_objects_and_uploads() {
    let filter = LifecycleFilter {
        prefix: "tmp/".into(),
        above_bytes: Some(4),
        ..LifecycleFilter::default()
    };
    let (expiration, upload_days) = (Some(Expiration::Days(1)), Some(1));
    let mut world =
        bucket(LifecycleRule { filter, expiration, upload_days, ..LifecycleRule::default() });
    for (key, text) in [("keep", "large"), ("tmp/a", "large"), ("tmp/b", "tiny")] {
        put(&mut world, key, text);
    }
    let uploads = [(1, "keep"), (2, "tmp/c")].map(|(number, key)| {
        let upload = UploadId(Id(number));
        world.call(&OWNER, &begin_upload(upload, key)).unwrap();
        FindUpload { upload }
    });
    world.pass(DAY);
    assert_eq!(versions(&mut world), ["keep=large", "tmp/a=", "tmp/a=large", "tmp/b=tiny"]);
    assert_eq!(uploads.map(|it| world.ask(&OWNER, &it).is_ok()), [true, false]);
}

#[test]
fn an_object_that_was_replaced_since_it_was_read_is_not_deleted() {
    let mut world = bucket(LifecycleRule::default());
    let read = put(&mut world, "a", "same");
    put(&mut world, "a", "same");
    let object = DeletedKey { key: "a".into(), version: None };
    let deleted = world.call(&OWNER, &DeleteIfUnchanged { bucket: BUCKET.into(), object, read });
    assert_eq!(deleted, Err(DeleteIfError::Changed));
}
