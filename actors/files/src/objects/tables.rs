//! Tables of a storage.

use entity::sealing::Credentials;
use entity::{Id, Key, Table, Time, data};

use crate::media::api::FileId;
use crate::objects::api::{
    AccessKey, Blob, BlobForm, BlobId, BucketRules, Checksum, ChecksumKind, ContentHash, Object,
    ObjectHeaders, ObjectPlace, StoredBlob, TextPair, UploadId,
};

/// Buckets by name.
pub enum Buckets {}

impl Table for Buckets {
    const NAME: &'static str = "buckets";
    const TAG: u8 = 1;
    type Key = String;
    type Row = Bucket;
}

/// A bucket. Its objects are found by its number.
#[data]
pub struct Bucket {
    /// What the keys of its objects begin with.
    pub number: u32,
    pub(super) created_at: Time,
    /// What holds for its objects.
    pub rules: BucketRules,
}

/// Objects by bucket and key, each in its present version.
pub enum Objects {}

impl Table for Objects {
    const NAME: &'static str = "objects";
    const TAG: u8 = 2;
    type Key = ObjectKey;
    type Row = Object;
}

/// The files whose objects outlast the account, as the evidence of a report.
pub enum Retained {}

impl Table for Retained {
    const NAME: &'static str = "retained";
    const TAG: u8 = 15;
    type Key = FileId;
    type Row = ();
}

/// One row while the account is deleted and files are retained.
pub enum Closing {}

impl Table for Closing {
    const NAME: &'static str = "closing";
    const TAG: u8 = 16;
    type Key = ();
    type Row = ();
}

/// Names an object within a storage.
#[data]
#[derive(Ord, PartialOrd)]
pub struct ObjectKey {
    /// The number of the bucket.
    pub(super) bucket: u32,
    /// At most 1,024 bytes.
    pub key: String,
}

impl Key for ObjectKey {
    fn encode(&self, to: &mut Vec<u8>) {
        self.bucket.encode(to);
        self.key.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        Some(Self { bucket: Key::decode(from)?, key: Key::decode(from)? })
    }
}

/// Earlier versions of objects, and delete markers.
pub enum Versions {}

impl Table for Versions {
    const NAME: &'static str = "versions";
    const TAG: u8 = 3;
    type Key = VersionKey;
    type Row = Version;
}

/// Names a version. Later ones come first.
#[data]
#[derive(Ord, PartialOrd)]
pub struct VersionKey {
    /// Its object.
    pub object: ObjectKey,
    /// The complement of its id.
    complement: u128,
}

impl VersionKey {
    /// The key of a version.
    pub(super) fn new(object: ObjectKey, version: Id) -> Self {
        Self { object, complement: !version.0 }
    }

    /// Before every version of an object.
    pub(super) fn first(object: ObjectKey) -> Self {
        Self { object, complement: 0 }
    }

    /// Before the versions of an object that are earlier than this one.
    pub(super) fn behind(object: ObjectKey, version: Id) -> Self {
        Self { object, complement: (!version.0).saturating_add(1) }
    }

    /// The version.
    pub fn version(&self) -> Id {
        Id(!self.complement)
    }
}

impl Key for VersionKey {
    fn encode(&self, to: &mut Vec<u8>) {
        self.object.encode(to);
        self.complement.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        Some(Self { object: Key::decode(from)?, complement: Key::decode(from)? })
    }
}

/// What an object was.
#[data]
#[expect(clippy::large_enum_variant, reason = "most versions are objects")]
pub enum Version {
    /// It had this content.
    Object(Object),
    /// It was deleted.
    Marker(Time),
    /// It was deleted while versioning was suspended: clients call this marker `null`.
    NullMarker(Time),
}

/// Contents of at most [`crate::objects::api::INLINE_BYTES_MAX`].
pub enum Inline {}

impl Table for Inline {
    const NAME: &'static str = "inline";
    const TAG: u8 = 4;
    type Key = BlobId;
    type Row = InlineBytes;
}

/// Short content.
#[data]
pub struct InlineBytes(pub Vec<u8>);

/// Blobs that objects and parts refer to.
pub enum Blobs {}

impl Table for Blobs {
    const NAME: &'static str = "blobs";
    const TAG: u8 = 5;
    type Key = BlobId;
    type Row = BlobRow;
}

/// A blob, and how often it is referred to.
#[data]
#[derive(Copy)]
pub struct BlobRow {
    pub(super) size: u64,
    pub(super) form: BlobForm,
    pub(super) hash: ContentHash,
    pub(super) references: u64,
}

impl BlobRow {
    /// The blob, if it has this id.
    pub fn stored(self, id: BlobId) -> StoredBlob {
        StoredBlob { blob: Blob { id, size: self.size, form: self.form }, hash: self.hash }
    }
}

/// Blobs by their hash: equal contents are stored once.
pub enum Hashes {}

impl Table for Hashes {
    const NAME: &'static str = "hashes";
    const TAG: u8 = 6;
    type Key = ContentHash;
    type Row = BlobId;
}

/// Blobs that nothing refers to any more, with the time since when. Their bytes are still there.
pub enum Unreferenced {}

impl Table for Unreferenced {
    const NAME: &'static str = "unreferenced";
    const TAG: u8 = 7;
    type Key = BlobId;
    type Row = Time;
}

/// Uploads under way.
pub enum Uploads {}

impl Table for Uploads {
    const NAME: &'static str = "uploads";
    const TAG: u8 = 8;
    type Key = UploadId;
    type Row = Upload;
}

/// An upload under way.
#[data]
pub struct Upload {
    pub(super) place: ObjectPlace,
    pub(super) headers: ObjectHeaders,
    pub(super) metadata: Vec<TextPair>,
    pub(super) tags: Vec<TextPair>,
    pub(super) checksum: Option<ChecksumKind>,
    pub(super) length: Option<u64>,
    pub(super) begun_at: Time,
    pub(super) changed_at: Time,
    pub(super) offset: u64,
    pub(super) turn: u32,
    pub(super) changes: u32,
}

/// Parts of uploads, and of objects that were uploaded so.
pub enum Parts {}

impl Table for Parts {
    const NAME: &'static str = "parts";
    const TAG: u8 = 9;
    type Key = PartKey;
    type Row = PartRow;
}

/// Names a part.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct PartKey {
    /// Its upload.
    pub upload: UploadId,
    /// Its place there, from 1.
    pub number: u16,
}

impl Key for PartKey {
    fn encode(&self, to: &mut Vec<u8>) {
        self.upload.encode(to);
        self.number.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        Some(Self { upload: Key::decode(from)?, number: Key::decode(from)? })
    }
}

/// A part.
#[data]
pub struct PartRow {
    /// Its bytes.
    pub blob: BlobId,
    pub(super) size: u64,
    pub(super) md5: [u8; 16],
    pub(super) checksum: Option<Checksum>,
    pub(super) at: Time,
}

/// Completed uploads, and how many objects and versions have their parts.
pub enum Joined {}

impl Table for Joined {
    const NAME: &'static str = "joined";
    const TAG: u8 = 10;
    type Key = UploadId;
    type Row = u64;
}

/// Uploads whose parts are to be removed.
pub enum Abandoned {}

impl Table for Abandoned {
    const NAME: &'static str = "abandoned";
    const TAG: u8 = 12;
    type Key = UploadId;
    type Row = ();
}

/// Access keys by number.
pub enum AccessKeys {}

impl Table for AccessKeys {
    const NAME: &'static str = "access_keys";
    const TAG: u8 = 11;
    type Key = u32;
    type Row = AccessKey;
    const CREDENTIALS: Credentials<AccessKey> =
        Some(|row, visit| visit("access key", &mut row.secret));
}
