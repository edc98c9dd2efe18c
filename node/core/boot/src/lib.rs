//! Start of a node: its data folder, its place in a cluster, and what it takes from the machine.
//!
//! In reading order:
//!
//! | module         | is                                                |
//! |----------------|---------------------------------------------------|
//! | [`secret`]     | cluster secret, and keys that are derived from it |
//! | [`sealing_keys`] | current and former keys of stored credentials   |
//! | [`bootstrap`]  | founding or joining a cluster                     |
//! | [`assembly`]   | data folder, threads and shards of a node         |
//! | [`watchdog`]   | handlers that crash or hang                       |
//! | [`stopped`]    | data folder of a stopped node, for a recovery     |
//! | [`mod@file`]   | small files of the data folder                    |
//! | [`open_files`] | budget of open files                              |
//! | [`memory_limit`] | memory limit of the cgroup or the machine       |
//! | [`world`]      | clock and random numbers of this machine          |
//! | [`trust`]      | authorities that outgoing TLS connections trust   |
//! | [`mod@probe`]  | entities for measuring a running cluster          |

pub mod assembly;
pub mod bootstrap;
pub mod file;
pub mod memory_limit;
pub mod open_files;
pub mod probe;
pub mod sealing_keys;
pub mod secret;
pub mod stopped;
pub mod trust;
pub mod watchdog;
pub mod world;
