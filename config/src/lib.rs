//! Configuration: typed settings with defaults, from a file, the environment and flags.

pub mod fields;
pub mod load;
pub mod memory;
pub mod network;
pub mod program;
pub mod section;

pub use fields::{Config, LogFormat};
pub use load::{ConfigError, load, load_common, merge};
pub use network::Network;
pub use program::find_program;
pub use section::{Section, SettingError};
