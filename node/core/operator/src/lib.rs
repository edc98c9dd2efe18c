//! Pages for operators and browsers: health checks, metrics, and the console.
//!
//! In reading order:
//!
//! | module      | is                                                      |
//! |-------------|---------------------------------------------------------|
//! | `part`      | plugs all of this into a node                           |
//! | `pages`     | health checks, documentation, and lists for operators   |
//! | `index`     | start page of a program without the web app             |
//! | `scrape`    | metrics that are read when Prometheus asks              |
//! | `overview`  | status of nodes and shards                              |
//! | `placement` | where shards are and should be, and what moves wait for |
//! | `moves`     | routes that drain, remove and weigh nodes, move shards  |
//! | `shards`    | routes for splits, hot shards, the region of leaders    |
//! | `entities`  | routes that show and call any entity                    |
//! | `pause`     | routes that pause and resume the cluster                |
//! | `resealing` | seals credentials anew after their key was replaced     |
//! | `load`      | load of nodes, and how many there should be             |
//! | `ledger`    | figures of `FoundationDB`                               |
//! | `consumers` | consumers of the event logs, and their lag              |
//! | `console`   | live status for the console                             |
//! | `waiting`   | responses of a node that has not joined its cluster yet |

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
mod pause;
mod placement;
mod resealing;
mod scrape;
mod shards;
mod waiting;

pub use blob_store::BlobReadiness;
pub use overview::is_serving;
pub use part::Operator;
pub use scrape::{disk_metrics, metrics};
pub use waiting::waiting;
