//! The types for a [`Plugin`] with a protocol or a worker of its own.

pub use axum::body::Body;
pub use axum::response::{IntoResponse, Response};
pub use axum::routing::MethodFilter;
pub use config::{Config, Section, SettingError};
pub use entity::Problem;
pub use entity::route::Access;
pub use gateway::Plugin;
pub use gateway::adapter::{Adapter, AdapterRequest};
pub use gateway::admission::Credentials;
pub use gateway::job_runner::{Failure, Job, JobHandle, Worker};
pub use gateway::outline::Outline;
pub use gateway::part::{Mount, OpenError, Part};
