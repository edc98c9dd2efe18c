//! Random numbers: one stream for each purpose, all from one seed.

mod stream;

// Workloads of release 3 use this name.
#[doc(hidden)]
pub use stream::Rng as Chance;
pub use stream::{Odds, Rng};
