//! RESP, the protocol of Redis, in its versions 2 and 3. No I/O.

pub mod number;
pub mod reply;
pub mod request;

pub use reply::{RespReply, RespVersion};
