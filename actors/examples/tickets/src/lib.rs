//! A ticket shop: events with seats, and a checkout that charges a card at an outside provider.

pub mod checkout;
pub mod event;
pub mod provider;
mod service;

pub use service::service;
