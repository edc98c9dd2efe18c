//! Chat and presence as clients use them: over HTTP, and live.

mod access;
mod blocks;
mod features;
mod members;
mod messages;
pub(crate) mod person;
mod presence;
mod strangers;
