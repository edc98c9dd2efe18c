//! Heartbeat of a connection: pings at a fixed interval, and how long the client may be silent after one.
//!
//! Clients rely on the interval: one that gets no ping for that long and some seconds reconnects, whatever else
//! comes.

use tokio::time::Instant;

use super::disconnect::{Disconnect, NO_PONG, STALE};
use super::upgrade::{CONNECT_MAX, PING_PERIOD, PONG_MAX};

/// What a connection waits for, if nothing comes.
#[derive(Clone, Copy, Debug)]
pub(super) enum Heartbeat {
    /// The client has to send `connect`.
    Connecting {
        /// Until then.
        until: Instant,
    },
    /// The client is there.
    Alive {
        /// When it is pinged next.
        ping_at: Instant,
    },
    /// The client was pinged, and has said nothing since.
    Pinged {
        /// When it has to have said something.
        until: Instant,
        /// When it is pinged next.
        ping_at: Instant,
    },
}

impl Heartbeat {
    /// Of a connection that begins.
    pub(super) fn new() -> Self {
        Self::Connecting { until: Instant::now() + CONNECT_MAX }
    }

    /// Starts the pings, after the client's `connect`.
    pub(super) fn connected(&mut self) {
        *self = Self::Alive { ping_at: Instant::now() + PING_PERIOD };
    }

    /// The client has said something, which answers a ping as well.
    pub(super) fn heard(&mut self) {
        if let Self::Pinged { ping_at, .. } = *self {
            *self = Self::Alive { ping_at };
        }
    }

    /// When [`Heartbeat::due`] is to be called.
    pub(super) fn due_at(&self) -> Instant {
        match self {
            Self::Connecting { until } | Self::Pinged { until, .. } => *until,
            Self::Alive { ping_at } => *ping_at,
        }
    }

    /// It is time for a ping.
    ///
    /// # Errors
    ///
    /// It is time to end the connection.
    pub(super) fn due(&mut self) -> Result<(), Disconnect> {
        match self {
            Self::Connecting { .. } => Err(STALE),
            Self::Pinged { .. } => Err(NO_PONG),
            Self::Alive { .. } => {
                let now = Instant::now();
                *self = Self::Pinged { until: now + PONG_MAX, ping_at: now + PING_PERIOD };
                Ok(())
            }
        }
    }
}
