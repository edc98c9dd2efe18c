//! The programming model, as services and applications use it.

extern crate entity as roost;

mod application;
mod handlers;
mod marks;
mod operations;
mod scope;
mod secrets;
mod versions;
