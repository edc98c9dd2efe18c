//! Images: decoding under limits, upright and in sRGB, in any size, as JPEG or WebP. Bytes in, bytes out.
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
pub use picture::{DecodedImage, DecodedPicture, PictureInfo, Pixels, ResizeSpec, second_try};
