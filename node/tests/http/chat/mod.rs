//! Chat and presence as clients use them: over HTTP, and live.

mod access;
mod features;
mod members;
mod messages;
mod person;
mod presence;
mod strangers;
