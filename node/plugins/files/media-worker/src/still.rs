//! Decodes still pictures that a node cannot: other formats, very large pictures, and unusual JPEG files.

use std::fs::File;
use std::io::{Read, Write};

use ffmpeg_next::frame::side_data;
use ffmpeg_next::{Dictionary, Error, Packet, codec, decoder, frame};
use transcode::{MadeStill, OutputFrameMessage, StillFormat, StillOrder, write_frame};

use crate::failure::{MediaRefusal, OrderFailure};
use crate::filters::{build, pass, tone_mapped};
use crate::foreign::ColourDescription;
use crate::heif;
use crate::limits::STILL_PIXELS_MAX;

/// Bytes of a pixel that is written.
const PIXEL_BYTES: usize = 4;

/// How pixels are scaled and converted: with all the colour that the file has.
const SCALING: &str = "flags=bicubic+accurate_rnd+full_chroma_int";

/// A picture as it is stored.
pub(crate) struct StoredPicture {
    pub(crate) picture: frame::Video,
    /// How opaque each pixel is, if that is a picture of its own.
    pub(crate) alpha: Option<frame::Video>,
    /// The part that is shown.
    pub(crate) area: PixelArea,
    /// Filters that turn that part upright, each with a comma behind it.
    pub(crate) turns: String,
    /// The ICC profile; empty if there is none.
    pub(crate) profile: Vec<u8>,
}

/// A part of a picture, in pixels.
#[derive(Clone, Copy)]
pub(crate) struct PixelArea {
    pub(crate) left: u32,
    pub(crate) top: u32,
    pub(crate) width: u32,
    pub(crate) height: u32,
}

/// Decodes what is ordered.
pub(crate) fn still(
    mut file: &File,
    order: StillOrder,
    out: &mut dyn Write,
) -> Result<MadeStill, OrderFailure> {
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    let StoredPicture { picture, alpha, area, turns, profile } = match order.format {
        StillFormat::Bmp => plain("bmp", &bytes)?,
        StillFormat::Heif => heif::read(&bytes)?,
        StillFormat::Jpeg => plain("mjpeg", &bytes)?,
        StillFormat::Png => plain("png", &bytes)?,
        StillFormat::Tiff => plain("tiff", &bytes)?,
    };
    drop(bytes);

    let (width, height) = reduced(area, order);
    let crop = format!("crop={}:{}:{}:{}:exact=1", area.width, area.height, area.left, area.top);
    let scale = format!("scale={width}:{height}:{SCALING}");
    let colours = ColourDescription::of(&picture);
    let shown = if colours.is_hdr() {
        let mapped = tone_mapped(colours, width, height);
        format!("{mapped},zscale=t=iec61966-2-1:m=470bg:r=pc,format=yuv444p,{scale}")
    } else {
        scale.clone()
    };
    // A vertical flip only points into its input. So does a crop, but only HEIF is cropped, which is always converted.
    let last = if turns.ends_with("vflip,") { "copy" } else { "null" };
    let mut made = filtered(&picture, &format!("{crop},{shown},format=rgba,{turns}{last}"))?;
    drop(picture);
    let (stride, row_bytes) = (made.stride(0), made.width() as usize * PIXEL_BYTES);
    if let Some(alpha) = alpha {
        let chain = format!("{crop},{scale}:out_range=pc,format=gray,{turns}copy");
        let alpha = filtered(&alpha, &chain)?;
        for (row, values) in
            made.data_mut(0).chunks_mut(stride).zip(alpha.data(0).chunks(alpha.stride(0)))
        {
            for (pixel, value) in row[..row_bytes].chunks_mut(PIXEL_BYTES).zip(values) {
                pixel[PIXEL_BYTES - 1] = *value;
            }
        }
    }
    for row in made.data(0).chunks(stride) {
        write_frame(out, &OutputFrameMessage::Data(row[..row_bytes].to_vec()))?;
    }
    // Tone mapping has left sRGB.
    let mut primaries = 0;
    if !colours.is_hdr() {
        write_frame(out, &OutputFrameMessage::Data(profile))?;
        primaries = u8::try_from(colours.primaries).unwrap_or(0);
    }
    Ok(MadeStill { width: made.width(), height: made.height(), primaries })
}

/// A file that is one packet of a decoder.
fn plain(decoder: &str, bytes: &[u8]) -> Result<StoredPicture, OrderFailure> {
    let picture = decode(decoder, bytes)?;
    let profile = picture.side_data(side_data::Type::IccProfile).map(|it| it.data().to_vec());
    let (area, profile) = (PixelArea::whole(&picture), profile.unwrap_or_default());
    Ok(StoredPicture { picture, alpha: None, area, turns: String::new(), profile })
}

/// Decodes one picture. Damage is an error: decoders would fill what is missing with grey.
pub(crate) fn decode(decoder: &str, bytes: &[u8]) -> Result<frame::Video, OrderFailure> {
    let codec = decoder::find_by_name(decoder).ok_or(MediaRefusal::StillCodec)?;
    let mut options = Dictionary::new();
    options.set("threads", "1");
    options.set("max_pixels", &STILL_PIXELS_MAX.to_string());
    // That of TIFF would take every tag that it does not know for damage. It refuses files that are cut off anyway.
    if decoder != "tiff" {
        options.set("err_detect", "explode");
    }
    let attempt = || {
        let context = codec::Context::new_with_codec(codec).decoder();
        let mut decoder = context.open_as_with(codec, options)?;
        decoder.send_packet(&Packet::copy(bytes))?;
        decoder.send_eof()?;
        let mut picture = frame::Video::empty();
        decoder.receive_frame(&mut picture).map(|()| picture)
    };
    attempt().map_err(refused)
}

/// Sends a picture through filters. They have to leave a whole frame, with its rows from the top down.
fn filtered(picture: &frame::Video, chain: &str) -> Result<frame::Video, OrderFailure> {
    build(picture, chain).and_then(|mut it| pass(&mut it, picture)).map_err(refused)
}

fn refused(error: Error) -> OrderFailure {
    let is_unusual = error == Error::PatchWelcome;
    OrderFailure::of_input(
        error,
        if is_unusual { MediaRefusal::StillCodec } else { MediaRefusal::Still },
    )
}

/// The size of an area within the limits of an order.
fn reduced(area: PixelArea, order: StillOrder) -> (u32, u32) {
    let (width, height) = (f64::from(area.width), f64::from(area.height));
    let by_pixels = (f64::from(order.pixels_max) / (width * height)).sqrt();
    let factor = by_pixels.min(f64::from(order.side_max) / width.max(height)).min(1.0);
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "at most the side")]
    let scaled = |side: f64| ((side * factor) as u32).max(1);
    (scaled(width), scaled(height))
}

impl PixelArea {
    pub(crate) fn whole(picture: &frame::Video) -> Self {
        Self { left: 0, top: 0, width: picture.width(), height: picture.height() }
    }
}
