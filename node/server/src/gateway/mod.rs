//! HTTP and WebSocket gateway: serves routes that are derived from the contracts of the services.
//!
//! In reading order, which is the way of a request:
//!
//! | module                             | is                                                              |
//! |------------------------------------|-----------------------------------------------------------------|
//! | [`server`]                         | HTTP server: the listening socket                               |
//! | [`hall`]                           | connection limit, and draining at shutdown                      |
//! | `keep_alive`                       | idle and header timeouts of connections                         |
//! | `tls`                              | TLS for clients                                                 |
//! | `router`                           | router: path and method to endpoint                             |
//! | `envelope`                         | middleware: trace id, deadline, panic handler, response headers |
//! | `trace`                            | trace ids (`traceparent`)                                       |
//! | `cors`                             | cross-origin requests: pages of other sites                     |
//! | [`peer`]                           | client of a request behind trusted proxies                      |
//! | `serve`                            | request handler for all routes                                  |
//! | [`authentication`]                 | authentication: token to caller                                 |
//! | `limiter`                          | rate limiter                                                    |
//! | `body`                             | request bodies, within their limits                             |
//! | `endpoint`                         | route with its schema: HTTP request to input                    |
//! | `fields`, `json`, `query`          | strict parsers of schema fields, body and query string          |
//! | `idempotency`, [`origin`]          | `Idempotency-Key`: repeats have no second effect                |
//! | `driver`                           | operation driver, step by step                                  |
//! | [`gatherer`]                       | batching of mergeable commands, such as counted visits          |
//! | `lines`                            | bulk requests as NDJSON                                         |
//! | `answer`                           | responses: JSON, redirects, byte ranges                         |
//! | `passwords`                        | password hashing                                                |
//! | `signer`                           | signatures of addresses                                         |
//! | `ports`, `knobs`                   | ports to the machine, and limits that simulations lower         |
//! | `problem`                          | problem details (RFC 9457)                                      |
//! | `channels`                         | live channels: streams that clients subscribe to                |
//! | `socket`                           | WebSocket sessions: channels and requests                       |
//! | `realtime`                         | channels in namespaces, their tokens, and the server API        |
//! | `adapter`                          | adapters: protocols of others, each at a path of its own        |
//! | `sqs`                              | SQS adapter: signed requests and long polls                     |
//! | `media`                            | uploads and downloads of files                                  |
//! | `videos`                           | playlists and segments of videos                                |
//! | `polls`                            | long polls for jobs                                             |
//! | `s3`                               | S3 adapter: signed requests to any path                         |
//! | `tus`                              | tus adapter: resumable uploads                                  |
//! | `edge`                             | edge cache: in front of upstreams and of origins in the node    |
//! | `app`, `cookie`                    | web app, and the session cookie of a browser                    |
//! | `pages`                            | built-in pages: health checks, metrics, documentation           |
//! | `metrics`                          | Prometheus metrics                                              |
//! | `consumers`                        | consumers of the event logs, and their lag                      |
//! | `overview`                         | cluster overview for operators, and readiness                   |
//! | `console`                          | operator console, live                                          |
//! | `waiting`                          | responses of a node that has not joined its cluster yet         |
//! | `openapi`, `responses`, `answered` | `OpenAPI` document                                              |

pub mod authentication;
pub mod gatherer;
pub mod hall;
pub mod origin;
pub mod peer;
pub mod server;

mod adapter;
mod answer;
mod answered;
mod app;
mod body;
mod channels;
mod console;
mod consumers;
mod cookie;
mod cors;
mod driver;
mod edge;
mod endpoint;
mod envelope;
mod fields;
mod idempotency;
mod json;
mod keep_alive;
mod knobs;
mod limiter;
mod lines;
mod media;
mod metrics;
mod openapi;
mod overview;
mod pages;
mod passwords;
mod polls;
mod ports;
mod problem;
mod query;
mod realtime;
mod responses;
mod router;
mod s3;
mod serve;
mod signer;
mod socket;
mod sqs;
mod tls;
mod trace;
mod tus;
mod videos;
mod waiting;

pub use self::edge::{EdgeCache, OpenError};
pub use gatherer::CommandBatcher;
pub use hall::ConnectionTracker;
pub use knobs::Knobs;
pub use origin::register;
pub use overview::is_ready;
pub use peer::Remote;
pub use ports::{Entropy, Ports};
pub use realtime::RealtimeSettings;
pub use router::{Gateway, Setup};
pub use server::Server;
pub use waiting::waiting;
