//! Decoders against whatever comes.
//!
//! A test gives a [`FuzzTarget`] some inputs and a check. The inputs are mutated at random, over and over,
//! and the check must neither panic, nor hang, nor take more memory than the input explains. Where the
//! crates were compiled with counters (`./dev fuzz`), inputs that reach something new are kept, and
//! changed further.
//!
//! For tests only: whatever is linked with it counts its memory.
//!
//! `bolero` is not used: under `cargo test` it replays a corpus and tries random bytes, but mutates no valid input, so it
//! would seldom get past a header. It also has no limit on the memory of an input there.

pub mod checks;
pub mod corpus;
pub mod coverage;
pub mod fuzzer;
pub mod guard;
pub mod memory;
pub mod mutation;

pub use fuzzer::{FuzzTarget, target};
