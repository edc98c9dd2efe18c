//! Buckets as the contract has them: commands, queries, and rules.

use entity::{Time, data};

/// Whether a name is that of a bucket that belongs to a service: clients of S3 do not see it, and it exists once something
/// is put into it.
pub fn is_service_bucket(name: &str) -> bool {
    name.starts_with('.')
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

/// What holds for all objects of a bucket.
#[data(json)]
#[derive(Default)]
pub struct BucketRules {
    /// Whether replaced and deleted objects are kept.
    pub versioning: Versioning,
    /// Which pages of other sites may use it, at most 100 rules.
    pub cors: Vec<CorsRule>,
    /// When objects are deleted by themselves, at most 100 rules.
    pub expiry: Vec<ExpiryRule>,
}

/// Whether replaced and deleted objects are kept.
#[data(json)]
#[derive(Copy, Default)]
pub enum Versioning {
    /// They are not.
    #[default]
    Off,
    /// They are.
    On,
    /// Those that were kept stay, and no others are.
    Suspended,
}

/// Allows requests of pages from other sites.
#[data(json)]
pub struct CorsRule {
    /// Origins, each with at most one `*`: at most 100.
    pub origins: Vec<String>,
    /// Methods in capitals, at most 5.
    pub methods: Vec<String>,
    /// Headers that they may send, each with at most one `*`: at most 100.
    pub headers: Vec<String>,
    /// Headers that they may read, at most 100.
    pub exposed: Vec<String>,
    /// For how long browsers may remember that.
    pub max_age_seconds: Option<u32>,
}

/// Deletes objects some days after they were stored.
#[data(json)]
pub struct ExpiryRule {
    /// Names the rule, at most 255 characters.
    pub name: String,
    /// The beginning of their keys, at most 1,024 bytes.
    pub prefix: String,
    /// After how many days.
    pub days: u32,
    /// Whether it is applied.
    pub is_enabled: bool,
}

/// All buckets, by name.
#[data(json)]
pub struct BucketList {
    /// At most 100.
    #[serde(rename = "items")]
    pub buckets: Vec<BucketView>,
}

/// Asks for one bucket.
#[data]
pub struct ReadBucket {
    /// Its name, at most 63 characters.
    pub bucket: String,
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
