//! Configuration: typed settings with defaults, from a file, the environment and flags.
//!
//! In reading order:
//!
//! | module       | says                                                                 |
//! |--------------|----------------------------------------------------------------------|
//! | [`values`]   | every setting with its type, unit and default                        |
//! | [`fields`]   | names and allowed values of all settings                             |
//! | [`section`]  | tables that parts of the program read into types of their own        |
//! | [`memory`]   | memory budget of a node, and its shares                              |
//! | [`network`]  | IP networks in CIDR notation                                         |
//! | [`mod@load`] | sources of settings, later ones take precedence                      |
//! | [`error`]    | errors of the configuration, with advice                             |
//! | [`nearest`]  | the known word most like a mistyped one                              |
//! | [`program`]  | name of this program; those that come with it                        |

pub mod error;
pub mod fields;
pub mod load;
pub mod memory;
pub mod nearest;
pub mod network;
pub mod program;
pub mod section;
pub mod values;

pub use error::ConfigError;
pub use load::{load, load_common, merge};
pub use network::Network;
pub use program::find_program;
pub use section::{Section, SettingError};
pub use values::{Config, LogFormat};
