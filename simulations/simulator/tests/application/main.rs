//! `roost::sim` as an application uses it.

extern crate entity as roost;

mod layouts;
mod reports;
mod seeds;
mod shop;
mod unit;
