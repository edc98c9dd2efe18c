//! Videos of all kinds, made with `ffmpeg`, given to the program as a node does it.
//!
//! Each picture of a clip shows its own number, so that every frame that comes out says which one of the file it is.
#![expect(clippy::unwrap_used, reason = "a test fails with a panic")]

mod bad_input;
mod captions;
mod chunks;
mod confinement;
mod containers;
mod pictures;
mod recorded;
mod rig;
mod shapes;
mod sounds;
mod stills;
