//! The reverse proxy, in front of real servers.
//!
//! Covers: `balancer`, `proxy`, `upstreams`.

mod balancing;
mod protocols;
mod routes;
mod servers;
