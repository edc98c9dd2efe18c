//! Frames of animations: counted from the structure of the file before any is decoded, then decoded one by one.

use std::io::Cursor;
use std::time::Duration;

use image::codecs::gif::GifDecoder;
use image::codecs::png::PngDecoder;
use image::codecs::webp::WebPDecoder;
use image::{AnimationDecoder, DynamicImage, Frame, Frames, ImageDecoder};

use crate::canvas::Canvas;
use crate::error::{ANIMATION_PIXELS_MAX, FRAMES_MAX, decoder_limits};
use crate::{ImageError, InputFormat, container, png};

/// Shortest time that a frame is shown. A frame that claims less gets [`FRAME_LASTS`], as in all browsers.
const FRAME_LASTS_MIN: Duration = Duration::from_millis(20);

/// Duration of a frame that declares none.
const FRAME_LASTS: Duration = Duration::from_millis(100);

/// A frame as it is shown.
pub(crate) struct ComposedFrame {
    pub(crate) canvas: Canvas,
    pub(crate) duration: Duration,
}

/// How many frames a file has, and how many pixels all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct AnimationExtent {
    pub(crate) frames: u64,
    pub(crate) pixels: u64,
}

impl AnimationExtent {
    /// Measures a file of `area` pixels without decoding it.
    pub(crate) fn of(bytes: &[u8], format: InputFormat, area: u64) -> Self {
        match format {
            InputFormat::Gif => gif(bytes, area).unwrap_or_else(|partial| partial),
            InputFormat::Webp => {
                let frames =
                    container::chunks(bytes).filter(|chunk| chunk.name == *b"ANMF").count();
                let frames = (frames as u64).max(1);
                Self { frames, pixels: frames * area }
            }
            InputFormat::Png => {
                let frames = png::frames(bytes);
                Self { frames, pixels: frames * area }
            }
            InputFormat::Bmp | InputFormat::Heif | InputFormat::Jpeg | InputFormat::Tiff => {
                Self { frames: 1, pixels: area }
            }
        }
    }

    /// Refuses more than the limits.
    pub(crate) fn check(self) -> Result<(), ImageError> {
        let is_fine =
            self.frames <= 1 || self.frames <= FRAMES_MAX && self.pixels <= ANIMATION_PIXELS_MAX;
        is_fine.then_some(()).ok_or(ImageError::Animation { frames: self.frames })
    }

    fn add(&mut self, pixels: u64) {
        self.frames += 1;
        self.pixels += pixels;
    }
}

/// Follows the blocks of a GIF. For a truncated file, the error holds the counts so far. Source: the specification of
/// GIF 89a.
fn gif(bytes: &[u8], area: u64) -> Result<AnimationExtent, AnimationExtent> {
    let mut extent = AnimationExtent::default();
    let mut at = 13 + table_bytes(*bytes.get(10).ok_or(extent)?);
    loop {
        match bytes.get(at).ok_or(extent)? {
            0x21 => at = behind_blocks(bytes, at + 2).ok_or(extent)?,
            0x2c => {
                let frame = bytes.get(at + 1..at + 10).ok_or(extent)?;
                let side = |at: usize| u64::from(u16::from_le_bytes([frame[at], frame[at + 1]]));
                // A frame may be larger than the picture: it is decoded whole.
                extent.add(area.max(side(4) * side(6)));
                at = behind_blocks(bytes, at + 11 + table_bytes(frame[8])).ok_or(extent)?;
            }
            _ => return Ok(extent),
        }
    }
}

/// Size of the colour table that a field of flags announces.
fn table_bytes(flags: u8) -> usize {
    if flags & 0x80 == 0 { 0 } else { 3 << ((flags & 7) + 1) }
}

/// The offset after a chain of sub-blocks.
fn behind_blocks(bytes: &[u8], mut at: usize) -> Option<usize> {
    loop {
        match *bytes.get(at)? {
            0 => return Some(at + 1),
            length => at += 1 + usize::from(length),
        }
    }
}

/// Decodes an animation, frame by frame. One that is cut off or damaged ends with its last complete frame.
pub(crate) fn decode(
    bytes: &[u8],
    format: InputFormat,
) -> Result<impl Iterator<Item = ComposedFrame> + '_, ImageError> {
    let frames: Frames<'_> = match format {
        InputFormat::Gif => {
            let mut decoder = GifDecoder::new(Cursor::new(bytes)).map_err(ImageError::damaged)?;
            decoder.set_limits(decoder_limits()).map_err(ImageError::damaged)?;
            decoder.into_frames()
        }
        InputFormat::Webp => {
            WebPDecoder::new(Cursor::new(bytes)).map_err(ImageError::damaged)?.into_frames()
        }
        InputFormat::Png => {
            let decoder = PngDecoder::with_limits(Cursor::new(bytes), decoder_limits());
            decoder.and_then(PngDecoder::apng).map_err(ImageError::damaged)?.into_frames()
        }
        InputFormat::Bmp | InputFormat::Heif | InputFormat::Jpeg | InputFormat::Tiff => {
            return Err(ImageError::damaged("no animation"));
        }
    };
    Ok(frames.map_while(Result::ok).map(shown))
}

fn shown(frame: Frame) -> ComposedFrame {
    let said = Duration::from(frame.delay());
    let duration = if said < FRAME_LASTS_MIN { FRAME_LASTS } else { said };
    ComposedFrame { canvas: Canvas::new(DynamicImage::from(frame.into_buffer())), duration }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arbitrary_input_has_few_frames() {
        let gif = b"GIF89a\x01\0\x01\0\x80\0\0\0\0\0\xff\xff\xff!\xf9\x04\0\0\0\0\0,\0\0\0\0\x01\0\x01\0\0\x02\x01D\0;";
        let webp = b"RIFF\x1c\0\0\0WEBPANMF\x02\0\0\0abANMF\x02\0\0\0ab";
        assert_eq!(
            AnimationExtent::of(gif, InputFormat::Gif, 1),
            AnimationExtent { frames: 1, pixels: 1 }
        );
        assert_eq!(
            AnimationExtent::of(webp, InputFormat::Webp, 3),
            AnimationExtent { frames: 2, pixels: 6 }
        );
        fuzz::target("frames").seeds([&gif[..], &webp[..]]).run(|bytes| {
            for format in [InputFormat::Gif, InputFormat::Png, InputFormat::Webp] {
                // Each frame has a header of its own, so the file size bounds their number.
                let frames = AnimationExtent::of(bytes, format, 1).frames;
                assert!(frames <= 1 + bytes.len() as u64 / 8, "{frames}");
            }
        });
    }
}
