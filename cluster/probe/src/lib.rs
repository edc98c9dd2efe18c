//! Probes: hooks through which a simulation observes the program and injects faults. Without the feature `simulated`
//! each of them compiles to nothing, and the modules that support them are not built.
//!
//! In reading order:
//!
//! | module       | says                                                                     |
//! |--------------|--------------------------------------------------------------------------|
//! | `macros`     | the probes: `mutant!`, `sometimes!`, `buggify!`, `knob!`, `bound!`       |
//! | `mutant`     | deliberate defects, each of which simulations have to detect             |
//! | `rare`       | rare states: many seeds have to reach each of them                       |
//! | `point`      | fault injection points for legal but rare behaviour                      |
//! | `knob`       | limits and timeouts that a simulation may vary                           |
//! | `setting`    | thread-local configuration and observations                              |
//! | `script`     | `assert_kills`: a scripted test that has to detect a mutant              |
//! | [`shipped`]  | whether this build may be shipped                                        |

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
