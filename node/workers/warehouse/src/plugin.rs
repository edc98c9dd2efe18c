//! The plugin of this crate.

use client::operate::sql::Sql;
use gateway::Plugin;

/// Adds the data warehouse, and the command `sql`.
pub fn plugin() -> Plugin {
    let about = "Runs SQL on the warehouse; shows reports.";
    Plugin::new("warehouse")
        .with(blob_maintenance::plugin())
        .services(warehouse::services().chain(social::services()))
        .services([base::schedules::service()])
        .part::<crate::Warehouse>()
        .command("sql", about, Sql::run)
}
