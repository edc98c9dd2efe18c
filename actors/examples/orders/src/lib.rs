//! Orders with a payment and a timeout: two kinds of actors that exchange messages.

pub mod order;
pub mod wallet;
