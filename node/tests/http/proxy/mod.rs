//! The gateway of a whole node, in front of real servers, and with real clients, providers and authorities.
//!
//! Covers: `acme`, `api_keys`, `certificates`, `flags`, `identities`, `jwt`, `ofrep`, `oidc`, `outbound`, `proxy`.
//! Covers: `proxy`, `upstreams`.

mod access;
mod balancing;
mod certificates;
mod fields;
mod firewall;
mod flags;
mod login;
mod pebble;
mod programs;
mod protocols;
mod providers;
mod routes;
mod servers;
mod sites;
mod tcp;
mod transparency;
mod transport;
