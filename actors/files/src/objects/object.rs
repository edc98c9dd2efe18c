//! Contract of objects: their stored form, commands and queries.

use entity::Key;
use entity::builtin::prelude::*;

use crate::objects::types::{BlobId, UploadId};

/// Where an object is.
#[data]
#[derive(Ord, PartialOrd)]
pub struct ObjectPlace {
    /// The bucket, at most 63 characters. One whose name begins with a dot belongs to a service.
    pub bucket: String,
    /// The key: 1 to 1,024 bytes.
    pub key: String,
}

/// An object without its key.
#[data(json)]
pub struct Object {
    /// Names this content of the key. Later ones have larger ids.
    pub version: Id,
    /// Whether the bucket kept versions when it was stored. Clients call the others `null`.
    pub is_versioned: bool,
    /// When it was stored.
    pub modified_at: Time,
    /// How long it is, in bytes.
    pub size: u64,
    /// MD5 in hexadecimal digits. That of an upload in parts is the MD5 of theirs, a hyphen, and how many there were. At most
    /// 40 characters.
    pub etag: String,
    /// Where its bytes are.
    pub content: Content,
    /// How it is served.
    pub headers: ObjectHeaders,
    /// What its client notes with it, at most 2,048 bytes.
    pub metadata: Vec<TextPair>,
    /// At most 10, each with a name of its own.
    pub tags: Vec<TextPair>,
    /// A checksum that its client has sent.
    pub checksum: Option<Checksum>,
}

/// How clients name a version.
#[data]
#[derive(Copy)]
pub enum VersionName {
    /// The one that was stored while the bucket kept no versions.
    Null,
    /// Another one.
    Id(Id),
}

/// Where the bytes of an object are.
#[data(json)]
#[derive(Copy)]
pub enum Content {
    /// In a row of the storage.
    Inline(BlobId),
    /// In a blob.
    Blob(Blob),
    /// In the parts of an upload, in their order.
    Parts(UploadId),
}

/// Stored bytes.
#[data(json)]
#[derive(Copy)]
pub struct Blob {
    /// Names them in the blob store, together with the account.
    pub id: BlobId,
    /// How many there are, uncompressed.
    pub size: u64,
    /// How they are stored.
    pub form: BlobForm,
}

/// How a blob is stored.
#[data(json)]
#[derive(Copy)]
pub enum BlobForm {
    /// As it is.
    Plain,
    /// Compressed, in frames that can be read one by one.
    Compressed,
}

/// Headers of HTTP that an object is served with. Each has at most 1,000 bytes.
#[data(json)]
#[derive(Default)]
pub struct ObjectHeaders {
    /// `Content-Type`
    pub content_type: Option<String>,
    /// `Content-Disposition`
    pub content_disposition: Option<String>,
    /// `Content-Encoding`
    pub content_encoding: Option<String>,
    /// `Content-Language`
    pub content_language: Option<String>,
    /// `Cache-Control`
    pub cache_control: Option<String>,
    /// `Expires`
    pub expires: Option<String>,
}

/// A text under a name.
#[data(json)]
#[derive(Ord, PartialOrd)]
pub struct TextPair {
    /// The name, at most 128 characters.
    pub name: String,
    /// The text, at most 2,048 bytes.
    pub text: String,
}

/// A checksum of content.
#[data(json)]
pub struct Checksum {
    /// How it is computed.
    pub kind: ChecksumKind,
    /// Its value as base64, at most 64 characters; that of parts ends with their number.
    pub text: String,
    /// Whether it is that of the whole content, and not of the checksums of its parts.
    pub is_of_whole: bool,
}

/// How a checksum is computed.
#[data(json)]
#[derive(Copy)]
pub enum ChecksumKind {
    /// CRC-32, as in ZIP files.
    Crc32,
    /// CRC-32C.
    Crc32c,
    /// CRC-64/NVME.
    Crc64Nvme,
    /// SHA-1.
    Sha1,
    /// SHA-256.
    Sha256,
}

/// BLAKE3 of content.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct ContentHash(pub [u8; 32]);

impl Key for ContentHash {
    fn encode(&self, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.0);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        let (hash, rest) = from.split_first_chunk()?;
        *from = rest;
        Some(Self(*hash))
    }
}

/// A blob that was written for a command, which takes it over or gives it back to be removed.
#[data(json)]
#[derive(Copy)]
pub struct StoredBlob {
    /// The blob.
    pub blob: Blob,
    /// Its hash: equal contents are stored once.
    pub hash: ContentHash,
}

/// New content.
#[data]
pub enum NewBody {
    /// The bytes themselves, at most [`crate::objects::api::INLINE_BYTES_MAX`].
    Inline(Vec<u8>),
    /// A blob that was written for this.
    Stored(StoredBlob),
}

/// Stores an object. One with the same key is replaced, or becomes an earlier version.
#[data]
pub struct PutObject {
    pub place: ObjectPlace,
    pub body: NewBody,
    /// [`Object::etag`], at most 40 characters.
    pub etag: String,
    /// How it is served.
    pub headers: ObjectHeaders,
    /// What its client notes with it, at most 2,048 bytes.
    pub metadata: Vec<TextPair>,
    /// At most 10, each with a name of its own.
    pub tags: Vec<TextPair>,
    /// A checksum that its client has sent.
    pub checksum: Option<Checksum>,
    /// How the object has to be before.
    pub condition: Condition,
}

/// How an object has to be for a change.
#[data]
#[derive(Default)]
pub enum Condition {
    /// As it is.
    #[default]
    Any,
    /// There is none.
    Absent,
    /// There is one.
    Present,
    /// Its `ETag` is this one, at most 40 characters.
    Matches(String),
    /// Its `ETag` is another one than this, at most 40 characters.
    Differs(String),
}

/// An object that was stored.
#[data]
pub struct ObjectPut {
    /// Names its content. `None`: the bucket keeps no versions.
    pub version: Option<Id>,
    /// When it was stored.
    pub modified_at: Time,
}

/// What is noted with the content of an object.
#[data]
pub struct ObjectNotes {
    /// How it is served.
    pub headers: ObjectHeaders,
    /// What its client notes with it, at most 2,048 bytes.
    pub metadata: Vec<TextPair>,
}

/// An object that is to be deleted.
#[data]
pub struct DeletedKey {
    /// Its key, at most 1,024 bytes.
    pub key: String,
    /// The version that is removed for ever; the object as a whole when not given.
    pub version: Option<VersionName>,
}

/// What became of objects that were to be deleted.
#[data]
pub struct DeletedObjects {
    /// In the order of the command.
    pub objects: Vec<DeletedObject>,
}

/// An object that was deleted.
#[data]
#[derive(Copy)]
pub struct DeletedObject {
    /// The delete marker that was added, or removed.
    pub marker: Option<VersionName>,
}

/// An object, with its bytes if they are in a row.
#[data]
pub struct FoundObject {
    pub object: Object,
    /// Its bytes, at most [`crate::objects::api::INLINE_BYTES_MAX`].
    pub bytes: Option<Vec<u8>>,
}

/// Asks for the objects of a bucket, by key.
#[data]
pub struct ListObjects {
    /// The bucket, at most 63 characters.
    pub bucket: String,
    /// How their keys begin, at most 1,024 bytes.
    pub prefix: String,
    /// What ends a folder, at most 1,024 bytes: objects behind it are listed as one entry.
    pub delimiter: Option<String>,
    /// Lists what comes behind this key or folder, at most 1,024 bytes.
    pub after: Option<String>,
    /// Most entries, at most [`crate::objects::api::LISTED_MAX`].
    pub limit: u32,
}

/// Some objects of a bucket.
#[data]
pub struct ObjectList {
    /// By key. There may be fewer than wanted although more follow.
    pub objects: Vec<ListedObject>,
    /// Common beginnings of keys, up to the delimiter, at most 1,000.
    pub folders: Vec<String>,
    /// Where to go on, when there is more: at most 1,024 bytes.
    pub next: Option<String>,
}

/// An object in a list.
#[data(json)]
pub struct ListedObject {
    /// Its key, at most 1,024 bytes.
    pub key: String,
    /// [`Object::size`]
    pub size: u64,
    /// [`Object::etag`], at most 40 characters.
    pub etag: String,
    /// [`Object::modified_at`]
    pub modified_at: Time,
}

/// Asks for the versions of objects: by key, the latest first.
#[data]
pub struct ListVersions {
    /// The bucket, at most 63 characters.
    pub bucket: String,
    /// How their keys begin, at most 1,024 bytes.
    pub prefix: String,
    /// Lists what comes behind this key, at most 1,024 bytes.
    pub after: Option<String>,
    /// Most keys.
    pub limit: u32,
}

/// Versions of some objects.
#[data]
pub struct VersionList {
    /// By key, the latest first, at most 1,000 and those of the last key.
    pub versions: Vec<ListedVersion>,
    /// Where to go on, when there is more: at most 1,024 bytes.
    pub next: Option<String>,
}

/// A version in a list.
#[data]
pub struct ListedVersion {
    pub object: ListedObject,
    /// Names the version.
    pub version: VersionName,
    /// Whether it is what a client gets that names no version.
    pub is_latest: bool,
    /// Whether it only says that the object was deleted.
    pub is_marker: bool,
}
