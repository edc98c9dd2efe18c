//! URL shortener: short links that redirect, with expiry and statistics of their visits.
//!
//! A link is an entity under its code, so a code is claimed before it can be used, and never twice. Nodes redirect
//! from their memory, and count visits there; a second of visits reaches the link as one command.
//!
//! - [`api`]: contract of links, with all `refusals`, [codes](code) and [addresses](target)
//! - `link`: one link, with its `statistics`; `owner`: one user's links
//! - [`visit`]: classification of a visit: device, referrer, bots
//! - [`shorten`], [`redirect`], [`my_links`], [`draw_link`]: operations
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
pub mod code;
pub mod draw_link;
mod link;
pub mod my_links;
mod owner;
pub mod redirect;
mod refusals;
mod service;
pub mod shorten;
mod statistics;
pub mod target;
pub mod visit;
#[cfg(feature = "simulated")]
pub mod workload;

pub use link::{Details, Link};
pub use owner::{Codes, OwnedLink, Owner, Targets};
pub use service::service;
pub use statistics::{DayRow, Days, Referrers};
