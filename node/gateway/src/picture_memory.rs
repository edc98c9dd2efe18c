//! Memory limit for decoding pictures, shared by all parts of a node.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::spawn_blocking;

use crate::part::Mount;

/// Memory up to which a picture never waits, in MiB. Each part limits how many it decodes at once.
const SMALL_MIB_MAX: u32 = 32;

/// The share of pictures in the memory budget. Clones share state.
#[derive(Clone, Debug)]
pub struct PictureMemory {
    share_mib: Option<u32>,
    free_mib: Arc<Semaphore>,
}

impl PictureMemory {
    /// Finds the share of a node. The first part that asks creates it.
    pub fn of(node: &mut Mount<'_>) -> Self {
        let memory = node.find::<Self>();
        let memory = memory.unwrap_or_else(|| Self::new(node.config.memory_shares().pictures_mib));
        node.provide(memory.clone());
        memory
    }

    /// Waits for the bytes that `estimate` finds for a file, or for the whole share if that is less.
    /// Keep the result until the pixels are freed. It is none if the picture is small or memory is ample.
    pub async fn reserve(
        &self,
        file: Bytes,
        estimate: fn(&[u8]) -> u64,
    ) -> Option<OwnedSemaphorePermit> {
        let share_mib = self.share_mib?;
        // Parsing a header can be slow, or panic.
        let bytes = spawn_blocking(move || estimate(&file)).await.unwrap_or(u64::MAX);
        let mib = u32::try_from(bytes >> 20).unwrap_or(u32::MAX);
        if mib <= SMALL_MIB_MAX {
            return None;
        }
        Arc::clone(&self.free_mib).acquire_many_owned(mib.min(share_mib)).await.ok()
    }

    fn new(share_mib: Option<u32>) -> Self {
        Self { share_mib, free_mib: Arc::new(Semaphore::new(share_mib.unwrap_or(0) as usize)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn huge_picture_takes_the_whole_share_and_small_ones_pass() {
        let memory = PictureMemory::new(Some(100));
        let _huge = memory.reserve(Bytes::new(), |_| 600 << 20).await;
        assert_eq!(memory.free_mib.available_permits(), 0);
        assert!(memory.reserve(Bytes::new(), |_| 1 << 20).await.is_none());
    }
}
