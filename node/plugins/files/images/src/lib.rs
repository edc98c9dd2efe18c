//! Images: decoding under limits, upright and in sRGB, in any size, as JPEG or WebP. Bytes in, bytes out.
//!
//! - [`Picture`]: a picture that was read; renders it in a size and a format
//! - [`limits`]: what is refused before pixels are allocated
//! - [`ImageError`]: why bytes are not read as a picture
//! - `format`: recognises formats by content
//! - `memory`: estimates what a picture takes
//! - `heif`, `markers`, `png`, `tiff`: the structure of HEIF, JPEG, PNG, and TIFF with Exif
//! - `foreign`: pictures that another process decodes
//! - `frames`: counts and decodes the frames of animations
//! - `canvas`: pixels; sizes, turns, flattening
//! - `colours`, `print`: conversion to sRGB, from RGB and from CMYK
//! - `webp`: encodes still and animated WebP
//! - `container`: chunks of WebP files
//!
//! Decoding is pure Rust. The C library behind `webp` only encodes, and sees nothing but pixels made here.

mod canvas;
mod colours;
mod container;
mod error;
mod foreign;
mod format;
mod frames;
mod heif;
pub mod limits;
mod markers;
mod memory;
mod picture;
mod png;
mod print;
mod tiff;
mod webp;

pub use error::ImageError;
pub use foreign::{DecodedImage, second_try};
pub use format::{InputFormat, PictureOutputFormat};
pub use memory::decoding_bytes;
pub use picture::{Picture, PictureInfo, Pixels, ResizeSpec};
