//! Sizes of pictures: named ones that are made ahead, custom ones that are made on request, and the objects that hold them.

use std::fmt;
use std::str::FromStr;

use entity::builtin::prelude::*;

use crate::media::types::{FileId, Picture};

/// In which size a file is wanted.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub enum PictureSize {
    /// Cropped to a square of 160 pixels.
    Avatar,
    /// At most 400 pixels wide.
    Small,
    /// At most 800 pixels wide.
    Medium,
    /// At most 1,600 pixels wide.
    Large,
    /// As it was uploaded. A picture is upright and without metadata.
    Original,
}

/// Side of [`PictureSize::Avatar`], in pixels.
pub const AVATAR_SIDE: u32 = 160;

impl PictureSize {
    /// Every size, the smallest first.
    pub const ALL: [Self; 5] =
        [Self::Avatar, Self::Small, Self::Medium, Self::Large, Self::Original];

    /// Its name in addresses.
    pub fn name(self) -> &'static str {
        match self {
            Self::Avatar => "avatar",
            Self::Small => "small",
            Self::Medium => "medium",
            Self::Large => "large",
            Self::Original => "original",
        }
    }

    /// The greatest width of pictures in this size, in pixels.
    pub fn width_max(self) -> u32 {
        match self {
            Self::Avatar => AVATAR_SIDE,
            Self::Small => 400,
            Self::Medium => 800,
            Self::Large => 1_600,
            Self::Original => u32::MAX,
        }
    }

    /// The size that a picture of this `width` is stored in when this one is wanted: no picture is enlarged, so the larger
    /// sizes of a small one are the same.
    fn stored(self, width: u32) -> Self {
        let is_enough = |it: &Self| *it == self || it.width_max() >= width;
        match self {
            Self::Avatar => Self::Avatar,
            Self::Small | Self::Medium | Self::Large | Self::Original => {
                [Self::Small, Self::Medium, Self::Large].into_iter().find(is_enough).unwrap_or(self)
            }
        }
    }
}

impl fmt::Display for PictureSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The text names no size.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoSize;

impl fmt::Display for NoSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("expected `original`, `avatar`, `small`, `medium` or `large`")
    }
}

impl std::error::Error for NoSize {}

impl FromStr for PictureSize {
    type Err = NoSize;

    fn from_str(text: &str) -> Result<Self, NoSize> {
        Self::ALL.into_iter().find(|it| it.name() == text).ok_or(NoSize)
    }
}

/// An object that belongs to a file.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum FileObject {
    /// The file as it was uploaded. Older pictures lack it.
    Upload,
    /// A picture in a size, as JPEG.
    Jpeg(PictureSize),
    /// A picture in a size, as WebP.
    Webp(PictureSize),
}

impl FileObject {
    /// Every object that a file may have.
    pub fn all() -> impl Iterator<Item = Self> {
        let pictures = PictureSize::ALL.into_iter().flat_map(|it| [Self::Jpeg(it), Self::Webp(it)]);
        [Self::Upload].into_iter().chain(pictures)
    }

    /// The object that shows a picture. Above 1,600 pixels there is one original for all clients: WebP if it moves or is
    /// transparent, otherwise JPEG.
    pub fn of_picture(picture: &Picture, size: PictureSize, takes_webp: bool) -> Self {
        let size = size.stored(picture.width);
        let is_webp = match size {
            PictureSize::Original => picture.is_animated || !picture.is_opaque,
            PictureSize::Avatar | PictureSize::Small | PictureSize::Medium | PictureSize::Large => {
                takes_webp
            }
        };
        if is_webp { Self::Webp(size) } else { Self::Jpeg(size) }
    }

    /// All objects of a picture, each once.
    pub fn of_all(picture: &Picture) -> Vec<Self> {
        let both = PictureSize::ALL.into_iter().flat_map(|size| {
            [false, true].map(|takes_webp| Self::of_picture(picture, size, takes_webp))
        });
        let mut all: Vec<Self> = both.collect();
        all.sort();
        all.dedup();
        all
    }

    /// Its key in the bucket of files.
    pub fn key(self, file: FileId) -> String {
        match self {
            Self::Upload => format!("{}/original", file.0),
            Self::Jpeg(size) => format!("{}/{size}.jpg", file.0),
            Self::Webp(size) => format!("{}/{size}.webp", file.0),
        }
    }
}

/// Whether an object in the bucket of files is a picture in a size.
pub fn is_picture_key(key: &str) -> bool {
    [".jpg", ".webp"].iter().any(|it| key.ends_with(it))
}

/// Smallest width that is made on request, in pixels: that of an icon.
pub const WIDTH_MIN: u32 = 16;

/// Largest width that is made on request, in pixels: that of a large screen. Bounds what one request computes.
pub const WIDTH_MAX: u32 = 2_560;

/// A size that is made on request. No picture is enlarged.
#[data(json)]
#[derive(Copy)]
pub struct CustomSize {
    /// In pixels: at most so wide.
    pub width: u32,
    /// What is shown.
    pub shape: PictureShape,
}

/// What is shown of a picture.
#[data(json)]
#[derive(Copy, Default)]
pub enum PictureShape {
    /// All of it.
    #[default]
    Whole,
    /// The largest square in its middle.
    Square,
}

/// A named size, or one that is made on request.
#[data(json)]
#[derive(Copy)]
pub enum AnySize {
    /// It is stored.
    Named(PictureSize),
    /// It is made of a larger one.
    Custom(CustomSize),
}

impl CustomSize {
    /// The smallest named size that it can be made of.
    pub fn source(self, picture: &Picture) -> PictureSize {
        let is_enough = |size: &PictureSize| match self.shape {
            PictureShape::Whole => size.width_max() >= self.width,
            PictureShape::Square => {
                let width = size.width_max().min(picture.width);
                let height =
                    u64::from(picture.height) * u64::from(width) / u64::from(picture.width);
                u64::from(width).min(height) >= u64::from(self.width)
            }
        };
        let smaller = [PictureSize::Small, PictureSize::Medium, PictureSize::Large]
            .into_iter()
            .find(is_enough);
        smaller.unwrap_or(PictureSize::Original)
    }

    /// The named size that does as well, so that nothing has to be made. An animation is not made again: it has its next
    /// larger size.
    pub fn named(self, picture: &Picture) -> Option<PictureSize> {
        let Self { width, shape } = self;
        let source = self.source(picture);
        let is_same = source.width_max() == width || picture.width <= width;
        match shape {
            PictureShape::Whole => (is_same || picture.is_animated).then_some(source),
            PictureShape::Square => (width == AVATAR_SIDE).then_some(PictureSize::Avatar),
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
