//! Sizes of pictures that are made on request.

use std::fmt;
use std::str::FromStr;

use entity::data;

use crate::media::api::{Picture, Size};
use crate::media::size::AVATAR_SIDE;

/// Smallest width that is made on request, in pixels: that of an icon.
pub const WIDTH_MIN: u32 = 16;

/// Largest width that is made on request, in pixels: that of a large screen. Bounds what one request computes.
pub const WIDTH_MAX: u32 = 2_560;

/// A size that is made on request. No picture is enlarged.
#[data]
#[derive(Copy)]
pub struct CustomSize {
    /// In pixels: at most so wide.
    pub width: u32,
    /// What is shown.
    pub shape: PictureShape,
}

/// What is shown of a picture.
#[data]
#[derive(Copy, Default)]
pub enum PictureShape {
    /// All of it.
    #[default]
    Whole,
    /// The largest square in its middle.
    Square,
}

/// A named size, or one that is made on request.
#[data]
#[derive(Copy)]
pub enum AnySize {
    /// It is stored.
    Named(Size),
    /// It is made of a larger one.
    Custom(CustomSize),
}

impl CustomSize {
    /// The smallest named size that it can be made of.
    pub fn source(self, picture: &Picture) -> Size {
        let is_enough = |size: &Size| match self.shape {
            PictureShape::Whole => size.width_max() >= self.width,
            PictureShape::Square => {
                let width = size.width_max().min(picture.width);
                let height =
                    u64::from(picture.height) * u64::from(width) / u64::from(picture.width);
                u64::from(width).min(height) >= u64::from(self.width)
            }
        };
        let smaller = [Size::Small, Size::Medium, Size::Large].into_iter().find(is_enough);
        smaller.unwrap_or(Size::Original)
    }

    /// The named size that does as well, so that nothing has to be made. An animation is not made again: it has its next
    /// larger size.
    pub fn named(self, picture: &Picture) -> Option<Size> {
        let Self { width, shape } = self;
        let source = self.source(picture);
        let is_same = source.width_max() == width || picture.width <= width;
        match shape {
            PictureShape::Whole => (is_same || picture.is_animated).then_some(source),
            PictureShape::Square => (width == AVATAR_SIDE).then_some(Size::Avatar),
        }
    }
}

/// As it stands in addresses: `640-whole`.
impl fmt::Display for CustomSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shape = match self.shape {
            PictureShape::Whole => "whole",
            PictureShape::Square => "square",
        };
        write!(f, "{}-{shape}", self.width)
    }
}

/// The text names no size that is made on request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoCustomSize;

impl FromStr for CustomSize {
    type Err = NoCustomSize;

    fn from_str(text: &str) -> Result<Self, NoCustomSize> {
        let (width, shape) = text.split_once('-').ok_or(NoCustomSize)?;
        let shape = match shape {
            "whole" => PictureShape::Whole,
            "square" => PictureShape::Square,
            _ => return Err(NoCustomSize),
        };
        let width = width.parse().map_err(|_other| NoCustomSize)?;
        if (WIDTH_MIN..=WIDTH_MAX).contains(&width) {
            return Ok(Self { width, shape });
        }
        Err(NoCustomSize)
    }
}
