//! Rules of HTTP caching, without I/O or clock.

pub mod freshness;
pub mod headers;
pub mod invalidation;
pub mod ranges;
pub mod status;
pub mod validation;
pub mod vary;
