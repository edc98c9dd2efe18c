//! Storage entity: deletion of objects, versions and uploads by age.

use std::time::Duration;

use entity::{Handle, Id, Never, Time, data};

use crate::objects::api::{
    BUCKETS_MAX, DeletedKey, Expiration, LifecycleFilter, LifecycleRule, Object, UPLOADS_MAX,
};
use crate::objects::buckets::find_bucket;
use crate::objects::options::enabled_rules;
use crate::objects::storage::{Cx, Storage, UploadMinutes};
use crate::objects::tables::{
    Bucket, Buckets, ObjectKey, Objects, Uploads, Version, VersionKey, Versions,
};
use crate::objects::version_lists::is_latest_marker;
use crate::objects::versions::earlier;

/// How often expired objects are looked for where there are rules.
pub(super) const PERIOD: Duration = Duration::from_hours(1);

/// Most objects or versions looked at by one command.
const EXPIRY_PAGE: usize = 250;

const DAY: Duration = Duration::from_hours(24);

/// Deletes what has expired, page by page.
#[data]
#[derive(Default)]
pub struct Expire {
    /// Where the page begins: the bucket, at most 63 characters.
    pub bucket: String,
    /// The key in it, at most 1,024 bytes.
    pub key: String,
}

/// Removes the versions and delete markers of a bucket that have expired, page by page.
#[data]
pub struct ExpireVersions {
    /// The bucket, at most 63 characters.
    pub bucket: String,
    /// The last one of the page before.
    pub after: Option<PassedVersion>,
}

/// A version that was looked at.
#[data]
pub struct PassedVersion {
    /// The key of its object, at most 1,024 bytes.
    pub key: String,
    /// Its id.
    pub version: Id,
    /// When it replaced the version before it.
    pub modified_at: Time,
    /// How many noncurrent versions of the object were looked at, with it.
    pub noncurrent: u32,
}

/// An upload to which no part comes for so long is aborted.
pub(super) fn upload_ttl(cx: &Cx<'_>) -> Duration {
    Duration::from_mins(cx.setting::<UploadMinutes>())
}

impl Storage {
    /// Looks for what has expired at this time, or earlier.
    pub(super) fn expire_at(&mut self, at: Time, cx: &mut Cx<'_>) {
        if self.expires_at.is_none_or(|it| at < it) {
            self.expires_at = Some(at);
            cx.wake_at(at, &Expire::default());
        }
    }

    /// Aborts uploads that have expired, and sets a wake-up for the next one.
    fn expire_uploads(&mut self, cx: &mut Cx<'_>) {
        let ttl = upload_ttl(cx);
        let mut next = None::<Time>;
        for (upload, row) in cx.scan_all::<Uploads>(UPLOADS_MAX) {
            let at = row.changed_at + ttl;
            if at <= cx.now() {
                self.abort(upload, cx);
            } else {
                next = Some(next.map_or(at, |it| it.min(at)));
            }
        }
        if let Some(next) = next {
            self.expire_at(next, cx);
        }
    }

    /// Aborts the uploads of a bucket that began too long ago.
    fn abort_old_uploads(&mut self, bucket: &str, rules: &[LifecycleRule], cx: &mut Cx<'_>) {
        for (upload, row) in cx.scan_all::<Uploads>(UPLOADS_MAX) {
            let is_over = |rule: &LifecycleRule| {
                row.place.key.starts_with(&rule.filter.prefix)
                    && rule.upload_days.is_some_and(|it| cx.now().since(row.begun_at) >= DAY * it)
            };
            if row.place.bucket == bucket && rules.iter().any(is_over) {
                self.abort(upload, cx);
            }
        }
    }

    /// Deletes expired objects of a bucket, and yields the key behind the last one that it looked at.
    fn expire_objects(
        &mut self,
        bucket: &Bucket,
        rules: &[LifecycleRule],
        from: String,
        cx: &mut Cx<'_>,
    ) -> Option<String> {
        let from = ObjectKey { bucket: bucket.number, key: from };
        let mut rows = cx.scan::<Objects>(&from, EXPIRY_PAGE);
        rows.retain(|(key, _)| key.bucket == bucket.number);
        let last = rows
            .last()
            .filter(|_| rows.len() == EXPIRY_PAGE)
            .map(|(key, _)| format!("{}\0", key.key));
        for (key, object) in rows {
            let is_over = |it: &LifecycleRule| {
                it.filter.selects(&key.key, Some(&object)) && it.is_over(object.modified_at, cx)
            };
            if rules.iter().any(is_over) {
                self.delete(bucket, DeletedKey { key: key.key, version: None }, cx);
            }
        }
        last
    }
}

impl Handle<Expire> for Storage {
    fn handle(&mut self, expire: Expire, cx: &mut Cx<'_>) -> Result<(), Never> {
        let Expire { bucket: name, key } = expire;
        if name.is_empty() {
            // An earlier wake-up has taken its place.
            if self.expires_at.is_none_or(|it| it > cx.now()) {
                return Ok(());
            }
            self.expires_at = None;
            self.expire_uploads(cx);
        }
        let buckets = cx.scan::<Buckets>(&name, BUCKETS_MAX);
        let with_rules = |(name, bucket): (String, Bucket)| {
            let rules = enabled_rules(&name, &bucket, cx);
            (!rules.is_empty()).then_some((name, bucket, rules))
        };
        let Some((found, bucket, rules)) = buckets.into_iter().find_map(with_rules) else {
            // There were some.
            if !name.is_empty() {
                self.expire_at(cx.now() + PERIOD, cx);
            }
            return Ok(());
        };
        let from = if found == name { key } else { String::new() };
        if from.is_empty() && rules.iter().any(|it| it.upload_days.is_some()) {
            self.abort_old_uploads(&found, &rules, cx);
        }
        match self.expire_objects(&bucket, &rules, from, cx) {
            Some(key) => cx.wake_at(cx.now(), &Expire { bucket: found, key }),
            None => cx.wake_at(cx.now(), &ExpireVersions { bucket: found, after: None }),
        }
        Ok(())
    }
}

impl Handle<ExpireVersions> for Storage {
    fn handle(&mut self, expire: ExpireVersions, cx: &mut Cx<'_>) -> Result<(), Never> {
        let ExpireVersions { bucket: name, mut after } = expire;
        let (mut rows, mut rules) = (Vec::new(), Vec::new());
        if let Some(bucket) = find_bucket(&name, cx) {
            let object = |key: &str| ObjectKey { bucket: bucket.number, key: key.to_owned() };
            let from = match &after {
                Some(it) => VersionKey::behind(object(&it.key), it.version),
                None => VersionKey::first(object("")),
            };
            (rows, rules) =
                (cx.scan::<Versions>(&from, EXPIRY_PAGE), enabled_rules(&name, &bucket, cx));
            rows.retain(|(key, _)| key.object.bucket == bucket.number);
        }

        // Later versions may have been deleted since the page before.
        after = after.filter(|_| rows.first().is_some_and(|(key, _)| !is_latest_marker(key, cx)));
        for (key, version) in &rows {
            let later = match after.filter(|it| it.key == key.object.key) {
                Some(it) => Some((it.modified_at, it.noncurrent)),
                None => cx.get::<Objects>(&key.object).map(|it| (it.modified_at, 0)),
            };
            if rules.iter().any(|it| it.removes(key, version, later, cx)) {
                self.remove_version(key, version, cx);
            }
            after = Some(PassedVersion {
                key: key.object.key.clone(),
                version: key.version(),
                modified_at: version.modified_at(),
                noncurrent: later.map_or(0, |(_, noncurrent)| noncurrent.saturating_add(1)),
            });
        }
        if rows.len() == EXPIRY_PAGE {
            cx.wake_at(cx.now(), &ExpireVersions { bucket: name, after });
        } else {
            cx.wake_at(cx.now(), &Expire::behind(&name));
        }
        Ok(())
    }
}

impl Expire {
    /// Goes on with the bucket behind this one.
    fn behind(bucket: &str) -> Self {
        Self { bucket: format!("{bucket}\0"), key: String::new() }
    }
}

impl LifecycleRule {
    /// Whether the time is over of what was stored then.
    fn is_over(&self, modified_at: Time, cx: &Cx<'_>) -> bool {
        match self.expiration {
            Some(Expiration::Days(days)) => cx.now().since(modified_at) >= DAY * days,
            Some(Expiration::Date(date)) => cx.now() >= date,
            Some(Expiration::Markers(_)) | None => false,
        }
    }

    /// Whether it removes a version. `later` is when that was replaced, and how many noncurrent versions are later;
    /// without it, it is the delete marker that stands for its object.
    fn removes(
        &self,
        key: &VersionKey,
        version: &Version,
        later: Option<(Time, u32)>,
        cx: &Cx<'_>,
    ) -> bool {
        let object = if let Version::Object(object) = version { Some(object) } else { None };
        if !self.filter.selects(&key.object.key, object) {
            return false;
        }
        if let Some((replaced_at, later)) = later {
            return self.noncurrent.is_some_and(|it| {
                cx.now().since(replaced_at) >= DAY * it.days && later >= it.kept.unwrap_or(0)
            });
        }
        let is_over = self.expiration == Some(Expiration::Markers(true))
            || self.is_over(version.modified_at(), cx);
        is_over && object.is_none() && earlier(&key.object, 2, cx).len() == 1
    }
}

impl LifecycleFilter {
    /// Whether it selects an object, or a delete marker, which has no tags and no bytes.
    fn selects(&self, key: &str, object: Option<&Object>) -> bool {
        let size = object.map_or(0, |it| it.size);
        key.starts_with(&self.prefix)
            && self.tags.iter().all(|tag| object.is_some_and(|it| it.tags.contains(tag)))
            && self.above_bytes.is_none_or(|it| size > it)
            && self.below_bytes.is_none_or(|it| size < it)
    }
}
