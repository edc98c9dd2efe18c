//! Close codes of the protocol, with their reasons.

use std::borrow::Cow;
use std::error::Error as _;

use tokio_tungstenite::tungstenite::error::{Error as Broken, ProtocolError};

use crate::channels::OutboxClosed;
use crate::channels::hub::FORCE_DISCONNECT;

/// A close code and its reason. Codes from 3000 to 3499 make the client reconnect.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct DisconnectCode {
    pub(super) code: u16,
    pub(super) reason: Cow<'static, str>,
}

impl DisconnectCode {
    const fn new(code: u16, reason: &'static str) -> Self {
        Self { code, reason: Cow::Borrowed(reason) }
    }

    /// The close code for a closed send queue.
    pub(super) fn when(end: OutboxClosed) -> Self {
        probe::sometimes!(SlowSocketCut, end == OutboxClosed::Slow);
        probe::sometimes!(SilentSocketEnded, end == OutboxClosed::Silent);
        probe::sometimes!(RevokedSocketEnded, end == OutboxClosed::Revoked);
        match end {
            OutboxClosed::Slow => SLOW,
            OutboxClosed::Revoked => INVALID_TOKEN,
            OutboxClosed::Expired => EXPIRED,
            OutboxClosed::Silent => SILENT,
            OutboxClosed::Ordered => Self::new(FORCE_DISCONNECT.0, FORCE_DISCONNECT.1),
        }
    }

    /// The close code for a violation of the WebSocket protocol; none if the client is gone.
    pub(super) fn of(error: &axum::Error) -> Option<Self> {
        Self::of_broken(error.source()?.downcast_ref()?)
    }

    /// Like [`Self::of`], for an error of tungstenite itself.
    pub(super) fn of_broken(error: &Broken) -> Option<Self> {
        let reset = ProtocolError::ResetWithoutClosingHandshake;
        if matches!(error, Broken::Capacity(_)) {
            Some(TOO_LARGE)
        } else if matches!(error, Broken::Utf8(_)) {
            Some(NO_TEXT)
        } else {
            matches!(error, Broken::Protocol(why) if *why != reset).then_some(NO_FRAME)
        }
    }
}

/// The node is shutting down; clients reconnect to another one.
pub(super) const SHUTDOWN: DisconnectCode = DisconnectCode::new(3001, "shutdown");

/// The token could not be verified now.
pub(super) const NOT_NOW: DisconnectCode = DisconnectCode::new(3004, "internal server error");

/// The session of the token has expired: the client reconnects, with another token if it can get one.
pub(super) const EXPIRED: DisconnectCode = DisconnectCode::new(3005, "connection expired");

/// The client has not read what it was sent.
pub(super) const SLOW: DisconnectCode = DisconnectCode::new(3008, "slow");

/// This node gets no updates of the client's channels; another node may.
pub(super) const SILENT: DisconnectCode = DisconnectCode::new(3010, "insufficient state");

/// A refreshed token names other channels than the one before: the client reconnects, and gets those.
pub(super) const OTHER_CHANNELS: DisconnectCode = DisconnectCode::new(3010, "insufficient state");

/// The client has not answered a ping.
pub(super) const NO_PONG: DisconnectCode = DisconnectCode::new(3012, "no pong");

/// The token is not valid, or not any more.
pub(super) const INVALID_TOKEN: DisconnectCode = DisconnectCode::new(3500, "invalid token");

/// The message is not a command, or the command is not allowed now.
pub(super) const BAD_REQUEST: DisconnectCode = DisconnectCode::new(3501, "bad request");

/// The client has not sent `connect`.
pub(super) const STALE: DisconnectCode = DisconnectCode::new(3502, "stale");

/// The token names more channels than a connection may follow.
pub(super) const CHANNEL_LIMIT: DisconnectCode = DisconnectCode::new(3505, "channel limit");

/// The message exceeds the size limit. Clients do not reconnect to resend it.
pub(super) const TOO_LARGE: DisconnectCode = DisconnectCode::new(1009, "message too large");

/// The data violates the WebSocket protocol (RFC 6455).
pub(super) const NO_FRAME: DisconnectCode = DisconnectCode::new(1002, "protocol error");

/// A text message is not UTF-8 (RFC 6455).
pub(super) const NO_TEXT: DisconnectCode = DisconnectCode::new(1007, "invalid UTF-8");

/// A message cannot be inflated (RFC 7692).
pub(super) const NO_DEFLATE: DisconnectCode = DisconnectCode::new(1007, "invalid compressed data");
