//! Codecs that are used, by the names that `FFmpeg` gives them.

use ffmpeg_next::{Codec, codec, decoder, encoder, format};

use crate::failure::OrderFailure;

/// Encoder of H.264.
pub(crate) const H264: &str = "libx264";

/// Encoder of AAC.
pub(crate) const AAC: &str = "aac";

/// Encoder of AV1, for AVIF. Videos do not need it.
pub(crate) const AV1: &str = "libaom-av1";

/// Encoder of JPEG.
pub(crate) const JPEG: &str = "mjpeg";

/// Decoders of pictures, sound and captions in videos. No other is run for them: each is code that strangers could reach.
pub(crate) const DECODERS: &str = "\
    cfhd,cinepak,dnxhd,dvvideo,ffv1,ffvhuff,flv,h263,h264,hevc,huffyuv,indeo3,indeo5,libdav1d,mjpeg,mjpegb,mpeg1video,\
    mpeg2video,mpeg4,msmpeg4,msmpeg4v2,msvideo1,prores,qtrle,rawvideo,rv30,rv40,svq1,svq3,theora,utvideo,v210,vc1,vp6f,vp8,vp9,\
    wmv1,wmv2,wmv3,\
    aac,aac_latm,ac3,adpcm_ima_qt,adpcm_ima_wav,adpcm_ms,adpcm_swf,alac,amrnb,amrwb,cook,dca,eac3,flac,g722,g726,g726le,gsm,\
    gsm_ms,mp1,mp1float,mp2,mp2float,mp3,mp3float,nellymoser,opus,pcm_alaw,pcm_bluray,pcm_dvd,pcm_f32be,pcm_f32le,pcm_f64be,\
    pcm_f64le,pcm_mulaw,pcm_s16be,pcm_s16le,pcm_s24be,pcm_s24le,pcm_s32be,pcm_s32le,pcm_s8,pcm_u8,qcelp,qdm2,s302m,speex,\
    truehd,vorbis,wmalossless,wmapro,wmav1,wmav2,wmavoice,\
    ass,mov_text,srt,ssa,subrip,text,webvtt";

/// Decoders without which most uploads could not be read.
const USUAL_DECODERS: [&str; 7] = ["aac", "h264", "hevc", "libdav1d", "opus", "vp8", "vp9"];

/// The decoder for a codec, if it may run.
pub(crate) fn decoder_of(id: codec::Id) -> Option<Codec> {
    decoder::find(id).filter(|it| DECODERS.split(',').any(|name| name == it.name()))
}

pub(crate) fn encoder(name: &'static str) -> Result<Codec, OrderFailure> {
    encoder::find_by_name(name).ok_or(OrderFailure::NoEncoder(name))
}

/// Essential codecs and formats that the libraries lack.
pub(crate) fn missing() -> Vec<&'static str> {
    let encoders = [H264, AAC, JPEG].into_iter().filter(|it| encoder::find_by_name(it).is_none());
    let decoders = USUAL_DECODERS.into_iter().filter(|it| decoder::find_by_name(it).is_none());
    encoders.chain(decoders).collect()
}

pub(crate) fn versions() -> String {
    let libraries = [("libavcodec", codec::version()), ("libavformat", format::version())];
    let texts = libraries
        .map(|(name, it)| format!("{name} {}.{}.{}", it >> 16, (it >> 8) & 0xff, it & 0xff));
    texts.join(", ")
}
