//! A node to test, and how tests speak with it.
//!
//! - `browser`: our programs that open pages in a browser
//! - `curl`: requests by curl
//! - `machine`: what tests get from the machine they run on
//! - `node`: a node that is a cluster alone, on ports and in a folder of its own
//! - `probe`: a kind and operations made for tests
//! - `wire`: a WebSocket, byte by byte

mod browser;
mod curl;
mod machine;
mod node;
mod probe;
mod site;
mod wire;

pub use browser::browse;
pub use curl::{curl, curl_signed};
pub use machine::folder;
pub use node::{Rig, User, quick, rig};
pub use probe::{Count, Probes};
pub use site::{Site, Visit};
pub use testkit::http::{Answer, Ask, ask};
pub use wire::{Wire, frame};
