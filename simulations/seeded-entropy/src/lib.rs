//! Derives from the seed every random byte that a simulation requests from the system.
//!
//! It replaces `getrandom` of the C library, so that third-party code is deterministic as well, such as the order of
//! hash maps. For simulations only: a program that ships must never be linked with it. Known to work on Linux with
//! glibc.
#![expect(unsafe_code, reason = "a function of the C library is replaced")]

mod getrandom;

pub use getrandom::seed;
