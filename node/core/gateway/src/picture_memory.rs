//! Memory limit for decoding pictures, shared by all parts of a node.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::spawn_blocking;

use crate::part::Mount;

/// Memory up to which a picture never waits, in MiB. Each part limits how many it decodes at once.
const SMALL_MIB_MAX: u32 = 32;

/// One picture may take a third of the budget: a busy node needs about half for itself.
const BUDGET_PARTS: u64 = 3;

/// A picture does not fit the memory budget, and must not be decoded.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error(
    "The picture may take {mib} MiB to decode, and this node allows {mib_max}. Use a smaller picture, or ask the \
     operator to raise memory_mib."
)]
pub struct PictureTooLarge {
    mib: u32,
    mib_max: u64,
}

/// The share of pictures in the memory budget. Clones share state.
#[derive(Clone, Debug)]
pub struct PictureMemory {
    share_mib: Option<u32>,
    /// Limit of one picture. It applies only if there is a share.
    mib_max: u64,
    free_mib: Arc<Semaphore>,
}

impl PictureMemory {
    /// Returns the node's shared instance, which the first caller creates.
    pub fn of(node: &mut Mount<'_>) -> Self {
        let memory = node.find::<Self>();
        let budget_mib = node.config.memory_mib.unwrap_or(u64::MAX);
        let memory = memory
            .unwrap_or_else(|| Self::new(node.config.memory_shares().pictures_mib, budget_mib));
        node.provide(memory.clone());
        memory
    }

    /// Waits for and reserves the bytes that `estimate` finds for a file, or the whole share if that is less. Keep the
    /// result until the pixels are freed. It is `None` if the picture is small or memory is ample.
    ///
    /// # Errors
    ///
    /// [`PictureTooLarge`], without waiting. Never if memory is ample.
    pub async fn reserve(
        &self,
        file: Bytes,
        estimate: fn(&[u8]) -> u64,
    ) -> Result<Option<OwnedSemaphorePermit>, PictureTooLarge> {
        let Some(share_mib) = self.share_mib else { return Ok(None) };
        // Parsing a header can be slow, or panic.
        let bytes = spawn_blocking(move || estimate(&file)).await.unwrap_or(u64::MAX);
        let mib = u32::try_from(bytes >> 20).unwrap_or(u32::MAX);
        if mib <= SMALL_MIB_MAX {
            return Ok(None);
        }
        if u64::from(mib) > self.mib_max {
            return Err(PictureTooLarge { mib, mib_max: self.mib_max });
        }
        Ok(Arc::clone(&self.free_mib).acquire_many_owned(mib.min(share_mib)).await.ok())
    }

    fn new(share_mib: Option<u32>, budget_mib: u64) -> Self {
        Self {
            share_mib,
            mib_max: budget_mib / BUDGET_PARTS,
            free_mib: Arc::new(Semaphore::new(share_mib.unwrap_or(0) as usize)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn huge_picture_takes_the_whole_share_and_small_ones_pass() {
        let memory = PictureMemory::new(Some(100), 2_048);
        let _huge = memory.reserve(Bytes::new(), |_| 600 << 20).await.unwrap();
        assert_eq!(memory.free_mib.available_permits(), 0);
        assert!(memory.reserve(Bytes::new(), |_| 1 << 20).await.unwrap().is_none());
    }

    #[tokio::test]
    async fn picture_above_a_third_of_the_budget_is_refused_unless_memory_is_ample() {
        let (small, ample) = (PictureMemory::new(Some(73), 1_024), PictureMemory::new(None, 6_144));
        let _fitting = small.reserve(Bytes::new(), |_| 341 << 20).await.unwrap();
        let error = small.reserve(Bytes::new(), |_| 342 << 20).await.unwrap_err();
        assert!(error.to_string().contains("memory_mib"), "{error}");
        assert!(ample.reserve(Bytes::new(), |_| u64::MAX).await.unwrap().is_none());
    }
}
