//! The gateway of a whole node, in front of real servers, and with real clients, providers and authorities.
//!
//! Covers: `acme`, `api_keys`, `balancer`, `certificates`, `flags`, `identities`, `jwt`, `ofrep`, `oidc`, `outbound`.
//! Covers: `proxy`, `upstreams`, `waf`.

mod access;
mod balancing;
mod certificates;
mod fields;
mod firewall;
mod flags;
mod login;
mod programs;
mod protocols;
mod routes;
mod servers;
mod tcp;
