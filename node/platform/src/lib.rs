//! The binary `roost`: the social platform, as an application of the library [`roost`].
//!
//! - `app`: its services, plugins and tools
//! - `sample`: the data of `roost dev --demo`

mod app;
mod sample;

pub use app::app;
