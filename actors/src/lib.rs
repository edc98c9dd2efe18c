//! The services of roost, one folder each. They see the entity model and nothing else.
//!
//! A service is a contract (`api`), one file per entity, one per operation that needs more than one command or
//! query, and a [`Service`](entity::Service) that names what a node takes of it. Services use each other's `api` only.
//! What all of them share is in [`closing`], [`page`], [`text`], [`waiting`] and [`zone`].
//!
//! **The modules below are the list of all services.** Code that runs, describes or simulates services uses
//! [`services`] and `workloads`, which `build.rs` makes of it.

pub mod accounts;
pub mod blocks;
pub mod chat;
pub mod closing;
pub mod exports;
pub mod feeds;
pub mod follows;
pub mod ids;
pub mod jobs;
pub mod limits;
pub mod links;
pub mod lists;
pub mod media;
pub mod notifications;
pub mod objects;
pub mod page;
pub mod polls;
pub mod posts;
pub mod presence;
pub mod purges;
pub mod reactions;
pub mod realtime;
pub mod sagas;
pub mod schedules;
mod services;
pub mod text;
pub mod trends;
pub mod url;
pub mod videos;
pub mod waiting;
pub mod zone;

pub use services::services;
#[cfg(feature = "simulated")]
pub use services::workloads;
