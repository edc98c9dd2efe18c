//! The reports of a warehouse across an upgrade.

use actors::warehouse::api::{
    DeleteSqlReport, ListSqlReports, NoteLoad, WarehouseId, WarehouseSettings,
};
use entity::Release;
use serde_json::json;

use crate::feeds::user;
use crate::world::World;

#[test]
fn an_upgrade_adds_new_reports_once_and_no_deleted_ones() {
    let (mut world, only) = (World::new(0), &WarehouseId::ONLY);
    world.finalized = Release(3);
    let settings = json!({ "owner": user(1), "bucket": "lake" }).to_string();
    world.call(only, &serde_json::from_str::<WarehouseSettings>(&settings).unwrap()).unwrap();
    for (release, deleted, count) in [(3, "funnel", 7), (4, "latency", 8), (4, "product-funnel", 7)]
    {
        world.finalized = Release(release);
        world.call(only, &DeleteSqlReport { name: deleted.parse().unwrap() }).unwrap();
        world.call(only, &NoteLoad { until: None, error: None }).unwrap();
        assert_eq!(world.ask(only, &ListSqlReports {}).unwrap().reports.len(), count, "{deleted}");
    }
}
