//! Upstreams: the operator's other services, and the routes that lead to them.

pub mod upstreams;
