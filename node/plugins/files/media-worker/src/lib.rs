//! The process that reads videos and pictures with `FFmpeg`: one order each, as the crate `transcode` describes it.
//!
//! [`run`] is the entry point. All calls of C, and all `unsafe` code, are in `foreign`.

mod avif;
mod captions;
mod codecs;
mod encode;
mod failure;
mod filters;
mod foreign;
mod jpeg;
mod mp4;
mod pictures;
mod probe;
mod rate;
mod run;
mod sound;
mod source;
mod still;

pub use run::run;
