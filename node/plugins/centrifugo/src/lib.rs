//! Centrifugo's protocol: live channels and requests over a WebSocket or a stream, and the server API.

mod channels;
mod namespaces;
mod plugin;
mod socket;

pub use channels::describe_channels;
pub use plugin::{Centrifugo, SessionLimits};
