//! Limits of sessions that simulations lower.

/// What [`SessionLimits::recovered_max`] is for clients.
pub(crate) const RECOVERED_MAX: usize = 1_000;
const OUTBOX_BYTES_MAX: usize = 1024 * 1024;

/// Limits of sessions that simulations make small.
#[derive(Clone, Copy, Debug)]
pub struct SessionLimits {
    /// Most items that a client which returns gets at once. One that has missed more begins anew.
    pub recovered_max: usize,
    /// Most bytes that wait for a connection: a client that reads so slowly comes back and catches up.
    pub outbox_bytes_max: usize,
}

impl Default for SessionLimits {
    fn default() -> Self {
        Self { recovered_max: RECOVERED_MAX, outbox_bytes_max: OUTBOX_BYTES_MAX }
    }
}
