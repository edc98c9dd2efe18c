//! The list of the services of a crate, which `build.rs` generates.

include!(concat!(env!("OUT_DIR"), "/services.rs"));
