//! Protocol between a node and `media-worker`, the process that runs `FFmpeg`.
//!
//! A node starts one process for each task. It gets:
//!
//! - as its only argument an [`TranscodeOrder`], as JSON
//! - as standard input the file, which it may seek in
//! - an empty environment
//!
//! It writes [`frame`]s to standard output: [`OutputFrameMessage::Data`] with what it makes, [`OutputFrameMessage::Progress`] now and then, and last
//! [`OutputFrameMessage::Report`]. A process that ends without a report has crashed, or met a limit. With the argument
//! [`CHECK`] it writes [`SelfCheck`] as a line of JSON, and ends.

pub mod frame;
pub mod order;
pub mod report;

pub use frame::{OutputFrameMessage, read_frame, write_frame};
pub use order::{
    CHECK, EncodeOrder, FrameRate, PROGRAM, PicturesOrder, SoundOrder, StillFormat, StillOrder,
    TranscodeOrder,
};
pub use report::{
    DecodedStill, FileRefusal, ProbedFile, ProbedTrack, SelfCheck, TranscodeReport,
    WrittenPictures, WrittenSegment, WrittenTrack,
};
