//! The binary `roost`: the social platform, as an application of the library [`roost`].

mod app;
mod sample;

pub use app::app;
