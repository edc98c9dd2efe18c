use fast_image_resize::images::{TypedImage, TypedImageRef};
use fast_image_resize::pixels::{U8x3, U8x4};
use fast_image_resize::{PixelTrait, ResizeOptions, Resizer};
use image::metadata::Orientation;
use image::{DynamicImage, RgbImage, RgbaImage};

use crate::ImageError;

/// Pixels of a picture, with 8 bits a channel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Canvas {
    pub(crate) width: u32,
    pub(crate) height: u32,
    pub(crate) channels: ColourChannels,
    /// Row by row, without gaps.
    pub(crate) pixels: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ColourChannels {
    Rgb,
    Rgba,
}

impl ColourChannels {
    pub(crate) fn count(self) -> usize {
        match self {
            Self::Rgb => 3,
            Self::Rgba => 4,
        }
    }
}

impl Canvas {
    /// Takes what was decoded. An alpha channel that hides nothing is dropped.
    pub(crate) fn new(decoded: DynamicImage) -> Self {
        let (width, height) = (decoded.width(), decoded.height());
        if !decoded.color().has_alpha() {
            let pixels = decoded.into_rgb8().into_raw();
            return Self { width, height, channels: ColourChannels::Rgb, pixels };
        }
        let pixels = decoded.into_rgba8().into_raw();
        let canvas = Self { width, height, channels: ColourChannels::Rgba, pixels };
        let is_opaque = canvas.pixels.as_chunks::<4>().0.iter().all(|pixel| pixel[3] == u8::MAX);
        if is_opaque { canvas.flattened() } else { canvas }
    }

    /// Scales it, without keeping its proportions.
    pub(crate) fn resized(&self, width: u32, height: u32) -> Result<Self, ImageError> {
        self.scaled(width, height, &ResizeOptions::new())
    }

    /// Scales it and cuts off what does not fit, alike on both sides.
    pub(crate) fn cropped(&self, width: u32, height: u32) -> Result<Self, ImageError> {
        self.scaled(width, height, &ResizeOptions::new().fit_into_destination(None))
    }

    fn scaled(&self, width: u32, height: u32, options: &ResizeOptions) -> Result<Self, ImageError> {
        if (width, height) == (self.width, self.height) {
            return Ok(self.clone());
        }
        match self.channels {
            ColourChannels::Rgb => self.scaled_as::<U8x3>(width, height, options),
            ColourChannels::Rgba => self.scaled_as::<U8x4>(width, height, options),
        }
    }

    /// The untyped `resize` would be compiled for every pixel type of the library, which takes minutes.
    fn scaled_as<P: PixelTrait>(
        &self,
        width: u32,
        height: u32,
        options: &ResizeOptions,
    ) -> Result<Self, ImageError> {
        let from = TypedImageRef::<P>::from_buffer(self.width, self.height, &self.pixels);
        let from = from.map_err(ImageError::damaged)?;
        let mut pixels = vec![0; width as usize * height as usize * self.channels.count()];
        let to = TypedImage::<P>::from_buffer(width, height, &mut pixels);
        let mut to = to.map_err(ImageError::damaged)?;
        Resizer::new().resize_typed(&from, &mut to, options).map_err(ImageError::damaged)?;
        Ok(Self { width, height, channels: self.channels, pixels })
    }

    /// Turns and mirrors it.
    pub(crate) fn turned(self, turn: Orientation) -> Self {
        if turn == Orientation::NoTransforms {
            return self;
        }
        let Self { width, height, channels, pixels } = self;
        let complete = "a canvas has all its pixels";
        let mut image: DynamicImage = match channels {
            ColourChannels::Rgb => {
                RgbImage::from_raw(width, height, pixels).expect(complete).into()
            }
            ColourChannels::Rgba => {
                RgbaImage::from_raw(width, height, pixels).expect(complete).into()
            }
        };
        image.apply_orientation(turn);
        let (width, height) = (image.width(), image.height());
        Self { width, height, channels, pixels: image.into_bytes() }
    }

    /// Puts it on white, in the same memory.
    pub(crate) fn flattened(mut self) -> Self {
        if self.channels == ColourChannels::Rgba {
            let area = self.pixels.len() / 4;
            for at in 0..area {
                let pixel = &self.pixels[4 * at..][..4];
                let mixed = [pixel[0], pixel[1], pixel[2]].map(|it| on_white(it, pixel[3]));
                self.pixels[3 * at..][..3].copy_from_slice(&mixed);
            }
            self.pixels.truncate(3 * area);
            self.channels = ColourChannels::Rgb;
        }
        self
    }

    /// The part from `left` and `top` on.
    pub(crate) fn part(&self, area: CanvasArea) -> Self {
        let count = self.channels.count();
        let mut pixels = Vec::with_capacity(area.width as usize * area.height as usize * count);
        for row in area.top..area.top + area.height {
            let start = (row as usize * self.width as usize + area.left as usize) * count;
            pixels.extend(&self.pixels[start..start + area.width as usize * count]);
        }
        Self { width: area.width, height: area.height, channels: self.channels, pixels }
    }
}

/// A part of a canvas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CanvasArea {
    pub(crate) left: u32,
    pub(crate) top: u32,
    pub(crate) width: u32,
    pub(crate) height: u32,
}

fn on_white(value: u8, alpha: u8) -> u8 {
    let (value, alpha, white) = (u16::from(value), u16::from(alpha), u16::from(u8::MAX));
    let mixed = (value * alpha + white * (white - alpha) + white / 2) / white;
    u8::try_from(mixed).expect("between the value and white")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flattening_keeps_the_order_of_pixels() {
        let pixels = vec![1, 2, 3, 255, 4, 5, 6, 255, 7, 8, 9, 0];
        let canvas = Canvas { width: 3, height: 1, channels: ColourChannels::Rgba, pixels };
        assert_eq!(canvas.flattened().pixels, [1, 2, 3, 4, 5, 6, 255, 255, 255]);
    }

    #[test]
    fn transparent_pixels_are_put_on_white() {
        let cases = [(0, 255, 0), (0, 0, 255), (100, 255, 100), (0, 128, 127), (255, 7, 255)];
        for (value, alpha, mixed) in cases {
            assert_eq!(on_white(value, alpha), mixed, "{value} at {alpha}");
        }
    }

    #[test]
    fn a_part_has_the_pixels_of_its_area() {
        let pixels: Vec<u8> = (0..4 * 3).flat_map(|at| [at, at, at]).collect();
        let canvas = Canvas { width: 4, height: 3, channels: ColourChannels::Rgb, pixels };
        let part = canvas.part(CanvasArea { left: 1, top: 1, width: 2, height: 2 });
        assert_eq!(part.pixels, [5, 5, 5, 6, 6, 6, 9, 9, 9, 10, 10, 10]);
    }
}
