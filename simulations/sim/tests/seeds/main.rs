//! Simulations by seed: a fixed set by day, many at night.

mod amnesia;
mod failures;
mod linear;
mod mutants;
mod nodes;
mod parts;
mod privacy;
mod restored;
mod scenarios;
mod service_scripts;
mod services;
mod sockets;
mod sweep;
