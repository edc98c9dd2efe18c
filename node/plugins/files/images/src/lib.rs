//! Images: decoding under limits, upright and in sRGB, in any size, as JPEG or WebP. Bytes in, bytes out.
//!
//! - [`Picture`]: a picture that was read; renders it in a size and a format
//! - [`ImageError`]: why bytes are not read as a picture
//! - `format`: recognises formats by content; what their headers tell
//! - `memory`: estimates what a picture takes
//! - `markers`, `png`, `tiff`: the structure of HEIF, JPEG, PNG, and TIFF with Exif
//! - `frames`: counts and decodes the frames of animations
//! - `canvas`: pixels; sizes, turns, flattening
//! - `colours`: conversion to sRGB, from RGB and from CMYK
//! - `webp`: encodes still and animated WebP
//! - `container`: chunks of WebP files
//!
//! Decoding is pure Rust. The C library behind `webp` only encodes, and sees nothing but pixels made here.

mod canvas;
mod colours;
mod container;
pub mod error;
mod format;
mod frames;
mod markers;
mod memory;
mod picture;
mod png;
mod tiff;
mod webp;

pub use error::ImageError;
pub use format::{InputFormat, PictureOutputFormat};
pub use memory::decoding_bytes;
pub use picture::{DecodedImage, Picture, PictureInfo, Pixels, ResizeSpec, second_try};
