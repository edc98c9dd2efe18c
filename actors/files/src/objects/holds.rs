//! Storage entity: blobs that another service names, such as the blocks of the drive. They count in the quota.

use base::accounts::api::UserId;
use entity::{Handle, Never, data, event};

use crate::objects::api::{Blob, BlobId, BlobKind, ContentHash, StoreError, StoredBlob};
use crate::objects::storage::{Cx, OverQuota, Storage};
use crate::objects::tables::{Blobs, Hashes};

/// Takes one reference to each of some blobs that were written, and publishes [`BlobsHeld`].
#[data]
pub struct HoldBlobs {
    /// With at most 900 blocks together.
    pub packs: Vec<NewPack>,
}

/// A blob that was written, and the blocks that it consists of.
#[data]
pub struct NewPack {
    /// The blob.
    pub stored: StoredBlob,
    /// In the order of their bytes.
    pub blocks: Vec<PackedBlock>,
}

/// A part of a blob.
#[data]
#[derive(Copy)]
pub struct PackedBlock {
    /// The hash of its bytes.
    pub hash: ContentHash,
    /// How many there are.
    pub size: u32,
}

/// The storage of an account holds blobs for its drive, until that releases them.
#[data]
pub struct BlobsHeld {
    /// The account.
    pub owner: UserId,
    /// With at most 900 blocks together.
    pub blobs: Vec<HeldBlob>,
}

event! { BlobsHeld "objects.blobs_held" }

/// A blob that is held: the one that was written, or an equal one that was there.
#[data]
pub struct HeldBlob {
    /// The blob.
    pub blob: Blob,
    /// In the order of their bytes.
    pub blocks: Vec<PackedBlock>,
}

/// Gives back one reference to each of some blobs.
#[data]
pub struct ReleaseBlobs {
    /// At most 900.
    pub blobs: Vec<BlobId>,
}

impl Handle<HoldBlobs> for Storage {
    fn handle(&mut self, hold: HoldBlobs, cx: &mut Cx<'_>) -> Result<(), StoreError> {
        let mut blobs = Vec::new();
        for NewPack { stored, blocks } in hold.packs {
            if cx.get::<Hashes>(&stored.hash).is_none() {
                let room = self.check_room(stored.blob.size, cx);
                room.map_err(|OverQuota { quota_mib }| StoreError::Quota { quota_mib })?;
            }
            blobs.push(HeldBlob { blob: self.take_blob(stored, BlobKind::File, cx), blocks });
        }
        cx.publish(&BlobsHeld { owner: cx.key().0, blobs });
        Ok(())
    }
}

impl Handle<ReleaseBlobs> for Storage {
    fn handle(&mut self, release: ReleaseBlobs, cx: &mut Cx<'_>) -> Result<(), Never> {
        for blob in release.blobs {
            if cx.get::<Blobs>(&blob).is_some() {
                self.release_blob(blob, cx);
            }
        }
        Ok(())
    }
}
