//! Probes: hooks through which a simulation observes the program and injects faults: `mutant!`, `sometimes!`,
//! `buggify!`, `knob!` and `bound!`. Without the feature `simulated` each of them compiles to nothing, and the modules
//! that support them are not built. [`shipped`] checks that a build has none.

#[cfg(feature = "simulated")]
pub mod knob;
mod macros;
#[cfg(feature = "simulated")]
pub mod mutant;
#[cfg(feature = "simulated")]
mod named;
#[cfg(feature = "simulated")]
pub mod point;
#[cfg(feature = "simulated")]
pub mod rare;
#[cfg(feature = "simulated")]
mod script;
#[cfg(feature = "simulated")]
pub mod setting;
pub mod shipped;

#[cfg(feature = "simulated")]
pub use knob::Knob;
#[cfg(feature = "simulated")]
pub use mutant::Mutant;
#[cfg(feature = "simulated")]
pub use point::Point;
#[cfg(feature = "simulated")]
pub use rare::Rare;
#[cfg(feature = "simulated")]
pub use script::assert_kills;
#[cfg(feature = "simulated")]
pub use setting::{ProbeConfig, ProbeReport};
pub use shipped::IS_SIMULATED;
