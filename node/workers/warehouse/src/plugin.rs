//! The plugin of this crate.

use client::operate::sql::Sql;
use gateway::Plugin;
use gateway::nouns::{Noun, Verb};

/// Adds the data warehouse, and the commands `warehouse` and `reports`.
pub fn plugin() -> Plugin {
    let about = "Runs SQL on the warehouse; shows reports.";
    Plugin::new("warehouse")
        .with(blob_maintenance::plugin())
        .services(warehouse::services().chain(social::services()))
        .services([base::schedules::service()])
        .part::<crate::Warehouse>()
        .nouns(NOUNS)
        .command("sql", about, Sql::run)
}

const NOUNS: &[Noun] = &[
    Noun::new("reports", "Shows the scheduled reports of the warehouse", REPORTS),
    Noun::new("warehouse", "Runs SQL on the warehouse", WAREHOUSE),
];

const REPORTS: &[Verb] = &[
    Verb::command("list", "sql").takes("").about("Lists the reports with their last runs"),
    Verb::command("show", "sql")
        .takes("<report> since until")
        .about("Shows the kept results of a report"),
];

const WAREHOUSE: &[Verb] =
    &[Verb::command("query", "sql").takes("<query> since until").about("Runs one SELECT")];
