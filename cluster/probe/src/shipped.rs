//! Check that a build is free of simulation code and may be shipped.

/// Whether this build has the probes of simulations. A binary that ships then fails to compile.
pub const IS_SIMULATED: bool = cfg!(feature = "simulated");
