//! Routes of `roost entities inspect` and `roost entities call`.

mod plain_console;
mod routes;

pub(crate) use plain_console::console_file;
pub(crate) use routes::add;
