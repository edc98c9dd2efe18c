use std::fmt;

use crate::limits::{ANIMATION_PIXELS_MAX, FILE_BYTES_MAX, FRAMES_MAX, PIXELS_MAX};

/// Why bytes are not read as a picture.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ImageError {
    /// They are in no [`Format`](crate::Format), or a TIFF file that is more than one picture.
    #[error("not a picture in a known format")]
    Format,
    /// Only a [`second_try`](crate::second_try) reads this kind of picture.
    #[error("this kind of picture is not read without media-worker")]
    Foreign,
    /// There are more than [`FILE_BYTES_MAX`].
    #[error("{bytes} bytes; at most {FILE_BYTES_MAX} are read")]
    FileSize {
        /// How many.
        bytes: u64,
    },
    /// The picture has no pixels, more than [`PIXELS_MAX`], or more bytes for each than are decoded.
    #[error("{width} x {height} pixels; 1 to {PIXELS_MAX} in all are read")]
    Pixels {
        /// Its width.
        width: u32,
        /// Its height.
        height: u32,
    },
    /// The animation has more than [`FRAMES_MAX`] frames, or more than [`ANIMATION_PIXELS_MAX`] pixels in all of them.
    #[error(
        "an animation of {frames} or more frames; at most {FRAMES_MAX} with {ANIMATION_PIXELS_MAX} \
         pixels in all are read"
    )]
    Animation {
        /// Its frames. Counting ends behind the most that are allowed.
        frames: u64,
    },
    /// The deadline has passed.
    #[error("takes too long to process; use fewer pixels or frames")]
    Late,
    /// They are damaged, or use a feature that is not supported.
    #[error("damaged or not supported: {reason}")]
    Damaged {
        /// What the decoder or encoder says.
        reason: String,
    },
}

impl ImageError {
    pub(crate) fn damaged(reason: impl fmt::Display) -> Self {
        Self::Damaged { reason: reason.to_string() }
    }
}
