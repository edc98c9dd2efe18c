//! Pages for operators and browsers: health checks, metrics, the console, and the web app.
//!
//! In reading order:
//!
//! | module      | is                                                      |
//! |-------------|---------------------------------------------------------|
//! | `part`      | plugs all of this into a node                           |
//! | `pages`     | health checks, documentation, and lists for operators   |
//! | `app`       | static files of the web app                             |
//! | `preview`   | Open Graph tags of public posts and profiles            |
//! | `scrape`    | metrics that are read when Prometheus asks              |
//! | `overview`  | status of nodes and shards, and readiness               |
//! | `placement` | where shards are and should be, and what moves wait for |
//! | `moves`     | routes that drain, remove and weigh nodes, move shards  |
//! | `shards`    | routes for splits, hot shards, the region of leaders    |
//! | `pause`     | routes that pause and resume the cluster                |
//! | `load`      | load of nodes, and how many there should be             |
//! | `ledger`    | figures of `FoundationDB`                               |
//! | `consumers` | consumers of the event logs, and their lag              |
//! | `console`   | live status for the console                             |
//! | `waiting`   | responses of a node that has not joined its cluster yet |

mod app;
mod console;
mod consumers;
mod ledger;
mod load;
mod moves;
mod overview;
mod pages;
mod part;
mod pause;
mod placement;
mod preview;
mod scrape;
mod shards;
mod waiting;

pub use overview::is_ready;
pub use part::Operator;
pub use scrape::metrics;
pub use waiting::waiting;
