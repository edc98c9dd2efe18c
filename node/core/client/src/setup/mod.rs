//! `roost setup`: from an empty machine to a site that is safe to open.
//!
//! It founds the cluster in a staging folder, and fills it through the routes of operators. The machine gets settings,
//! secret and data only when all of that has worked, so a set-up that fails can be repeated.
//!
//! - [`answers`]: the flags, and the questions for those that are missing
//! - `questions`: how one is asked
//! - [`installation`]: the files of the machine, and its service
//! - `node`: the node that is set up, and the requests to it

pub mod answers;
pub mod installation;
mod node;
mod questions;

pub use questions::SetupError;
