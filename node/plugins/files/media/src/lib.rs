//! Media files on a node.
//!
//! - [`uploads`]: uploads and downloads
//! - [`pictures`]: the worker that has files scanned by [`clamd`], and stores the [`image_sizes`] of pictures
//! - [`video`]: the worker that runs `media-worker`
//! - [`streaming`]: HLS and DASH

pub mod clamd;
pub mod image_sizes;
pub mod pictures;
pub mod streaming;
pub mod uploads;
pub mod video;
