use std::fmt;

use crate::limits::{ANIMATION_PIXELS_MAX, FILE_BYTES_MAX, FRAMES_MAX, PIXELS_MAX};

/// Why bytes are not read as a picture.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ImageError {
    /// They do not begin like a JPEG, PNG, GIF or WebP file.
    Format,
    /// There are more than [`FILE_BYTES_MAX`].
    FileSize {
        /// How many.
        bytes: u64,
    },
    /// The picture has no pixels, more than [`PIXELS_MAX`], or more bytes for each than are decoded.
    Pixels {
        /// Its width.
        width: u32,
        /// Its height.
        height: u32,
    },
    /// The animation has more than [`FRAMES_MAX`] frames, or more than [`ANIMATION_PIXELS_MAX`] pixels in all of them.
    Animation {
        /// Its frames. Counting ends behind the most that are allowed.
        frames: u64,
    },
    /// The deadline has passed.
    Late,
    /// They are damaged, or use a feature that is not supported.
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

impl fmt::Display for ImageError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Format => f.write_str("not a JPEG, PNG, GIF or WebP file"),
            Self::FileSize { bytes } => {
                write!(f, "{bytes} bytes; at most {FILE_BYTES_MAX} are read")
            }
            Self::Pixels { width, height } => {
                write!(f, "{width} x {height} pixels; 1 to {PIXELS_MAX} in all are read")
            }
            Self::Animation { frames } => write!(
                f,
                "an animation of {frames} or more frames; at most {FRAMES_MAX} with {ANIMATION_PIXELS_MAX} pixels in all are read"
            ),
            Self::Late => f.write_str("takes too long to process; use fewer pixels or frames"),
            Self::Damaged { reason } => write!(f, "damaged or not supported: {reason}"),
        }
    }
}

impl std::error::Error for ImageError {}
