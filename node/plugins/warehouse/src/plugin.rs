//! The plugin of this crate.

use client::operate::sql::{ReportVerb, WarehouseVerb};
use gateway::Plugin;
use gateway::nouns::Noun;

/// Adds the data warehouse, and the commands `warehouse` and `reports`.
pub fn plugin() -> Plugin {
    Plugin::new("warehouse")
        .with(blob_maintenance::plugin())
        .with(key_migration::plugin())
        .services(warehouse::services().chain(social::services()))
        .services([base::schedules::service()])
        .part::<crate::WarehousePart>()
        .nouns(NOUNS)
        .verbs("reports", ReportVerb::run)
        .verbs("warehouse", WarehouseVerb::run)
}

const NOUNS: &[Noun] = &[
    Noun::new("reports", "Shows the scheduled reports of the warehouse", &[]),
    Noun::new("warehouse", "Runs SQL on the warehouse", &[]),
];
