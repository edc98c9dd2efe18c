//! Mutants: deliberate defects that must be detected, since checks that cannot fail are worthless.
//!
//! - [`list`]: each mutant with the world it is hunted in, how many seeds that may take, and the
//!   oracles that must detect it
//! - [`hunt`]: the hunt for one of them
//! - [`kept`]: the seeds that found each of them last, in a file

pub mod hunt;
pub mod kept;
pub mod list;
