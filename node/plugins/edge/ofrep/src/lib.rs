//! Evaluation of feature flags by `OpenFeature`'s remote evaluation protocol (OFREP).

mod plugin;

pub use plugin::{Ofrep, plugin};
