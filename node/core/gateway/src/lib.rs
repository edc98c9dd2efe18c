//! HTTP gateway: serves the routes that services declare, and admits the requests of all other protocols.
//!
//! In reading order, which is the way of a request:
//!
//! | module | is |
//! |---|---|
//! | [`server`] | HTTP server: the listening socket |
//! | [`connections`] | connection limit, and draining at shutdown |
//! | `keep_alive` | idle and header timeouts of connections |
//! | `stream`, `raw_query` | the stream of a client; encoding of raw queries |
//! | `http1`, `http2`, `http2_frames` | connections of HTTP/1.1 and of HTTP/2 |
//! | `bodies`, [`early_hints`] | bodies that outlast their handlers; responses with status 103 |
//! | `tls`, [`certificates`] | TLS for clients; certificates by host |
//! | [`plain_port`] | port 80, and redirects to HTTPS |
//! | `router` | opens the parts; maps path and method to a handler |
//! | [`middleware`] | trace id, deadline, panic handler, response headers |
//! | `arrival`, `trace` | span and log line of a request; `traceparent` |
//! | [`cors`] | cross-origin requests: pages of other sites |
//! | [`peer`] | client of a request behind trusted proxies |
//! | `serve` | request handler for the routes of all services |
//! | [`admission`] | the one way in: authentication, rate limits, caller |
//! | [`authentication`] | token to caller |
//! | `delegation` | a server acts for one of its users |
//! | [`keys`], `audit` | keys with scopes; the audit log |
//! | [`cookie`] | the session cookie of a browser |
//! | [`limiter`] | rate limiter |
//! | `scheduler` | admission control: fair shares of callers, and shedding |
//! | `overload` | tells a lasting overload from a burst |
//! | [`body`] | request bodies, within their limits |
//! | [`endpoint`] | route with its schema: HTTP request to input |
//! | `fields`, [`json`], [`query`] | strict parsers of schema fields, body and query string |
//! | `paging` | `limit` and `cursor` for lists that their services answer whole |
//! | [`idempotency`], [`idempotency_entity`], [`replay`] | `Idempotency-Key`: repeats have no second effect |
//! | `consistency` | session and eventual consistency, by headers |
//! | [`driver`] | operation driver, step by step |
//! | `delivery` | the driver's wait for messages between entities |
//! | `keyed_run`, `checkpoint` | the driver under an `Idempotency-Key`: stores the steps, and replays them |
//! | [`batcher`] | batching of mergeable commands, such as counted visits |
//! | [`passwords`], [`signer`] | password hashing; signatures of addresses |
//! | `bulk`, `reply_spool` | bulk requests as NDJSON, and their unread replies |
//! | [`answer`], [`problem`] | responses: JSON, redirects, ranges; problem details |
//! | `prefix` | `/v1` as another spelling of `/v2` |
//! | `compression` | gzip for long responses |
//! | [`safety`] | no passwords without TLS |
//! | [`site`] | name, rules and contact of the site |
//! | [`metrics`] | Prometheus metrics |
//! | [`ports`] | clock, random numbers and threads |
//! | [`openapi`], [`responses`], [`open_schemas`], `generators` | `OpenAPI` document |
//!
//! The seam for other crates:
//!
//! | module | is |
//! |---|---|
//! | [`plugin`], [`subcommands`], [`nouns`], [`composition`] | all that a crate adds to an application; its commands; the order of plugins |
//! | [`part`] | protocols and workers, and what they may add to a node |
//! | [`adapter`], `claim` | their request handlers: by path, signature or host |
//! | `front` | claimed hosts and load shedding, before routing |
//! | [`page`] | their `GET` routes that no service answers |
//! | [`action`] | their routes for operators, which look at running nodes |
//! | [`outline`] | descriptions of their adapters |
//! | [`own_port`] | a TCP port of their own |
//! | [`picture_memory`] | their shared memory limit for decoding pictures |
//! | [`changes`] | their configuration in entities |
//! | [`write_check`] | their check of posts and messages |
//! | [`status`] | their figures for the console |
//!
//! [`job_runner`] runs the workers that plugins bring.

pub mod action;
pub mod adapter;
pub mod admission;
pub mod answer;
mod arrival;
mod audit;
pub mod authentication;
pub mod batcher;
mod bodies;
pub mod body;
mod bulk;
pub mod certificates;
pub mod changes;
mod checkpoint;
mod claim;
pub mod composition;
mod compression;
pub mod connections;
mod consistency;
pub mod cookie;
pub mod cors;
mod delegation;
mod delivery;
pub mod driver;
pub mod early_hints;
pub mod endpoint;
mod fields;
mod front;
mod generators;
mod http1;
mod http2;
mod http2_frames;
pub mod idempotency;
pub mod idempotency_entity;
mod in_place;
pub mod job_runner;
pub mod json;
mod keep_alive;
mod keyed_run;
pub mod keys;
pub mod limiter;
pub mod metrics;
pub mod middleware;
pub mod nouns;
pub mod open_schemas;
pub mod openapi;
pub mod outline;
mod overload;
pub mod own_port;
pub mod page;
mod paging;
pub mod part;
pub mod passwords;
pub mod peer;
pub mod picture_memory;
pub mod plain_port;
pub mod plugin;
pub mod ports;
mod prefix;
pub mod problem;
pub mod query;
mod raw_query;
pub mod replay;
mod reply_spool;
pub mod responses;
mod router;
pub mod safety;
mod scheduler;
mod serve;
pub mod server;
pub mod signer;
pub mod site;
pub mod status;
mod stream;
pub mod subcommands;
mod tls;
mod trace;
mod versions;
pub mod write_check;

pub use audit::redact;
pub use batcher::CommandBatcher;
pub use compression::accepts_gzip;
pub use connections::ConnectionTracker;
pub use idempotency_entity::register;
pub use limiter::{LIMITS, limits};
pub use peer::Remote;
pub use plugin::Plugin;
pub use ports::{Entropy, Ports};
pub use router::{Gateway, Opened, Setup};
pub use server::Server;
