//! Object storage, uploaded files, videos, and purges of the edge cache.

pub mod media;
pub mod objects;
pub mod purges;
pub mod videos;

mod services;

pub use services::services;
