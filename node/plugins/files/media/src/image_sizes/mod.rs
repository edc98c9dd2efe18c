//! Sizes of uploaded pictures, for the worker that stores them and for downloads that ask for others.

mod formats;
mod render;

pub use formats::{AvifEncoder, Decode, Encode, Formats, PictureDecoder};
pub use images::decoding_bytes;
pub use render::{
    ImageError, PictureOutputFormat, Pixels, RenderedSizes, make, make_decoded, pixels, resize,
};
