//! Mutants: deliberate defects that must be detected, since checks that cannot fail are worthless.

pub mod spec;
