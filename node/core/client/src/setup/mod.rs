//! `roost setup`: from an empty machine to a site that is safe to open.
//!
//! It founds the cluster in a staging folder, and fills it through the routes of operators. The machine gets settings,
//! secret and data only when all of that has worked, so a set-up that fails can be repeated.

pub mod answers;
pub mod installation;

pub use answers::SetupError;
