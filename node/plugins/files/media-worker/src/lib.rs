//! The process that reads videos and pictures with `FFmpeg`: one order each, as the crate `transcode` describes it.
//!
//! In reading order:
//!
//! - [`run`]: carries an order out
//! - `source`: uploaded files, their time stamps, and the frames of their tracks
//! - `probe`, `rate`: what a file has
//! - `encode`, `filters`: its picture
//! - `sound`: its sound
//! - `captions`; `pictures`, `jpeg`: its captions, the poster, and the pictures for the time line
//! - `still`: still pictures that a node cannot decode
//! - `avif`: still pictures that a node has decoded
//! - `mp4`: what is written
//! - `codecs`, `failure`: what may run, how much of it, and what goes wrong
//! - `foreign`: all calls of C, and all `unsafe` code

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
