//! Wiring of a node: the services and the parts that it has, and the commands that start it.
//!
//! In reading order:
//!
//! | module       | is                                     |
//! |--------------|----------------------------------------|
//! | [`commands`] | `roost node` and `roost dev`           |
//! | [`launch`]   | start of a node from its configuration |
//! | `ledger`     | `FoundationDB`, by the settings        |
//! | [`parts`]    | the list of protocols and workers      |
//! | [`settings`] | settings of the services               |

pub mod commands;
pub mod launch;
mod ledger;
pub mod parts;
pub mod settings;
