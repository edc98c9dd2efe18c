//! Chat and presence as clients use them: over HTTP, and live.

mod members;
mod messages;
mod person;
mod presence;
