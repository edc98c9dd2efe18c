//! Buckets of a storage: creation, options, lifecycle expiry, and import from a backup.

use std::time::Duration;

use base::accounts::api::{FindOwner, FindOwnerError, HandleName};
use entity::builtin::prelude::*;

use crate::objects::storage::{
    AccountStorage, BlobKind, BucketImport, BucketRow, Buckets, Cx, GRACE, Hashes, Imports, Joined,
    ObjectKey, Objects, Options, OverQuota, PartKey, PartRow, Parts, StoredObjectVersion,
    Unreferenced, Uploads, VersionKey, Versions, find_bucket, remove_bucket, upload_ttl,
};
use crate::objects::types::{
    BUCKETS_MAX, BlobRef, BucketError, BucketOptions, BucketRules, CorsRule, CreateBucketError,
    DeleteBucketError, Expiration, ExpiryRule, ImportBucketError, LifecycleFilter, LifecycleRule,
    NewBody, Object, ObjectContent, SetOptionError, StorageId, StoredBlob, TextPair, UPLOADS_MAX,
    Versioning, is_service_bucket,
};
use crate::objects::versions::{DeletedKey, earlier, is_latest_marker};

/// Most characters of a bucket name, and fewest. Source: S3.
const NAME_CHARS: std::ops::RangeInclusive<usize> = 3..=63;

impl AccountStorage {
    /// A bucket by its name. Those of services exist once something is put into them.
    pub(super) fn open_bucket(&mut self, name: &str, cx: &mut Cx<'_>) -> Option<BucketRow> {
        let found = cx.get::<Buckets>(&name.to_owned());
        if found.is_some() || !is_service_bucket(name) {
            return found;
        }
        Some(self.add_bucket(name, cx))
    }

    fn add_bucket(&mut self, name: &str, cx: &mut Cx<'_>) -> BucketRow {
        self.buckets += 1;
        let rules = BucketRules::default();
        let bucket = BucketRow { number: self.buckets, created_at: cx.now(), rules };
        cx.put::<Buckets>(&name.to_owned(), &bucket);
        bucket
    }
}

/// Creates a bucket.
#[data(json)]
pub struct CreateBucket {
    /// Its name, at least 3 and at most 63 characters. Other accounts may have one of the same name.
    pub bucket: String,
}

/// Deletes a bucket that is empty.
#[data(json)]
pub struct DeleteBucket {
    /// Its name, at most 63 characters.
    pub bucket: String,
}

/// As [`DeleteBucket`], and aborts the uploads to it in the same transaction.
#[data(release = 5)]
pub struct DeleteBucketWithUploads(pub DeleteBucket);

/// All buckets, by name.
#[data(json)]
pub struct BucketList {
    /// At most 100.
    #[serde(rename = "items")]
    pub buckets: Vec<BucketView>,
}

/// A bucket.
#[data(json)]
pub struct BucketView {
    /// Its name, at most 63 characters.
    pub name: String,
    /// When it was created.
    pub created_at: Time,
    /// What holds for its objects.
    pub rules: BucketRules,
}

/// Whether a name follows the rules of S3, which make it a part of a host name.
pub fn is_name(name: &str) -> bool {
    let is_edge =
        |it: Option<char>| it.is_some_and(|it| it.is_ascii_lowercase() || it.is_ascii_digit());
    let is_inner = |it: char| is_edge(Some(it)) || it == '.' || it == '-';
    NAME_CHARS.contains(&name.len())
        && name.chars().all(is_inner)
        && is_edge(name.chars().next())
        && is_edge(name.chars().last())
        && !name.contains("..")
}

/// Checks that a bucket of a name can be added.
fn check_new_bucket(name: &str, cx: &Cx<'_>) -> Result<(), CreateBucketError> {
    if !is_name(name) {
        return Err(CreateBucketError::Name);
    }
    if find_bucket(name, cx).is_some() {
        return Err(CreateBucketError::Exists);
    }
    if cx.scan_all::<Buckets>(BUCKETS_MAX).len() == BUCKETS_MAX {
        return Err(CreateBucketError::Full);
    }
    Ok(())
}

#[handlers(buckets)]
impl AccountStorage {
    #[command(1)]
    fn create_bucket(
        &mut self,
        CreateBucket { bucket }: CreateBucket,
        cx: &mut Context,
    ) -> Result<(), CreateBucketError> {
        check_new_bucket(&bucket, cx)?;

        self.add_bucket(&bucket, cx);
        Ok(())
    }

    #[command(2, frees_space)]
    fn delete_bucket(
        &mut self,
        delete: DeleteBucket,
        cx: &mut Context,
    ) -> Result<(), DeleteBucketError> {
        let bucket = find_bucket(&delete.bucket, cx).ok_or(DeleteBucketError::Unknown)?;
        let first = ObjectKey { bucket: bucket.number, key: String::new() };
        let is_here = |key: &ObjectKey| key.bucket == bucket.number;
        let has_objects = cx.scan::<Objects>(&first, 1).iter().any(|(key, _)| is_here(key));
        let versions = cx.scan::<Versions>(&VersionKey::first(first), 1);
        let has_versions = versions.iter().any(|(key, _)| is_here(&key.object));
        let uploads = cx.scan_all::<Uploads>(UPLOADS_MAX);
        let has_uploads = uploads.iter().any(|(_, it)| it.place.bucket == delete.bucket);
        if has_objects || has_versions || has_uploads {
            return Err(DeleteBucketError::NotEmpty);
        }

        remove_bucket(&delete.bucket, cx);
        Ok(())
    }

    #[command(34, frees_space)]
    fn delete_bucket_with_uploads(
        &mut self,
        DeleteBucketWithUploads(delete): DeleteBucketWithUploads,
        cx: &mut Context,
    ) -> Result<(), DeleteBucketError> {
        for (upload, row) in cx.scan_all::<Uploads>(UPLOADS_MAX) {
            if row.place.bucket == delete.bucket {
                self.abort(upload, cx);
            }
        }
        self.delete_bucket(delete, cx)
    }

    /// Asks for all buckets.
    #[query(1, json)]
    fn list_buckets(&self, cx: &Context) -> BucketList {
        let mut buckets = cx.scan_all::<Buckets>(BUCKETS_MAX);
        buckets.retain(|(name, _)| !is_service_bucket(name));
        BucketList { buckets: buckets.into_iter().map(|(name, it)| it.view(name)).collect() }
    }

    /// Reads one bucket.
    #[query(2)]
    fn read_bucket(
        &self,
        cx: &Context,
        /// Its name, at most 63 characters.
        bucket: String,
    ) -> Result<BucketView, BucketError> {
        Ok(find_bucket(&bucket, cx).ok_or(BucketError::Unknown)?.view(bucket))
    }

    /// Replaces one option of a bucket, and leaves the others.
    #[command(24)]
    fn set_option(
        &mut self,
        cx: &mut Context,
        /// Its name, at most 63 characters.
        bucket: String,
        /// The option with its new value.
        option: BucketOption,
    ) -> Result<(), SetOptionError> {
        let mut row = find_bucket(&bucket, cx).ok_or(SetOptionError::Unknown)?;
        let before = cx.get::<Options>(&bucket).unwrap_or_default();
        let mut options = before.clone();
        match option {
            BucketOption::Versioning(versioning) => row.rules.versioning = versioning,
            BucketOption::Cors(rules) => {
                (options.cors_names, row.rules.cors) =
                    rules.into_iter().map(|it| (it.name, it.rule)).unzip();
                if options.cors_names.iter().all(Option::is_none) {
                    options.cors_names.clear();
                }
            }
            // Rules that only delete by prefix and age are stored in the row of the bucket.
            BucketOption::Lifecycle(rules) => {
                (row.rules.expiry, options.lifecycle) =
                    match rules.iter().map(LifecycleRule::as_expiry).collect() {
                        Some(expiry) => (expiry, Vec::new()),
                        None => (Vec::new(), rules),
                    };
            }
            BucketOption::Policy(policy) => options.policy = policy,
            BucketOption::Tags(tags) => options.tags = tags,
        }

        cx.put::<Buckets>(&bucket, &row);
        if options != before {
            cx.put::<Options>(&bucket, &options);
        }
        if !enabled_rules(&bucket, &row, cx).is_empty() {
            self.expire_at(cx.now() + PERIOD, cx);
        }
        Ok(())
    }

    /// Reads the options of a bucket, with all its lifecycle rules.
    #[query(15)]
    fn read_options(
        &self,
        cx: &Context,
        /// Its name, at most 63 characters.
        bucket: String,
    ) -> Result<BucketOptions, BucketError> {
        let row = find_bucket(&bucket, cx).ok_or(BucketError::Unknown)?;
        Ok(options(&bucket, &row, cx))
    }

    /// Deletes what has expired, page by page.
    #[command(20, frees_space)]
    #[derive(Default)]
    fn expire(
        &mut self,
        cx: &mut Context,
        /// Where the page begins: the bucket, at most 63 characters.
        bucket: String,
        /// The key in it, at most 1,024 bytes.
        key: String,
    ) {
        if bucket.is_empty() {
            // Ignores a wake-up that an earlier one has superseded.
            if self.expires_at.is_none_or(|it| it > cx.now()) {
                return;
            }
            self.expires_at = None;
            self.expire_uploads(cx);
        }
        let buckets = cx.scan::<Buckets>(&bucket, BUCKETS_MAX);
        let with_rules = |(found, row): (String, BucketRow)| {
            let rules = enabled_rules(&found, &row, cx);
            (!rules.is_empty()).then_some((found, row, rules))
        };
        let Some((found, row, rules)) = buckets.into_iter().find_map(with_rules) else {
            // A named bucket means that this pass has found rules, so another pass is scheduled.
            if !bucket.is_empty() {
                self.expire_at(cx.now() + PERIOD, cx);
            }
            return;
        };
        let from = if found == bucket { key } else { String::new() };
        if from.is_empty() && rules.iter().any(|it| it.upload_days.is_some()) {
            self.abort_old_uploads(&found, &rules, cx);
        }
        match self.expire_objects(&row, &rules, from, cx) {
            Some(key) => cx.wake_at(cx.now(), &Expire { bucket: found, key }),
            None => cx.wake_at(cx.now(), &ExpireVersions { bucket: found, after: None }),
        }
    }

    /// Removes the versions and delete markers of a bucket that have expired, page by page.
    #[command(27, frees_space)]
    fn expire_versions(
        &mut self,
        cx: &mut Context,
        /// The bucket, at most 63 characters.
        bucket: String,
        /// The last version of the previous page.
        mut after: Option<ExpiryScanCursor>,
    ) {
        let (mut rows, mut rules) = (Vec::new(), Vec::new());
        if let Some(row) = find_bucket(&bucket, cx) {
            let object = |key: &str| ObjectKey { bucket: row.number, key: key.to_owned() };
            let from = match &after {
                Some(it) => VersionKey::behind(object(&it.key), it.version),
                None => VersionKey::first(object("")),
            };
            (rows, rules) =
                (cx.scan::<Versions>(&from, EXPIRY_PAGE), enabled_rules(&bucket, &row, cx));
            rows.retain(|(key, _)| key.object.bucket == row.number);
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
            after = Some(ExpiryScanCursor {
                key: key.object.key.clone(),
                version: key.version(),
                modified_at: version.modified_at(),
                noncurrent: later.map_or(0, |(_, noncurrent)| noncurrent.saturating_add(1)),
            });
        }
        if rows.len() == EXPIRY_PAGE {
            cx.wake_at(cx.now(), &ExpireVersions { bucket, after });
        } else {
            cx.wake_at(cx.now(), &Expire::behind(&bucket));
        }
    }

    /// Takes a step in the import of a bucket. Each step can be repeated.
    #[command(40)]
    fn import_bucket(
        &mut self,
        cx: &mut Context,
        /// Names the import. The blobs that are written for it have later ids.
        id: Id,
        /// The name that the bucket is to get, at most 63 characters.
        bucket: String,
        step: BucketImportStep,
    ) -> Result<(), ImportBucketError> {
        let expire = |from| ImportBucket {
            id,
            bucket: bucket.clone(),
            step: BucketImportStep::Expire(from),
        };
        let lease = |number, seconds: u32, cx: &mut Cx<'_>| {
            let until = cx.now() + Duration::from_secs(seconds.into());
            cx.put::<Imports>(&id, &BucketImport { number, until });
            cx.wake_at(until, &expire(String::new()));
        };
        match (step, cx.get::<Imports>(&id).map(|it| (it.number, it.until > cx.now()))) {
            (BucketImportStep::Begin(seconds), None) => {
                check_new_bucket(&bucket, cx)?;
                self.buckets += 1;
                lease(self.buckets, seconds, cx);
            }
            (BucketImportStep::Renew(seconds), Some((number, true))) => lease(number, seconds, cx),
            (BucketImportStep::Add(items), Some((number, true))) => {
                let before = self.used_bytes;
                items.into_iter().try_for_each(|it| self.import(id, number, it, cx))?;
                if self.used_bytes > before {
                    let over = |it: OverQuota| ImportBucketError::Quota { quota_mib: it.quota_mib };
                    self.check_room(0, cx).map_err(over)?;
                }
            }
            (BucketImportStep::End(rules, options), Some((number, true))) => {
                check_new_bucket(&bucket, cx)?;
                cx.put::<Buckets>(&bucket, &BucketRow { number, created_at: id.time(), rules });
                cx.put::<Options>(&bucket, &options);
                cx.remove::<Imports>(&id);
            }
            (BucketImportStep::Expire(key), Some((number, false))) => {
                match self.remove_imported(ObjectKey { bucket: number, key }, cx) {
                    Some(next) => cx.wake_at(cx.now(), &expire(next)),
                    None => cx.remove::<Imports>(&id),
                }
            }
            (BucketImportStep::Begin(_) | BucketImportStep::Expire(_), _) => {}
            _ => {
                let named = find_bucket(&bucket, cx).filter(|it| it.created_at == id.time());
                named.ok_or(ImportBucketError::Ended)?;
            }
        }
        Ok(())
    }
}

impl BucketRow {
    fn view(self, name: String) -> BucketView {
        BucketView { name, created_at: self.created_at, rules: self.rules }
    }
}

/// An option of a bucket.
#[data]
pub enum BucketOption {
    /// Whether replaced and deleted objects are kept.
    Versioning(Versioning),
    /// At most 100 rules.
    Cors(Vec<NamedCorsRule>),
    /// [`BucketOptions::lifecycle`], at most 100 rules.
    Lifecycle(Vec<LifecycleRule>),
    /// [`BucketOptions::policy`], at most 20 KiB.
    Policy(Option<String>),
    /// [`BucketOptions::tags`], at most 50.
    Tags(Vec<TextPair>),
}

/// A CORS rule with its name.
#[data]
pub struct NamedCorsRule {
    /// At most 255 characters.
    pub name: Option<String>,
    pub rule: CorsRule,
}

fn options(name: &str, bucket: &BucketRow, cx: &Cx<'_>) -> BucketOptions {
    let mut options = cx.get::<Options>(&name.to_owned()).unwrap_or_default();
    options.lifecycle.extend(bucket.rules.expiry.iter().cloned().map(LifecycleRule::from));
    options
}

/// The lifecycle rules of a bucket that are applied.
fn enabled_rules(name: &str, bucket: &BucketRow, cx: &Cx<'_>) -> Vec<LifecycleRule> {
    options(name, bucket, cx).lifecycle.into_iter().filter(|it| it.is_enabled).collect()
}

impl From<ExpiryRule> for LifecycleRule {
    fn from(rule: ExpiryRule) -> Self {
        let ExpiryRule { name, prefix, days, is_enabled } = rule;
        let filter = LifecycleFilter { prefix, ..LifecycleFilter::default() };
        let expiration = Some(Expiration::Days(days));
        Self { name, is_enabled, filter, expiration, ..Self::default() }
    }
}

impl LifecycleRule {
    /// Converts it to an [`ExpiryRule`], if it only deletes by prefix and age.
    fn as_expiry(&self) -> Option<ExpiryRule> {
        let Some(Expiration::Days(days)) = self.expiration else { return None };
        let (name, prefix) = (self.name.clone(), self.filter.prefix.clone());
        let expiry = ExpiryRule { name, prefix, days, is_enabled: self.is_enabled };
        (Self::from(expiry.clone()) == *self).then_some(expiry)
    }
}

/// The interval between scans for expired objects, where there are rules.
const PERIOD: Duration = Duration::from_hours(1);

/// Most objects or versions that one command scans.
const EXPIRY_PAGE: usize = 250;

const DAY: Duration = Duration::from_hours(24);

/// The last version that a page of the expiry has scanned.
#[data]
pub struct ExpiryScanCursor {
    /// The key of its object, at most 1,024 bytes.
    pub key: String,
    pub version: Id,
    /// When it replaced the version before it.
    pub modified_at: Time,
    /// Number of the object's noncurrent versions scanned so far, including this one.
    pub noncurrent: u32,
}

impl AccountStorage {
    /// Schedules the next expiry sweep for this time, unless one is due earlier.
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

    /// Deletes one page of expired objects of a bucket, and returns the key at which the next page begins.
    fn expire_objects(
        &mut self,
        bucket: &BucketRow,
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

impl Expire {
    /// The command that continues with the bucket after this one.
    fn behind(bucket: &str) -> Self {
        Self { bucket: format!("{bucket}\0"), key: String::new() }
    }
}

impl LifecycleRule {
    /// Whether an object that was stored at this time has expired.
    fn is_over(&self, modified_at: Time, cx: &Cx<'_>) -> bool {
        match self.expiration {
            Some(Expiration::Days(days)) => cx.now().since(modified_at) >= DAY * days,
            Some(Expiration::Date(date)) => cx.now() >= date,
            Some(Expiration::Markers(_)) | None => false,
        }
    }

    /// Whether it removes a version. `later` is when that was replaced, and how many noncurrent versions are later;
    /// without it, it is the delete marker that is its object's current version.
    fn removes(
        &self,
        key: &VersionKey,
        version: &StoredObjectVersion,
        later: Option<(Time, u32)>,
        cx: &Cx<'_>,
    ) -> bool {
        let object =
            if let StoredObjectVersion::Object(object) = version { Some(object) } else { None };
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

// Import of a bucket from a backup.
//
// Its objects are stored under a number that no bucket has, and one command names that. The importer renews a lease
// meanwhile; when that ends, the objects are removed.

/// Most objects, and most versions, that one command removes.
const REMOVAL_PAGE: usize = 100;

/// A step in the import of a bucket.
#[data]
pub enum BucketImportStep {
    /// Checks the name, and takes a lease for this many seconds.
    Begin(u32),
    /// Renews the lease for this many seconds.
    Renew(u32),
    /// Adds items, at most as many as fit into a command.
    Add(Vec<ImportedItem>),
    /// Gives the bucket its name.
    End(BucketRules, BucketOptions),
    /// Removes objects and versions from this key on, page by page, if the lease has ended. The key has at most 1,024 bytes.
    Expire(String),
}

/// A row of an imported bucket.
#[data]
pub enum ImportedItem {
    /// An object, an earlier version, or a delete marker.
    Version(Box<ImportedVersion>),
    /// A part of an object that was added before.
    Part(PartKey, PartRow, StoredBlob),
}

/// An object, an earlier version, or a delete marker of an imported bucket.
#[data]
pub struct ImportedVersion {
    /// The key of the object, at most 1,024 bytes.
    pub key: String,
    /// Its id, unless it is the present object.
    pub earlier: Option<Id>,
    /// The version as the backup has it. Content in parts names a new upload.
    pub version: StoredObjectVersion,
    /// Its content, unless that is in parts.
    pub body: Option<NewBody>,
}

impl AccountStorage {
    fn import(
        &mut self,
        id: Id,
        bucket: u32,
        item: ImportedItem,
        cx: &mut Cx<'_>,
    ) -> Result<(), ImportBucketError> {
        let (key, earlier, mut version, body) = match item {
            ImportedItem::Version(imported) => {
                let ImportedVersion { key, earlier, version, body } = *imported;
                (ObjectKey { bucket, key }, earlier, version, body)
            }
            ImportedItem::Part(key, row, stored) => {
                if cx.get::<Parts>(&key).is_none() {
                    let blob = self.import_blob(id, stored, cx)?.id;
                    cx.put::<Parts>(&key, &PartRow { blob, ..row });
                }
                return Ok(());
            }
        };
        let earlier = earlier.map(|it| VersionKey::new(key.clone(), it));
        let is_there = match &earlier {
            Some(earlier) => cx.get::<Versions>(earlier).is_some(),
            None => cx.get::<Objects>(&key).is_some(),
        };
        if is_there {
            return Ok(());
        }
        if let StoredObjectVersion::Object(object) = &mut version {
            object.content = match body {
                Some(NewBody::Stored(stored)) => {
                    ObjectContent::Blob(self.import_blob(id, stored, cx)?)
                }
                Some(inline) => self.take(inline, BlobKind::Object, cx),
                None => object.content,
            };
            if let ObjectContent::Parts(upload) = object.content {
                cx.put::<Joined>(&upload, &1);
            }
            if earlier.is_none() {
                self.objects += 1;
                cx.put::<Objects>(&key, object);
            }
        }
        if let Some(earlier) = earlier {
            cx.put::<Versions>(&earlier, &version);
        }
        Ok(())
    }

    /// Refers to a blob that was written for an import, or that was in use when the importer looked.
    fn import_blob(
        &mut self,
        import: Id,
        stored: StoredBlob,
        cx: &mut Cx<'_>,
    ) -> Result<BlobRef, ImportBucketError> {
        let id = stored.blob.id;
        let has_bytes = id.0.time() >= import.time()
            || cx.get::<Hashes>(&stored.hash).is_some()
            || cx.get::<Unreferenced>(&id).is_some_and(|it| cx.now().since(it) < GRACE / 2);
        if !has_bytes {
            return Err(ImportBucketError::Ended);
        }
        Ok(self.take_blob(stored, BlobKind::Object, cx))
    }

    /// Removes a page of objects and one of versions, and returns the key from which more may be left.
    fn remove_imported(&mut self, from: ObjectKey, cx: &mut Cx<'_>) -> Option<String> {
        let (bucket, mut objects) = (from.bucket, cx.scan::<Objects>(&from, REMOVAL_PAGE));
        objects.retain(|(key, _)| key.bucket == bucket);
        for (key, object) in &objects {
            cx.remove::<Objects>(key);
            self.objects -= 1;
            self.release(object.content, cx);
        }
        let mut versions = cx.scan::<Versions>(&VersionKey::first(from), REMOVAL_PAGE);
        versions.retain(|(key, _)| key.object.bucket == bucket);
        for (key, version) in &versions {
            self.remove_version(key, version, cx);
        }
        let lasts = [objects.pop().map(|it| it.0), versions.pop().map(|it| it.0.object)];
        lasts.into_iter().flatten().map(|it| it.key).min()
    }
}

impl From<CreateBucketError> for ImportBucketError {
    fn from(error: CreateBucketError) -> Self {
        match error {
            CreateBucketError::Name => Self::Name,
            CreateBucketError::Exists => Self::Exists,
            CreateBucketError::Full => Self::Full,
        }
    }
}

/// Lists the buckets of an account.
#[operation(errors(FindOwnerError))]
async fn list_account_buckets(
    cx: &RequestContext,
    /// The handle of the account.
    handle: HandleName,
) -> Result<BucketList, Problem> {
    let storage = storage_of(&handle, cx).await?;
    cx.ask(&storage, &ListBuckets {}).await
}

/// Creates a bucket for an account.
#[operation(errors(FindOwnerError, CreateBucketError))]
async fn create_account_bucket(
    cx: &RequestContext,
    /// The handle of the account.
    handle: HandleName,
    /// The name of the bucket, 3 to 63 characters.
    bucket: String,
) -> Result<(), Problem> {
    let storage = storage_of(&handle, cx).await?;
    cx.call(&storage, &CreateBucket { bucket }).await
}

/// Deletes an empty bucket of an account.
#[operation(errors(FindOwnerError, DeleteBucketError))]
async fn delete_account_bucket(
    cx: &RequestContext,
    /// The handle of the account.
    handle: HandleName,
    /// The name of the bucket, at most 63 characters.
    bucket: String,
) -> Result<(), Problem> {
    let storage = storage_of(&handle, cx).await?;
    cx.call(&storage, &DeleteBucket { bucket }).await
}

async fn storage_of(handle: &HandleName, cx: &RequestContext) -> Result<StorageId, Problem> {
    Ok(StorageId(cx.ask(handle, &FindOwner {}).await?.user))
}
