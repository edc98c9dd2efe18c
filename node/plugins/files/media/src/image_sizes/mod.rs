//! Sizes of uploaded pictures, for the worker that stores them and for downloads that ask for others.

mod render;

pub use images::decoding_bytes;
pub use render::{
    AvifEncoder, Decode, Encode, Formats, ImageError, PictureDecoder, PictureOutputFormat, Pixels,
    RenderedSizes, make, make_decoded, pixels, resize,
};
