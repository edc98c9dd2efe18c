//! History of metrics, and alerts. Nothing here needs a quorum: each node keeps it in its data folder.
//!
//! In reading order:
//!
//! | module | is |
//! |---|---|
//! | `part` | plugs all of this into a node |
//! | `host` | metrics of the machine |
//! | `samples` | latest metrics of this node, and the last hour of its counters |
//! | `history` | file with 30 days of figures |
//! | `figures` | the figures, and the route that gathers them from all nodes |
//! | `received` | metrics that other programs send by OTLP |
//! | `charts` | their history, and its routes |
//! | `rule` | alerting rules, with the built-in ones |
//! | `catalog` | the metrics that rules can name |
//! | `alert` | state machine of an alert |
//! | `state` | rules, silences, receivers and alerts, as nodes merge them |
//! | `state_file` | the file with the state, which backups copy |
//! | `monitor` | sampling, and the exchange between nodes |
//! | `evaluation` | one evaluation of all rules, by one node |
//! | `receiver` | receivers, and their settings |
//! | `group` | routing and grouping of alerts, and when a notification is due |
//! | `payload` | bodies of notifications |
//! | `notifier` | sends them by webhook, mail and push |
//! | `routes` | routes for operators |

mod alert;
mod catalog;
mod charts;
mod evaluation;
mod figures;
mod group;
mod history;
mod host;
mod monitor;
mod notifier;
mod part;
mod payload;
mod plugin;
mod received;
mod receiver;
mod routes;
mod rule;
mod samples;
mod state;
mod state_file;

pub use part::Monitoring;
pub use plugin::plugin;
