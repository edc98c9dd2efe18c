//! Invariants that must hold under any fault. Each oracle checks a part of the clients' history.

pub(crate) mod availability;
pub(crate) mod posts;
pub(crate) mod probes;
pub(crate) mod verdict;
