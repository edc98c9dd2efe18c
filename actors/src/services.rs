//! The list of all services, which `build.rs` generates.

include!(concat!(env!("OUT_DIR"), "/services.rs"));
