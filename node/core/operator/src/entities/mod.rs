//! Routes of `roost entities` and `roost workflows`.

mod listing;
mod plain_console;
mod routes;
mod workflows;

use gateway::part::Mount;
pub(crate) use plain_console::console_file;

pub(crate) fn add(node: &mut Mount<'_>) {
    routes::add(node);
    listing::add(node);
    workflows::add(node);
}
