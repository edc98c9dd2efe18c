//! The programming model, as services and applications use it.

extern crate entity as roost;

mod application;
mod marks;
mod secrets;
mod versions;
