//! Mutants: deliberate defects that must be detected, since checks that cannot fail are worthless.
//!
//! - [`spec`]: the script or scenario that kills each mutant, read from `scenarios/mutants`
//! - [`trial`]: runs seeds of such a scenario, and judges them

pub mod spec;
pub mod trial;
