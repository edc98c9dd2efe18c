//! Evaluation of feature flags by `OpenFeature`'s remote evaluation protocol (OFREP).

mod part;
mod plugin;

pub use part::Ofrep;
pub use plugin::plugin;
