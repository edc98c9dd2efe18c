//! `roost::sim` as an application uses it.

// The macros of applications name this crate.
extern crate self as roost;

pub use entity::*;
pub use workflows::{self, prelude};

pub mod activities;
mod layouts;
mod operations;
mod reports;
mod seeds;
mod shop;
mod unit;
pub mod upgrades;
