//! Routes of `roost entities` and `roost workflows`.

pub(crate) mod listing;
mod plain_console;
pub(crate) mod routes;
pub(crate) mod workflows;

pub(crate) use plain_console::console_file;
