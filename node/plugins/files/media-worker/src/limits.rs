//! Limits of files and of what is made of them.

/// Longest video, in seconds: 4 hours, as the contract of videos has it.
pub(crate) const DURATION_SECONDS_MAX: u64 = 4 * 60 * 60;

/// Most tracks of a file. Each takes memory and time before anything is known of it.
pub(crate) const STREAMS_MAX: usize = 64;

/// Most sound tracks, and most captions, that are reported of a file: one more than a video keeps, which tells it that some
/// are left out.
pub(crate) const TRACKS_MAX: usize = 9;

/// Longest language of a track, in bytes. Longer ones are none.
pub(crate) const LANGUAGE_BYTES_MAX: usize = 8;

/// Longest title of a track, in characters. The rest is cut off.
pub(crate) const TITLE_CHARS_MAX: usize = 80;

/// Shortest side of a picture, in pixels: a block of the encoder.
pub(crate) const SIDE_PIXELS_MIN: u32 = 16;

/// Most pixels of a picture: 4096 by 4096. Decoders keep up to 17 pictures in memory.
pub(crate) const PIXELS_MAX: u32 = 1 << 24;

/// Most pixels of a still picture. Phones take 200 million, which are 300 to 600 MB as they are decoded.
pub(crate) const STILL_PIXELS_MAX: u64 = 210_000_000;

/// Most packets that are kept while a key frame is looked for in a stream, in bytes.
pub(crate) const KEPT_BYTES_MAX: usize = 128 << 20;

/// How far a pixel may be from a square, as a factor. Beyond that, what the file says is taken for an error.
pub(crate) const PIXEL_STRETCH_MAX: i32 = 8;

/// Most text of one captions track, in bytes. A film has a tenth of a megabyte.
pub(crate) const CAPTIONS_BYTES_MAX: usize = 4 << 20;

/// Most memory of a process, as addresses, in bytes. `FFmpeg` has no limit of its own.
pub(crate) const ADDRESS_BYTES_MAX: u64 = 2 << 30;

/// Longest time that a process may compute, in seconds. A chunk takes minutes, if its pictures are large.
pub(crate) const CPU_SECONDS_MAX: u64 = 60 * 60;

/// Most unreadable places in one file. After them the rest is not tried.
pub(crate) const READ_ERRORS_MAX: u32 = 10_000;

/// How much of a file is read to find out what its tracks are, in bytes.
pub(crate) const PROBED_BYTES: u32 = 20_000_000;

/// How much of a file is read to find out what its tracks are, in microseconds.
pub(crate) const PROBED_MICROSECONDS: u32 = 5_000_000;
