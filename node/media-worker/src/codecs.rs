//! Codecs that are used, by the names that `FFmpeg` gives them.

use ffmpeg_next::{Codec, Dictionary, codec, decoder, encoder, format};

use crate::failure::{Failure, Refusal};
use crate::limits::PIXELS_MAX;
use crate::source::{Source, Track};

/// Encoder of H.264.
pub(crate) const H264: &str = "libx264";

/// Encoder of AAC.
pub(crate) const AAC: &str = "aac";

/// Encoder of AV1, for AVIF. Videos do not need it.
pub(crate) const AV1: &str = "libaom-av1";

/// Encoder of JPEG.
pub(crate) const JPEG: &str = "mjpeg";

/// Decoders of pictures, sound and captions. No other is ever run: each is code that strangers could reach.
const DECODERS: [&str; 45] = [
    "dnxhd",
    "h263",
    "h264",
    "hevc",
    "libdav1d",
    "mjpeg",
    "mpeg1video",
    "mpeg2video",
    "mpeg4",
    "prores",
    "theora",
    "vc1",
    "vp8",
    "vp9",
    "aac",
    "aac_latm",
    "ac3",
    "alac",
    "amrnb",
    "amrwb",
    "dca",
    "eac3",
    "flac",
    "mp2",
    "mp2float",
    "mp3",
    "mp3float",
    "opus",
    "pcm_alaw",
    "pcm_bluray",
    "pcm_f32le",
    "pcm_mulaw",
    "pcm_s16be",
    "pcm_s16le",
    "pcm_s24be",
    "pcm_s24le",
    "pcm_s32le",
    "truehd",
    "vorbis",
    "ass",
    "mov_text",
    "srt",
    "ssa",
    "subrip",
    "webvtt",
];

/// Decoders without which most uploads could not be read.
const USUAL_DECODERS: [&str; 7] = ["aac", "h264", "hevc", "libdav1d", "opus", "vp8", "vp9"];

/// All decoders that may run, as `FFmpeg` takes a list.
pub(crate) fn decoders() -> String {
    DECODERS.join(",")
}

/// The decoder for a codec, if it may run.
pub(crate) fn decoder_of(id: codec::Id) -> Option<Codec> {
    decoder::find(id).filter(|it| DECODERS.contains(&it.name()))
}

/// Opens the decoder for a track.
pub(crate) fn open(source: &Source, track: &Track) -> Result<decoder::Opened, Failure> {
    let stream = source.input.stream(track.index).expect("a track is a stream of its file");
    let codec = decoder_of(stream.parameters().id()).ok_or(Refusal::Codec)?;
    let context = codec::Context::from_parameters(stream.parameters());
    let mut decoder = context.map_err(|it| Failure::of_input(it, Refusal::Codec))?.decoder();
    decoder.set_packet_time_base(track.time_base);
    let mut options = Dictionary::new();
    options.set("threads", "1");
    options.set("max_pixels", &PIXELS_MAX.to_string());
    decoder.open_as_with(codec, options).map_err(|it| Failure::of_input(it, Refusal::Codec))
}

/// An encoder by its name.
pub(crate) fn encoder(name: &'static str) -> Result<Codec, Failure> {
    encoder::find_by_name(name).ok_or(Failure::NoEncoder(name))
}

/// Essential codecs and formats that the libraries lack.
pub(crate) fn missing() -> Vec<&'static str> {
    let encoders = [H264, AAC, JPEG].into_iter().filter(|it| encoder::find_by_name(it).is_none());
    let decoders = USUAL_DECODERS.into_iter().filter(|it| decoder::find_by_name(it).is_none());
    encoders.chain(decoders).collect()
}

/// Versions of the libraries.
pub(crate) fn versions() -> String {
    let libraries = [("libavcodec", codec::version()), ("libavformat", format::version())];
    let texts = libraries
        .map(|(name, it)| format!("{name} {}.{}.{}", it >> 16, (it >> 8) & 0xff, it & 0xff));
    texts.join(", ")
}
