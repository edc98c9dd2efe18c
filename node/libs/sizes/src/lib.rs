//! Sizes of uploaded pictures, for the worker that stores them and for downloads that ask for others.

mod render;

pub use render::{ImageError, Made, Output, Pixels, make, pixels, resize};
