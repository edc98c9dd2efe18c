//! Encodes WebP. An animation is one that this module puts together: each frame holds what has changed since the one
//! before, so that only two of them are in memory.

use std::time::Duration;

use webp::{Encoder, PixelLayout, WebPConfig};

use crate::ImageError;
use crate::canvas::{Canvas, CanvasArea, ColourChannels};
use crate::container::{self, WebpChunk};

/// Quality of lossy WebP, of 100. Looks like JPEG at 80, and takes two thirds of its bytes.
const QUALITY: f32 = 76.0;

/// Effort for a still picture, of 6. Method 4 saves a tenth of the bytes, and takes twice the time.
const STILL_EFFORT: i32 = 3;

/// Effort for a frame of an animation, of 6.
const FRAME_EFFORT: i32 = 1;

/// Longest time that a frame is shown. Source: a field of 24 bits, in milliseconds.
const DURATION_MILLIS_MAX: u32 = (1 << 24) - 1;

pub(crate) fn still(canvas: &Canvas) -> Result<Vec<u8>, ImageError> {
    encode(canvas, STILL_EFFORT)
}

fn encode(canvas: &Canvas, effort: i32) -> Result<Vec<u8>, ImageError> {
    let layout = match canvas.channels {
        ColourChannels::Rgb => PixelLayout::Rgb,
        ColourChannels::Rgba => PixelLayout::Rgba,
    };
    let mut config = WebPConfig::new().map_err(|()| ImageError::damaged("no WebP encoder"))?;
    config.quality = QUALITY;
    config.method = effort;
    let encoder = Encoder::new(&canvas.pixels, layout, canvas.width, canvas.height);
    let file = encoder.encode_advanced(&config);
    Ok(file.map_err(|error| ImageError::Damaged { reason: format!("{error:?}") })?.to_vec())
}

/// An animation that is being encoded.
pub(crate) struct WebpAnimation {
    /// The last frame.
    last: Canvas,
    /// The area of the last frame that is not written yet, and its duration.
    open: (CanvasArea, Duration),
    has_alpha: bool,
    /// The encoded earlier frames.
    chunks: Vec<u8>,
}

impl WebpAnimation {
    /// Begins with the first frame.
    pub(crate) fn new(first: Canvas, duration: Duration) -> Self {
        let whole = CanvasArea { left: 0, top: 0, width: first.width, height: first.height };
        let has_alpha = first.channels == ColourChannels::Rgba;
        Self { last: first, open: (whole, duration), has_alpha, chunks: Vec::new() }
    }

    /// Appends a frame of the same size. One that changes nothing makes the one before last longer.
    pub(crate) fn push(&mut self, next: Canvas, duration: Duration) -> Result<(), ImageError> {
        let Some(changed) = changed(&self.last, &next) else {
            self.open.1 += duration;
            return Ok(());
        };
        self.write()?;
        self.has_alpha |= next.channels == ColourChannels::Rgba;
        self.last = next;
        self.open = (changed, duration);
        Ok(())
    }

    /// Writes the last frame, and puts all of them into a file.
    pub(crate) fn finish(mut self) -> Result<Vec<u8>, ImageError> {
        const IS_ANIMATED: u8 = 0x02;
        const HAS_ALPHA: u8 = 0x10;
        self.write()?;
        let mut about = vec![IS_ANIMATED | if self.has_alpha { HAS_ALPHA } else { 0 }, 0, 0, 0];
        about.extend(three_bytes(self.last.width - 1));
        about.extend(three_bytes(self.last.height - 1));
        let mut all = Vec::with_capacity(self.chunks.len() + 32);
        container::push(&mut all, WebpChunk { name: *b"VP8X", data: &about });
        // A transparent background, and no end.
        container::push(&mut all, WebpChunk { name: *b"ANIM", data: &[0; 6] });
        all.extend(self.chunks);
        Ok(container::file(&all))
    }

    /// Writes the open frame.
    fn write(&mut self) -> Result<(), ImageError> {
        /// It replaces what was there, instead of being mixed with it.
        const REPLACES: u8 = 0x02;
        let (area, duration) = self.open;
        let millis =
            u32::try_from(duration.as_millis()).unwrap_or(u32::MAX).min(DURATION_MILLIS_MAX);
        let mut frame = Vec::new();
        for value in [area.left / 2, area.top / 2, area.width - 1, area.height - 1, millis] {
            frame.extend(three_bytes(value));
        }
        frame.push(REPLACES);
        let still = encode(&self.last.part(area), FRAME_EFFORT)?;
        for chunk in container::chunks(&still) {
            if [*b"ALPH", *b"VP8 ", *b"VP8L"].contains(&chunk.name) {
                container::push(&mut frame, chunk);
            }
        }
        container::push(&mut self.chunks, WebpChunk { name: *b"ANMF", data: &frame });
        Ok(())
    }
}

fn three_bytes(value: u32) -> [u8; 3] {
    let [low, middle, high, _] = value.to_le_bytes();
    [low, middle, high]
}

/// The smallest area that has all changes, from an even column and row on: that is what a frame can begin with.
fn changed(last: &Canvas, next: &Canvas) -> Option<CanvasArea> {
    let whole = CanvasArea { left: 0, top: 0, width: next.width, height: next.height };
    if last.channels != next.channels {
        return Some(whole);
    }
    let count = next.channels.count();
    let row_bytes = next.width as usize * count;
    let (mut top, mut bottom, mut left, mut right) = (None, 0, next.width, 0);
    let rows = last.pixels.chunks_exact(row_bytes).zip(next.pixels.chunks_exact(row_bytes));
    for ((old, new), row) in rows.zip(0..) {
        let pixels = || old.chunks_exact(count).zip(new.chunks_exact(count));
        if old == new {
            continue;
        }
        let same_before = pixels().take_while(|(old, new)| old == new).count();
        let same_behind = pixels().rev().take_while(|(old, new)| old == new).count();
        top = top.or(Some(row));
        bottom = row + 1;
        left = left.min(u32::try_from(same_before).expect("within the width"));
        right = right.max(next.width - u32::try_from(same_behind).expect("within the width"));
    }
    let (left, top) = (left & !1, top? & !1);
    Some(CanvasArea { left, top, width: right - left, height: bottom - top })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_within_the_smallest_area_at_even_places() {
        let plain = Canvas {
            width: 9,
            height: 7,
            channels: ColourChannels::Rgb,
            pixels: vec![0; 9 * 7 * 3],
        };
        let with = |places: &[(usize, usize)]| {
            let mut canvas = plain.clone();
            for (x, y) in places {
                canvas.pixels[(y * 9 + x) * 3] = 1;
            }
            canvas
        };
        let area = |left, top, width, height| Some(CanvasArea { left, top, width, height });
        let cases = [
            (with(&[]), None),
            (with(&[(0, 0)]), area(0, 0, 1, 1)),
            (with(&[(8, 6)]), area(8, 6, 1, 1)),
            (with(&[(3, 5)]), area(2, 4, 2, 2)),
            (with(&[(5, 1), (2, 3)]), area(2, 0, 4, 4)),
        ];
        for (next, expected) in cases {
            assert_eq!(changed(&plain, &next), expected);
        }
    }
}
