//! Storage entity: the purposes of blobs.

use entity::{Answer, Never, Table, data};

use crate::media::api::{BUCKET, is_picture_key};
use crate::objects::api::{BlobId, ObjectPlace};
use crate::objects::storage::{Cx, Storage};

/// The purpose of each blob. Blobs of S3 objects have no row.
pub enum Kinds {}

impl Table for Kinds {
    const NAME: &'static str = "kinds";
    const TAG: u8 = 13;
    type Key = BlobId;
    type Row = BlobKind;
}

/// What a blob is for. That of equal contents is for what came first.
#[data]
#[derive(Copy, Default)]
pub enum BlobKind {
    /// Objects of S3.
    #[default]
    Object,
    /// Uploaded pictures.
    Picture,
    /// Uploaded videos and other files, and the drive.
    File,
}

/// Asks what blobs are for.
#[data]
pub struct ReadKinds {
    /// Which ones, at most 1,000.
    pub blobs: Vec<BlobId>,
}

/// What blobs are for.
#[data]
pub struct BlobKinds {
    /// In the order of the question.
    pub kinds: Vec<BlobKind>,
}

impl BlobKind {
    /// What is stored at a place.
    pub(super) fn of(place: &ObjectPlace) -> Self {
        match &*place.bucket {
            BUCKET if is_picture_key(&place.key) => Self::Picture,
            BUCKET => Self::File,
            _ => Self::Object,
        }
    }

    /// Notes what a new blob is for.
    pub(super) fn note(self, blob: BlobId, cx: &mut Cx<'_>) {
        if self != Self::default() {
            cx.put::<Kinds>(&blob, &self);
        }
    }

    /// Forgets what a blob was for.
    pub(super) fn forget(blob: BlobId, cx: &mut Cx<'_>) {
        if cx.get::<Kinds>(&blob).is_some() {
            cx.remove::<Kinds>(&blob);
        }
    }
}

impl Answer<ReadKinds> for Storage {
    fn answer(&self, asked: ReadKinds, view: &Cx<'_>) -> Result<BlobKinds, Never> {
        let kind = |it: &BlobId| view.get::<Kinds>(it).unwrap_or_default();
        Ok(BlobKinds { kinds: asked.blobs.iter().map(kind).collect() })
    }
}
