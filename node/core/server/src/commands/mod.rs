//! Commands that start nodes.
//!
//! - [`node`]: `roost node`: one node of a cluster
//! - [`dev`]: `roost dev`: a cluster on this machine, each node a process of its own
//! - [`setup`]: `roost setup`: a new site on this machine
//! - [`demo`]: sample data for that cluster
//! - [`recover`]: `roost recover`: a backup or a new cluster from the data folders that are left
//! - `progress`: the progress bar of recoveries and restores
//! - [`backups`]: `roost backups`: lists and verifies a backup target, which takes the settings of a node
//! - `children`: the processes of `roost dev`
//! - [`lag`]: the clocks of those processes while the demo is written
//! - `places`: where those processes are found, the same whenever they start
//! - `log`, `log_filter`: what a process logs, and how
//! - `output`: the queues in front of standard output and standard error
//! - `process`: what a process checks, opens and listens to before anything else
//! - `tls`: the certificate of `roost dev`
//! - `error`: why a command fails

pub mod backups;
mod children;
pub mod demo;
pub mod dev;
mod error;
pub mod lag;
mod log;
mod log_filter;
pub mod node;
mod output;
mod places;
mod process;
mod progress;
pub mod recover;
pub mod setup;
mod tls;

pub use error::CommandError;
