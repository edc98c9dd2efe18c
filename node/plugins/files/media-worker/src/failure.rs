//! Failures of an order: refusals, which people read, and faults of the program or the machine.

use std::io;

use ffmpeg_next::Error;
use ffmpeg_next::error::{EIO, ENOMEM};

use crate::limits::{
    CAPTIONS_BYTES_MAX, DURATION_SECONDS_MAX, PIXELS_MAX, READ_ERRORS_MAX, SIDE_PIXELS_MIN,
    STILL_PIXELS_MAX, STREAMS_MAX,
};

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
    /// It is in none of the formats that are read.
    #[error("This is no video, or none in a usual format. Convert it to MP4.")]
    Format,
    /// It is in one of them, but its description cannot be read.
    #[error("The file is damaged or incomplete. Upload it once more.")]
    Damaged,
    /// Its description promises more than there is. In seconds: what there is, and what was promised.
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
    /// A still picture has more than [`STILL_PIXELS_MAX`], or its decoder does not tell that from damage.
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
    /// What a failed call that reads the file means.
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
