//! Limits of files, and failures of an order: refusals, which people read, and faults of the program or the machine.

use std::io;

use ffmpeg_next::Error;
use ffmpeg_next::error::{EIO, ENOMEM};

/// Why an order was not carried out.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OrderFailure {
    /// The file cannot be used. Another attempt would not help.
    #[error(transparent)]
    Refused(#[from] MediaRefusal),
    /// The argument is no order.
    #[error("expected an order as JSON, or `check`: {0}")]
    Order(serde_json::Error),
    /// An encoder is not among the libraries.
    #[error("FFmpeg has no encoder {0}: install one with it")]
    NoEncoder(&'static str),
    /// `FFmpeg` has failed at something that does not depend on the file.
    #[error("{0}: {1}")]
    Library(&'static str, Error),
    /// The file cannot be read, or the node is gone.
    #[error("standard input or output failed: {0}")]
    Io(#[from] io::Error),
}

/// Why a file cannot be used.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub(crate) enum MediaRefusal {
    /// The file is in no supported format.
    #[error("This is no video, or none in a usual format. Convert it to MP4.")]
    Format,
    /// The format is supported, but the file's header cannot be read.
    #[error("The file is damaged or incomplete. Upload it once more.")]
    Damaged,
    /// The file is shorter than it declares. In seconds: the actual and the declared length.
    #[error("The file is incomplete: it ends after {0} of {1} seconds. Upload it once more.")]
    EndsEarly(u64, u64),
    /// It needs more memory than a process gets.
    #[error("The file needs too much memory. Convert it to a smaller one.")]
    Memory,
    /// More than [`STREAMS_MAX`] tracks.
    #[error("The file has {0} tracks; at most {STREAMS_MAX} are allowed.")]
    StreamCount(usize),
    /// Sound, captions or a cover, but no moving picture.
    #[error("The file has no moving picture.")]
    NoPicture,
    /// It has a picture, and no decoder for it.
    #[error("The picture is encoded in an unusual way. Convert it to H.264.")]
    Codec,
    /// A sound track has no decoder.
    #[error("A sound track is left out: it is encoded in an unusual way. Convert it to AAC.")]
    SoundCodec,
    /// A track of captions has no decoder.
    #[error("Captions are left out: they are not stored as text.")]
    CaptionsCodec,
    /// A still picture has no decoder.
    #[error("The picture is encoded in an unusual way. Convert it to JPEG or PNG.")]
    StillCodec,
    /// A still picture has more than [`STILL_PIXELS_MAX`], or is damaged: its decoder does not distinguish the two.
    #[error(
        "The picture is damaged, cut off, or has more than {} megapixels.",
        STILL_PIXELS_MAX / 1_000_000
    )]
    Still,
    /// Not one picture can be decoded, in all of the file or in one part of it.
    #[error("The picture is damaged: it cannot be decoded.")]
    PictureDamaged,
    /// A sound track cannot be decoded.
    #[error("The sound is damaged: it cannot be decoded.")]
    SoundDamaged,
    /// Captions have more than [`CAPTIONS_BYTES_MAX`].
    #[error("The captions have more than {} MB of text.", CAPTIONS_BYTES_MAX >> 20)]
    CaptionsSize,
    /// A picture of this width and height is too small.
    #[error("The picture has {0} × {1} pixels; each side needs {SIDE_PIXELS_MIN}.")]
    TooSmall(u32, u32),
    /// A picture of this width and height is too large.
    #[error(
        "The picture has {0} × {1} pixels, more than {side} × {side}. Convert it to a smaller one.",
        side = PIXELS_MAX.isqrt()
    )]
    TooLarge(u32, u32),
    /// Longer than [`DURATION_SECONDS_MAX`].
    #[error("The video is longer than {} hours. Cut it.", DURATION_SECONDS_MAX / 3_600)]
    TooLong,
    /// The order names a track that it does not have.
    #[error("The file has no usable track {0}.")]
    NoTrack(u32),
    /// There are more than [`READ_ERRORS_MAX`] damaged places.
    #[error("The file is damaged in more than {READ_ERRORS_MAX} places.")]
    ReadErrors,
}

impl OrderFailure {
    /// Classifies an error from reading the file.
    pub(crate) fn of_input(error: Error, otherwise: MediaRefusal) -> Self {
        if error == (Error::Other { errno: EIO }) {
            Self::Io(io::Error::from_raw_os_error(EIO))
        } else if error == (Error::Other { errno: ENOMEM }) {
            Self::Refused(MediaRefusal::Memory)
        } else {
            Self::Refused(otherwise)
        }
    }
}

/// Longest video, in seconds: 4 hours, as the contract of videos has it.
pub(crate) const DURATION_SECONDS_MAX: u64 = 4 * 60 * 60;

/// Most tracks of a file. Each takes memory and time before anything is known of it.
pub(crate) const STREAMS_MAX: usize = 64;

/// Most sound tracks, and most captions, that are reported of a file: one more than a video keeps, so that it can
/// detect that some are left out.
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
