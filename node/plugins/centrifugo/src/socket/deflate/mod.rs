//! WebSocket compression: `permessage-deflate` (RFC 7692), without context takeover.

mod socket;

pub(super) use socket::{DeflateOffer, DeflateSocket};
