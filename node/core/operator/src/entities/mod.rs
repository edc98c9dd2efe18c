//! Routes of `roost entities inspect` and `roost entities call`.
//!
//! - `routes`: the routes with their scopes, and the list of kinds
//! - `access`: finds the entity of a request, if its key may use that kind
//! - `call`: sends a command or query
//! - `view`: state, timers and dead letters of an entity
//! - `redaction`: keeps credentials out of both
//! - `plain_console`: the view in a browser, for programs without the web app

mod access;
mod call;
mod plain_console;
mod redaction;
mod routes;
mod view;

pub(crate) use plain_console::console_file;
pub(crate) use routes::add;
