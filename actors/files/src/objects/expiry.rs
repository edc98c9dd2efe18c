//! Storage entity: deletion of objects and uploads by age.

use std::time::Duration;

use entity::{Handle, Never, Time, data};

use crate::objects::api::{BUCKETS_MAX, DeletedKey, ExpiryRule, UPLOADS_MAX};
use crate::objects::storage::{Cx, Storage, UploadMinutes};
use crate::objects::tables::{Bucket, Buckets, ObjectKey, Objects, Uploads};

/// How often expired objects are looked for where there are rules.
pub(super) const PERIOD: Duration = Duration::from_hours(1);

/// Most objects looked at by one command.
const PAGE: usize = 250;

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

    /// Deletes expired objects of a bucket, and yields the key behind the last one that it looked at.
    fn expire_objects(&mut self, bucket: &Bucket, from: String, cx: &mut Cx<'_>) -> Option<String> {
        let from = ObjectKey { bucket: bucket.number, key: from };
        let mut rows = cx.scan::<Objects>(&from, PAGE);
        rows.retain(|(key, _)| key.bucket == bucket.number);
        let last =
            rows.last().filter(|_| rows.len() == PAGE).map(|(key, _)| format!("{}\0", key.key));
        for (key, object) in rows {
            let age = cx.now().since(object.modified_at);
            let is_over = |it: &ExpiryRule| {
                it.is_enabled && key.key.starts_with(&it.prefix) && age >= DAY * it.days
            };
            if bucket.rules.expiry.iter().any(is_over) {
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
        let has_rules = |it: &Bucket| it.rules.expiry.iter().any(|rule| rule.is_enabled);
        let Some((found, bucket)) = buckets.into_iter().find(|(_, it)| has_rules(it)) else {
            // There were some.
            if !name.is_empty() {
                self.expire_at(cx.now() + PERIOD, cx);
            }
            return Ok(());
        };
        let from = if found == name { key } else { String::new() };
        let next = match self.expire_objects(&bucket, from, cx) {
            Some(key) => Expire { bucket: found, key },
            None => Expire { bucket: format!("{found}\0"), key: String::new() },
        };
        cx.wake_at(cx.now(), &next);
        Ok(())
    }
}
