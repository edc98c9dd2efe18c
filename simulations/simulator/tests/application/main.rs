//! `roost::sim` as an application uses it.
//!
//! - `shop`: the actors under test, with planted bugs
//! - `unit`: the test cluster
//! - `seeds`: simulations, and the messages of their failures
//! - `reports`: scenarios and timelines

extern crate entity as roost;

mod reports;
mod seeds;
mod shop;
mod unit;
