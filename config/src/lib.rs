//! Configuration: typed settings with defaults, from a file, the environment and flags.
//!
//! `toml` and `serde` do the parsing. No library merges the sources, since most of the code is roost's own rules: the
//! range and unit of each setting, and refusals that name the source, the expected value and the nearest known name.

pub mod fields;
pub mod load;
pub mod memory;
pub mod network;
pub mod program;
pub mod section;

pub use fields::{Config, LogFormat};
pub use load::{ConfigError, load, load_common, merge};
pub use network::IpNetwork;
pub use program::find_program;
pub use section::{Section, SettingError};
