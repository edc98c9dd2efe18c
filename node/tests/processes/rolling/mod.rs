//! Changes that are made on one node after the other, while no request may fail.
//!
//! - `upgrade`, `secret`: the tests
//! - `traffic`: users who repeat `journey.txt`, behind a load balancer
//! - `user`: runs the lines of such a script

mod secret;
mod traffic;
mod upgrade;
mod user;
