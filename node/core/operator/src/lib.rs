//! Pages for operators and browsers: health checks, metrics, and the console.

mod console;
mod consumers;
mod entities;
mod index;
mod ledger;
mod load;
mod moves;
mod overview;
mod pages;
mod part;
mod placement;
mod resealing;
mod scrape;
mod shards;
mod waiting;

pub use blob_store::BlobReadiness;
pub use overview::is_serving;
pub use part::Operator;
pub use resealing::credentials_route;
pub use scrape::{disk_metrics, metrics};
pub use waiting::waiting;
