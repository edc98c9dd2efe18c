//! `roost sync`: keeps a folder and a drive the same, block by block.
//!
//! It reads both trees, carries out what [`drive::drive::reconcile`] plans, and repeats that until nothing is left. Every
//! step can be repeated, so it may be killed at any moment.
//!
//! - `command`: the command line; `watch`: waits for changes on either side; `shares`: finds a shared folder
//! - `status`: the outcome of the last run; `trash`: the files that runs have deleted or replaced
//! - `device`: a folder with its state, and the loop of passes; `state`: what is kept in `.roost`
//! - `scoped`: passes over what has changed, which `journal` saves; `settled`: runs in which nothing has changed
//! - `scan`: reads the local tree with `read_ahead`, but for what `patterns` ignore; `pull`: reads that of the drive, through `remote`
//! - `history`: notices a drive that was put back; `holds`: what a run leaves out; `in_use`: files that programs write
//! - `marks`: the identity of shared folders without a time of creation
//! - `act`: carries out actions, with `upload`, `download` and `discard`

mod act;
mod command;
mod device;
mod discard;
mod download;
mod error;
mod history;
mod holds;
mod in_use;
mod journal;
mod marks;
mod patterns;
mod pull;
mod read_ahead;
mod remote;
mod scan;
mod scoped;
mod settled;
mod shares;
mod state;
mod status;
mod trash;
mod upload;
mod watch;

pub use command::SyncFolder;
pub use device::{SyncOptions, SyncSummary, SyncedFolder};
pub use error::SyncError;
pub use remote::TransferStats;
