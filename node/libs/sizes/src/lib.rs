//! Sizes of uploaded pictures, for the worker that stores them and for downloads that ask for others.

mod formats;
mod render;

pub use formats::{AvifEncoder, Encode, Formats};
pub use render::{ImageError, Made, Output, Pixels, make, pixels, resize};
