//! Encoder of JPEG.

use ffmpeg_next::format::Pixel;
use ffmpeg_next::{Dictionary, Error, Packet, codec, frame};

use crate::codecs;
use crate::failure::OrderFailure;

/// How pictures are kept before they are encoded: with as much colour as light, so that they can stand side by side
/// wherever they end.
pub(crate) const PIXEL: Pixel = Pixel::YUVJ444P;

/// Quality: lower is better, and larger. It is 5 on the encoder's scale of 1 to 31, which has 118 steps for each.
const QUALITY: &str = "590";

pub(crate) fn encode(picture: &mut frame::Video) -> Result<Vec<u8>, OrderFailure> {
    let codec = codecs::encoder(codecs::JPEG)?;
    let mut encoder = codec::Context::new_with_codec(codec).encoder().video().map_err(failed)?;
    encoder.set_width(picture.width());
    encoder.set_height(picture.height());
    encoder.set_format(PIXEL);
    encoder.set_time_base((1, 1));
    let mut options = Dictionary::new();
    options.set("threads", "1");
    options.set("flags", "+qscale");
    options.set("global_quality", QUALITY);
    options.set("color_range", "pc");
    let mut encoder = encoder.open_with(options).map_err(failed)?;
    picture.set_pts(Some(0));
    encoder.send_frame(picture).map_err(failed)?;
    encoder.send_eof().map_err(failed)?;
    let mut packet = Packet::empty();
    encoder.receive_packet(&mut packet).map_err(failed)?;
    packet.data().map(<[u8]>::to_vec).ok_or_else(|| failed(Error::Bug))
}

fn failed(error: Error) -> OrderFailure {
    OrderFailure::Library("encoding JPEG", error)
}
