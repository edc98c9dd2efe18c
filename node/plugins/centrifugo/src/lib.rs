//! Centrifugo's protocol: live channels and requests over a WebSocket or a stream, and the server API.

mod channels;
mod description;
mod knobs;
mod namespaces;
mod part;
mod socket;

pub use knobs::SessionLimits;
pub use part::Centrifugo;
