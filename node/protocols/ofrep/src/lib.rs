//! Evaluation of feature flags by `OpenFeature`'s remote evaluation protocol (OFREP).

mod part;

pub use part::Ofrep;
