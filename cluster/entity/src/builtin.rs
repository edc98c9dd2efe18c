//! The model as roost's own services import it.

/// The names of [`crate::prelude`]. Here its macros declare types that are versioned by the releases of roost, and kinds
/// whose tags lie outside those of applications.
pub mod prelude {
    pub use crate::prelude::*;
    pub use crate::{actor, data, handlers, json, operation, refusals};
}
