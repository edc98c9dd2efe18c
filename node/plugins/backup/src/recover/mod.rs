//! Recovery from a lost quorum: makes an ordinary backup of the data folders that are left.
//!
//! - `sources`: the folders, and the check that they are of one cluster
//! - `survey`: reads the newest sound replica of each shard, and reports what there is
//! - `copies`: finds blobs in the folders and in shared stores
//! - `write`: writes the backup
//! - `counters`: counters that a restore raises

mod copies;
pub(crate) mod counters;
mod sources;
mod survey;
mod write;

pub use sources::RecoverySources;
pub use survey::{RecoverySurvey, ShardReport, SurveyReport};
pub use write::LossPolicy;
