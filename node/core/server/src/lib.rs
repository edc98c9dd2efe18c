//! Wiring of a node: its start from services and parts, and the commands that start it. It names no service.
//!
//! In reading order:
//!
//! | module       | is                                     |
//! |--------------|----------------------------------------|
//! | [`program`]  | the services and plugins of a node     |
//! | [`commands`] | `roost node` and `roost dev`           |
//! | [`launch`]   | start of a node from its configuration |
//! | `defaults`   | the safe defaults of a new cluster     |
//! | `ledger`     | `FoundationDB`, by the settings        |
//! | `settings`   | settings of the services               |

pub mod commands;
mod defaults;
pub mod launch;
mod ledger;
pub mod program;
mod settings;
