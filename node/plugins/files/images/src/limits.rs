//! Limits of pictures. All are checked before pixels are allocated.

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
