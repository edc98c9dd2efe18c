//! `roost-bench import`: fills a running roost with people, follows and posts.
//!
//! In reading order:
//!
//! | module     | does                                                              |
//! |------------|-------------------------------------------------------------------|
//! | `args`     | says what can be asked for                                        |
//! | `input`    | reads the files of the data sets                                  |
//! | `graph`    | numbers the people and their follows                              |
//! | [`draw`]   | draws the author of each post                                     |
//! | `plan`     | says what is to be done, in phases                                |
//! | `state`    | remembers how far an import is, for the next run                  |
//! | `lanes`    | does the work of a phase, a bounded number of items at once       |
//! | `phases`   | does one item of each phase                                       |
//! | `settle`   | waits until every author knows their followers                    |
//! | `verify`   | reads every feed again, and compares                              |
//! | `progress` | shows how far it is                                               |
//! | [`error`]  | says what went wrong, and what to do                              |

pub mod error;

mod args;
mod graph;
pub(crate) mod input;
mod lanes;
mod phases;
pub mod plan;
mod progress;
mod state;
mod verify;

pub use args::Import;
pub use error::ImportError;
pub use graph::Graph;
pub use phases::{Phases, Summary};
pub use plan::{Phase, Plan};
pub use state::Account;
