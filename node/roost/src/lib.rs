//! Durable actors that are replicated without a database, and tested by deterministic simulation.
//!
//! An actor, called an entity, is a key with its state. It handles one command at a time, and replies once a quorum of
//! nodes has stored the result. This is a whole program:
//!
//! ```no_run
//! use roost::prelude::*;
//!
//! #[data]
//! #[derive(Default)]
//! pub struct Counter {
//!     count: u64,
//! }
//!
//! #[actor("counter", key = String)]
//! impl Counter {
//!     #[command(1)]
//!     fn add(&mut self, _: &mut Context, amount: u32) -> u64 {
//!         self.count += u64::from(amount);
//!         self.count
//!     }
//! }
//!
//! fn main() -> std::process::ExitCode {
//!     let add = Route::command::<Add>(Method::Post, "/counters/{name}", Of::Path("name"));
//!     let counters = Service::new("counters").entity::<Counter>().route(add.anyone());
//!     roost::App::new("tally").service(counters).main()
//! }
//! ```
//!
//! ```sh
//! cargo run -- dev
//! curl 127.0.0.1:8080/counters/visits --json '{"amount": 2}'
//! ```
//!
//! | to | see |
//! |---|---|
//! | put a program together | [`App`], [`Plugin`] |
//! | write handlers, with timers, tables and messages | [`prelude`], [`Context`] |
//! | serve them over HTTP and `WebSocket` | [`Service`], [`Route`], [`Channel`], [`session`] |
//! | know who calls | [`App::authenticate`], [`accounts()`] |
//! | act on the outside world | [`Activity`], [`HttpClient`], [`App::provide`], [`jobs`], [`App::worker`], [`schedules()`] |
//! | write a process of several steps as `async` code | [`workflows`] |
//! | change stored types | [`App::release`], [`Upgrade`] |
//!
//! # Features
//!
//! | feature | adds |
//! |---|---|
//! | `sim` | the module `sim`, with test clusters and simulations; for `[dev-dependencies]` |
//! | `encrypted-backups` | encryption of backups with age |
//! | `s3-backups` | backups to S3, besides those to folders |
//! | `foundationdb` | `FoundationDB` as the ledger; building it needs libclang |
//! | `mimalloc` (default) | the global allocator; turn it off to set your own |

#![warn(missing_docs)]

mod activities;
#[cfg(feature = "mimalloc")]
mod allocator;
mod app;
mod grammar;
pub mod plugin_prelude;
mod plugins;
mod typescript;

pub use app::App;
#[doc(inline)]
pub use authentication as auth;
pub use base::{accounts, ids, jobs, realtime, schedules};
pub use config::Config;
pub use entity::prelude::{activity, actor, data, handlers, operation, refusals, workflow};
pub use entity::*;
pub use gateway::Plugin;
#[doc(inline)]
pub use gateway::job_runner as worker;
pub use gateway::nouns::{Noun, Verb};
pub use gateway::plugin::BoxError;
pub use outbound::{FetchError, HttpClient};
pub use plugins::{accounts, ids, schedules};
pub use server::commands::demo::{Demo, DemoTarget};
pub use server::commands::lag::DEMO_KEY_PREFIX;
#[cfg(feature = "sim")]
#[doc(inline)]
pub use simulator::sim;
#[doc(hidden)]
pub use typescript::typescript_client;
#[doc(inline)]
pub use workflows::prelude;
pub use {::axum, ::clap, ::config, ::entity, ::gateway, ::tokio, ::workflows};
