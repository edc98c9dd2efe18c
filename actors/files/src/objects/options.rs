//! Storage entity: options of a bucket, each set by itself: versioning, CORS, lifecycle, policy, tags.

use entity::{Answer, Handle, Table, Time, data};

use crate::objects::api::{
    BucketError, CorsRule, ExpiryRule, SetOptionError, TextPair, Versioning,
};
use crate::objects::buckets::find_bucket;
use crate::objects::expiry::PERIOD;
use crate::objects::storage::{Cx, Storage};
use crate::objects::tables::{Bucket, Buckets};

/// Options that the row of a bucket has no field for, by the name of the bucket.
pub enum Options {}

impl Table for Options {
    const NAME: &'static str = "options";
    const TAG: u8 = 14;
    type Key = String;
    type Row = BucketOptions;
}

/// Options of a bucket besides its [`crate::objects::api::BucketRules`].
#[data]
#[derive(Default)]
pub struct BucketOptions {
    /// The names of its CORS rules in their order, at most 100; empty if no rule has one.
    pub cors_names: Vec<Option<String>>,
    /// At most 100 rules.
    pub lifecycle: Vec<LifecycleRule>,
    /// What everybody may read, as a bucket policy of S3: at most 20 KiB.
    pub policy: Option<String>,
    /// At most 50, each with a name of its own.
    pub tags: Vec<TextPair>,
}

/// Deletes objects, versions or uploads by age.
#[data]
#[derive(Default)]
pub struct LifecycleRule {
    /// Names the rule, at most 255 characters.
    pub name: String,
    /// Whether it is applied.
    pub is_enabled: bool,
    /// What it is applied to.
    pub filter: LifecycleFilter,
    /// When present objects are deleted.
    pub expiration: Option<Expiration>,
    /// When earlier versions are removed.
    pub noncurrent: Option<NoncurrentExpiration>,
    /// Uploads are aborted so many days after they began.
    pub upload_days: Option<u32>,
}

/// Selects objects: all of it has to hold.
#[data]
#[derive(Default)]
pub struct LifecycleFilter {
    /// The beginning of their keys, at most 1,024 bytes.
    pub prefix: String,
    /// Tags that they have, at most 10.
    pub tags: Vec<TextPair>,
    /// They are longer than this.
    pub above_bytes: Option<u64>,
    /// They are shorter than this.
    pub below_bytes: Option<u64>,
}

/// When present objects are deleted, and delete markers that hide no version any more.
#[data]
#[derive(Copy)]
pub enum Expiration {
    /// So many days after they were stored.
    Days(u32),
    /// From this time on.
    Date(Time),
    /// Objects stay. Such markers are removed at once, or not at all.
    Markers(bool),
}

/// When earlier versions are removed.
#[data]
#[derive(Copy)]
pub struct NoncurrentExpiration {
    /// So many days after a later version has replaced them.
    pub days: u32,
    /// So many of the latest ones stay, however old they are.
    pub kept: Option<u32>,
}

/// Replaces one option of a bucket, and leaves the others.
#[data]
pub struct SetOption {
    /// Its name, at most 63 characters.
    pub bucket: String,
    /// The option with its new value.
    pub option: BucketOption,
}

/// An option of a bucket.
#[data]
pub enum BucketOption {
    /// Whether replaced and deleted objects are kept.
    Versioning(Versioning),
    /// Which pages of other sites may use it, at most 100 rules.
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
    /// The rule.
    pub rule: CorsRule,
}

/// Asks for the options of a bucket, with all its lifecycle rules.
#[data]
pub struct ReadOptions {
    /// Its name, at most 63 characters.
    pub bucket: String,
}

impl Handle<SetOption> for Storage {
    fn handle(&mut self, set: SetOption, cx: &mut Cx<'_>) -> Result<(), SetOptionError> {
        let SetOption { bucket: name, option } = set;
        let mut bucket = find_bucket(&name, cx).ok_or(SetOptionError::Unknown)?;
        let before = cx.get::<Options>(&name).unwrap_or_default();
        let mut options = before.clone();
        match option {
            BucketOption::Versioning(versioning) => bucket.rules.versioning = versioning,
            BucketOption::Cors(rules) => {
                (options.cors_names, bucket.rules.cors) =
                    rules.into_iter().map(|it| (it.name, it.rule)).unzip();
                if options.cors_names.iter().all(Option::is_none) {
                    options.cors_names.clear();
                }
            }
            // Rules that only delete by prefix and age are stored in the row of the bucket.
            BucketOption::Lifecycle(rules) => {
                (bucket.rules.expiry, options.lifecycle) =
                    match rules.iter().map(LifecycleRule::as_expiry).collect() {
                        Some(expiry) => (expiry, Vec::new()),
                        None => (Vec::new(), rules),
                    };
            }
            BucketOption::Policy(policy) => options.policy = policy,
            BucketOption::Tags(tags) => options.tags = tags,
        }

        cx.put::<Buckets>(&name, &bucket);
        if options != before {
            cx.put::<Options>(&name, &options);
        }
        if !enabled_rules(&name, &bucket, cx).is_empty() {
            self.expire_at(cx.now() + PERIOD, cx);
        }
        Ok(())
    }
}

impl Answer<ReadOptions> for Storage {
    fn answer(&self, read: ReadOptions, view: &Cx<'_>) -> Result<BucketOptions, BucketError> {
        let bucket = find_bucket(&read.bucket, view).ok_or(BucketError::Unknown)?;
        Ok(options(&read.bucket, &bucket, view))
    }
}

fn options(name: &str, bucket: &Bucket, cx: &Cx<'_>) -> BucketOptions {
    let mut options = cx.get::<Options>(&name.to_owned()).unwrap_or_default();
    options.lifecycle.extend(bucket.rules.expiry.iter().cloned().map(LifecycleRule::from));
    options
}

/// The lifecycle rules of a bucket that are applied.
pub(super) fn enabled_rules(name: &str, bucket: &Bucket, cx: &Cx<'_>) -> Vec<LifecycleRule> {
    options(name, bucket, cx).lifecycle.into_iter().filter(|it| it.is_enabled).collect()
}

/// Removes a bucket with its options.
pub(super) fn remove_bucket(name: &String, cx: &mut Cx<'_>) {
    cx.remove::<Buckets>(name);
    if cx.get::<Options>(name).is_some() {
        cx.remove::<Options>(name);
    }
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
