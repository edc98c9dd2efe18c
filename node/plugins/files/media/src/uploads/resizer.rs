//! Makes pictures in sizes and formats that are requested: a few at once, on threads that give way to others.

use std::sync::Arc;

use crate::image_sizes::{
    ImageError, OfferedFormats, PictureOutputFormat, decoding_bytes, pixels, resize,
};
use bytes::{Bytes, BytesMut};
use entity::Problem;
use files::media::api::{AnySize, CustomSize};
use futures::TryStreamExt;
use gateway::picture_memory::PictureMemory;
use gateway::ports::Ports;
use gateway::problem::{INTERNAL, INVALID_INPUT, OVERLOADED};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

/// Pictures that a node makes at once. Each takes a processor, and up to 150 MB of memory.
const AT_ONCE: usize = 2;

/// Makes pictures in other sizes. Clones share state.
#[derive(Clone)]
pub(crate) struct Resizer {
    ports: Ports,
    permits: Arc<Semaphore>,
    formats: OfferedFormats,
    memory: PictureMemory,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ResizedPicture {
    pub(crate) size: CustomSize,
    pub(crate) output: PictureOutputFormat,
}

impl Resizer {
    pub(crate) fn new(ports: Ports, formats: OfferedFormats, memory: PictureMemory) -> Self {
        Self { ports, permits: Arc::new(Semaphore::new(AT_ONCE)), formats, memory }
    }

    /// Whether clients that accept AVIF get it.
    pub(crate) fn has_avif(&self) -> bool {
        self.formats.avif.is_some()
    }

    /// Makes a picture as AVIF, of one that is at least as large.
    pub(crate) async fn avif(
        &self,
        source: blobs::ByteStream,
        size: AnySize,
        deadline: Instant,
    ) -> Result<Bytes, Problem> {
        let encoder = self.formats.avif.as_ref().ok_or_else(|| failed(&"there is no encoder"))?;
        let (pixels, _permit) = self.run(source, deadline, move |it| pixels(it, size)).await?;
        let left = deadline.saturating_duration_since(Instant::now());
        let picture = (encoder.0)(pixels, left).await;
        Ok(picture.map_err(|error| failed(&error))?.into())
    }

    /// Makes a picture of a larger one.
    pub(crate) async fn resize(
        &self,
        source: blobs::ByteStream,
        made: ResizedPicture,
        deadline: Instant,
    ) -> Result<Bytes, Problem> {
        let (resized, _permit) =
            self.run(source, deadline, move |it| resize(it, made.size, made.output)).await?;
        Ok(resized.into())
    }

    /// Works on a picture, which is read when it is its turn. The turn lasts as long as the permit.
    async fn run<T: Send + 'static>(
        &self,
        source: blobs::ByteStream,
        deadline: Instant,
        work: impl FnOnce(&[u8]) -> Result<T, ImageError> + Send + 'static,
    ) -> Result<(T, OwnedSemaphorePermit), Problem> {
        let waiting = timeout_at(deadline, Arc::clone(&self.permits).acquire_owned()).await;
        let overloaded = || OVERLOADED.because("Too many pictures are being made. Try again.");
        let permit = waiting.ok().ok_or_else(overloaded)?;
        let permit = permit.expect("the semaphore is never closed");
        let source: BytesMut = source.try_collect().await.map_err(|error| failed(&error))?;
        let source = source.freeze();
        let reserving = timeout_at(deadline, self.memory.reserve(source.clone(), decoding_bytes));
        let reserved = reserving.await.ok().ok_or_else(overloaded)?;
        let reserved = reserved.map_err(|error| INVALID_INPUT.because(error.to_string()))?;
        // A client that has gone leaves the permit with the work.
        let working = self.ports.offload.run(move || (work(&source), permit, reserved));
        let (made, permit, _reserved) = working.await.map_err(|error| failed(&error))?;
        Ok((made.map_err(|error| failed(&error))?, permit))
    }
}

fn failed(why: &dyn std::fmt::Display) -> Problem {
    INTERNAL.because(format!("The picture was not made: {why}. Try again."))
}
