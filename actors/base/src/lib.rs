//! Foundation of all services: accounts, keys, the audit log, jobs, sagas, schedules, ids, rate limits and realtime
//! channels.
//!
//! Each folder is a service. The other files are helpers for all services.

pub mod accounts;
pub mod api_keys;
pub mod audit;
pub mod closing;
pub mod custom;
pub mod dated;
pub mod erasure;
pub mod ids;
pub mod jobs;
pub mod limits;
pub mod outcome;
pub mod page;
pub mod qr;
pub mod realtime;
pub mod released;
pub mod sagas;
pub mod schedules;
pub mod suspension;
pub mod text;
pub mod url;
pub mod version;
pub mod write_check;
pub mod zone;
