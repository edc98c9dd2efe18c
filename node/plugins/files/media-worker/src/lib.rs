//! The process that reads videos and pictures with `FFmpeg`: one order each, as the crate `transcode` describes it.
//!
//! In reading order:
//!
//! - [`run`]: carries an order out
//! - `confine`: takes the process everything that it does not need
//! - `source`, `timeline`, `decoding`: uploaded files, their time stamps, and the frames of their tracks
//! - `probe`, `length`, `rate`: what a file has
//! - `encode`, `h264`, `filters`: its picture
//! - `sound`, `aac`: its sound
//! - `captions`; `pictures`, `jpeg`: its captions, the poster, and the pictures for the time line
//! - `still`, `heif`: still pictures that a node cannot decode
//! - `avif`: still pictures that a node has decoded
//! - `mp4`, `fragments`: what is written
//! - `codecs`, `limits`, `failure`: what may run, how much of it, and what goes wrong
//! - `foreign`: all calls of C, and all `unsafe` code

mod aac;
mod avif;
mod captions;
mod codecs;
mod confine;
mod decoding;
mod encode;
mod failure;
mod filters;
mod foreign;
mod fragments;
mod h264;
mod heif;
mod jpeg;
mod length;
mod limits;
mod mp4;
mod pictures;
mod probe;
mod rate;
mod run;
mod sound;
mod source;
mod still;
mod timeline;

pub use run::run;
