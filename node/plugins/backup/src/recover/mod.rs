//! Recovery from a lost quorum: makes an ordinary backup of the data folders that are left.

mod copies;
mod sources;
mod survey;
pub(crate) mod write;

pub use sources::RecoverySources;
pub use survey::{RecoverySurvey, ShardReport, SurveyReport};
pub use write::LossPolicy;
