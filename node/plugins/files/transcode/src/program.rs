//! Command line of the program.

/// The argument that asks a `media-worker` whether it can work here.
pub const CHECK: &str = "check";

/// Name of the program.
pub const PROGRAM: &str = "media-worker";
