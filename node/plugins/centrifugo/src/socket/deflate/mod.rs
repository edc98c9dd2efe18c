//! WebSocket compression: `permessage-deflate` (RFC 7692), without context takeover.
//!
//! - `offer`: negotiation
//! - `socket`: a WebSocket that has negotiated it
//! - `relabel`: gets compressed messages through tungstenite, which does not know the extension
//! - `codec`: compression of one message

mod codec;
mod offer;
mod relabel;
mod socket;

pub(super) use offer::DeflateOffer;
pub(super) use socket::DeflateSocket;
