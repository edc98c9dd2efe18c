//! Uploads in parts as the contract has them.

use entity::{Id, Time, data};

use crate::objects::api::{
    Blob, Checksum, ChecksumKind, Condition, ObjectHeaders, ObjectPlace, StoredBlob, TextPair,
};

/// Names an upload. Later ones have larger ids.
#[data]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct UploadId(pub Id);

entity::key! { UploadId(Id) }

/// Name of metadata that belongs to an upload alone: its object does not get it. No client can give this name.
pub const UPLOAD_NOTE: &str = "";

/// Begins an upload in parts. A repeat changes nothing.
#[data]
pub struct BeginUpload {
    /// Names it.
    pub upload: UploadId,
    /// Where the object will be.
    pub place: ObjectPlace,
    /// How it will be served.
    pub headers: ObjectHeaders,
    /// What its client notes with it, at most 2,048 bytes.
    pub metadata: Vec<TextPair>,
    /// At most 10, each with a name of its own.
    pub tags: Vec<TextPair>,
    /// How its parts are checked.
    pub checksum: Option<ChecksumKind>,
    /// How many bytes it will have, if its client knows.
    pub length: Option<u64>,
}

/// Adds a part. One with the same number is replaced.
#[data]
pub struct PutPart {
    /// To which upload.
    pub upload: UploadId,
    /// From 1 to [`crate::objects::api::PARTS_MAX`].
    pub number: u16,
    /// Its content.
    pub part: Part,
}

/// The content of a part.
#[data]
pub struct Part {
    /// Its bytes.
    pub stored: StoredBlob,
    /// Their MD5.
    pub md5: [u8; 16],
    /// A checksum that the client has sent.
    pub checksum: Option<Checksum>,
}

/// Takes an upload over: requests that go on with it from before are refused from now on.
#[data]
#[derive(Copy)]
pub struct TakeOver {
    /// Which one.
    pub upload: UploadId,
}

/// Adds the next part of an upload that comes in one stream.
#[data]
pub struct AppendPart {
    /// To which upload.
    pub upload: UploadId,
    /// [`UploadView::turn`] of the request that has taken the upload over.
    pub turn: u32,
    /// Where it begins.
    pub offset: u64,
    /// Its content.
    pub part: Part,
}

/// A part that was appended.
#[data]
#[derive(Copy)]
pub struct AppendedPart {
    /// Where the next one begins.
    pub offset: u64,
}

/// Says how long an upload will be that began without a length. A repeat changes nothing.
#[data]
#[derive(Copy)]
pub struct SetLength {
    /// Which one.
    pub upload: UploadId,
    /// In bytes, at least as many as it has.
    pub length: u64,
}

/// Replaces the last parts of an upload that comes in one stream by one part with the same bytes.
#[data]
pub struct MergeParts {
    /// Of which upload.
    pub upload: UploadId,
    /// [`UploadView::changes`] when the parts were listed.
    pub changes: u32,
    /// The number of the first one. At most 250 parts are merged.
    pub first: u16,
    /// Their content.
    pub part: Part,
}

/// Adds all parts of an upload behind those of another one, and ends it.
#[data]
#[derive(Copy)]
pub struct JoinUpload {
    /// Which one gets the parts.
    pub upload: UploadId,
    /// Which one has them: at most [`crate::objects::api::JOINED_MAX`].
    pub from: UploadId,
}

/// Makes an object of parts.
#[data]
pub struct CompleteUpload {
    /// Which upload.
    pub upload: UploadId,
    /// [`UploadView::changes`] when the parts were listed: a later part is not left out unseen.
    pub changes: u32,
    /// The parts, as ranges of their numbers in order: at most 5,000. None: all of them.
    pub parts: Vec<PartNumbers>,
    /// [`crate::objects::api::Object::etag`], at most 40 characters.
    pub etag: String,
    /// The checksum of the object.
    pub checksum: Option<Checksum>,
    /// How the object has to be before.
    pub condition: Condition,
}

/// Parts that follow each other.
#[data]
#[derive(Copy)]
pub struct PartNumbers {
    /// The first.
    pub first: u16,
    /// The last.
    pub last: u16,
}

/// Aborts an upload, and removes its parts.
#[data]
#[derive(Copy)]
pub struct AbortUpload {
    /// Which one.
    pub upload: UploadId,
}

/// Removes parts that nothing refers to any more, page by page.
#[data]
#[derive(Copy)]
pub struct RemoveParts {}

/// Asks for the uploads under way, by key.
#[data]
pub struct ListUploads {
    /// The bucket, at most 63 characters.
    pub bucket: String,
    /// How the keys of their objects begin, at most 1,024 bytes.
    pub prefix: String,
}

/// All uploads under way.
#[data]
pub struct UploadList {
    /// By key, the oldest first, at most 1,000.
    pub uploads: Vec<UploadView>,
}

/// Asks for an upload.
#[data]
#[derive(Copy)]
pub struct FindUpload {
    /// Which one.
    pub upload: UploadId,
}

/// An upload under way.
#[data]
pub struct UploadView {
    /// Which one.
    pub upload: UploadId,
    /// Where the object will be.
    pub place: ObjectPlace,
    /// When it began.
    pub begun_at: Time,
    /// When it is aborted unless parts come.
    pub expires_at: Time,
    /// How many bytes its parts have.
    pub offset: u64,
    /// How many bytes it will have, if its client knows.
    pub length: Option<u64>,
    /// Counts how often it was taken over.
    pub turn: u32,
    /// Counts its changes.
    pub changes: u32,
    /// What its client notes with it, at most 2,048 bytes.
    pub metadata: Vec<TextPair>,
    /// How its parts are checked.
    pub checksum: Option<ChecksumKind>,
}

/// Asks for the parts of an upload, or of an object that was uploaded so.
#[data]
#[derive(Copy)]
pub struct ListParts {
    /// Of which upload.
    pub upload: UploadId,
    /// Lists those behind this one.
    pub after: u16,
    /// Most parts, at most [`crate::objects::api::LISTED_MAX`].
    pub limit: u32,
}

/// Some parts.
#[data]
pub struct PartList {
    /// In order, at most 1,000.
    pub parts: Vec<PartView>,
    /// Whether others follow.
    pub has_more: bool,
}

/// A part.
#[data]
pub struct PartView {
    /// From 1 to [`crate::objects::api::PARTS_MAX`].
    pub number: u16,
    /// Its bytes.
    pub blob: Blob,
    /// Their MD5.
    pub md5: [u8; 16],
    /// A checksum that the client has sent.
    pub checksum: Option<Checksum>,
    /// When it came.
    pub at: Time,
}
