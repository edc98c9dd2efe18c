//! Errors, and the limits of pictures.
use std::fmt;

use image::Limits;

/// Why bytes are not read as a picture.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ImageError {
    /// The bytes are in no [`Format`](crate::InputFormat), or are a TIFF file with more than one picture.
    #[error("not a picture in a known format")]
    Format,
    /// Only a [`second_try`](crate::second_try) reads this kind of picture.
    #[error("this kind of picture is not read without media-worker")]
    Foreign,
    /// The file is larger than [`FILE_BYTES_MAX`].
    #[error("{bytes} bytes; at most {FILE_BYTES_MAX} are read")]
    FileSize { bytes: u64 },
    /// The picture has no pixels, more than [`PIXELS_MAX`], or more bytes for each than are decoded.
    #[error("{width} x {height} pixels; 1 to {PIXELS_MAX} in all are read")]
    Pixels { width: u32, height: u32 },
    /// The animation has more than [`FRAMES_MAX`] frames, or more than [`ANIMATION_PIXELS_MAX`] pixels in all of them.
    #[error(
        "an animation of {frames} or more frames; at most {FRAMES_MAX} with {ANIMATION_PIXELS_MAX} \
         pixels in all are read"
    )]
    Animation {
        /// Number of frames. Counting stops just above the limit.
        frames: u64,
    },
    /// The deadline has passed.
    #[error("takes too long to process; use fewer pixels or frames")]
    Late,
    /// The file is damaged, or uses a feature that is not supported.
    #[error("damaged or not supported: {reason}")]
    Damaged {
        /// The message of the decoder or encoder.
        reason: String,
    },
}

impl ImageError {
    pub(crate) fn damaged(reason: impl fmt::Display) -> Self {
        Self::Damaged { reason: reason.to_string() }
    }
}

// Limits of pictures. All are checked before pixels are allocated.

/// Largest file, in bytes. Photos of 200 megapixels have up to 70 MB.
pub const FILE_BYTES_MAX: usize = 100_000_000;

/// Most pixels of a picture that is decoded here. Larger ones get a [`second_try`](crate::second_try).
pub const PIXELS_MAX: u64 = 50_000_000;

/// Most bytes of a decoded picture: 4 for each of [`PIXELS_MAX`]. Pictures with 16 bits a channel may have half as many
/// pixels.
pub const DECODED_BYTES_MAX: u64 = 4 * PIXELS_MAX;

/// Most frames of an animation.
pub const FRAMES_MAX: u64 = 1_000;

/// Most pixels of all frames of an animation. Bounds the time to encode it: 20 seconds of 640 × 480 at 30 frames a second
/// have 184 million.
pub const ANIMATION_PIXELS_MAX: u64 = 200_000_000;

/// Most pixels that a picture is shown with. Larger ones are reduced when they are read.
pub const SHOWN_PIXELS_MAX: u64 = 16_000_000;

/// Longest side that a picture is shown with, in pixels. Source: WebP has 14 bits for it.
pub const SIDE_MAX: u32 = 16_383;

/// Allocation limits of decoders.
pub(crate) fn decoder_limits() -> Limits {
    let mut limits = Limits::no_limits();
    limits.max_alloc = Some(DECODED_BYTES_MAX);
    limits
}
