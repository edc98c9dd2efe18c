//! The reports of a warehouse across an upgrade, and the deletions that it learns of.

use actors::accounts::api::{ForceClose, Open, PasswordHash};
use actors::warehouse::api::{
    DeleteSqlReport, ListErased, ListSqlReports, NoteErased, NoteLoad, Warehouse, WarehouseId,
    WarehouseSettings,
};
use entity::{EntityAddress, Key, Kind};
use serde_json::json;

use crate::users::user;
use crate::world::World;

/// The table that marks the product reports as added.
const UPGRADED: u8 = 4;

#[test]
fn an_upgrade_adds_new_reports_once_and_no_deleted_ones() {
    let (mut world, only) = (World::new(0), &WarehouseId::ONLY);
    let settings = json!({ "owner": user(1), "bucket": "lake" }).to_string();
    world.call(only, &serde_json::from_str::<WarehouseSettings>(&settings).unwrap()).unwrap();
    // An older warehouse has neither those reports nor the mark.
    for name in ["product-funnel", "product-retention", "funnel"] {
        world.call(only, &DeleteSqlReport { name: name.parse().unwrap() }).unwrap();
    }
    world.remove_rows(&EntityAddress { kind: Warehouse::TAG, key: only.to_bytes() }, &[UPGRADED]);
    for (deleted, count) in [("latency", 8), ("product-funnel", 7)] {
        world.call(only, &DeleteSqlReport { name: deleted.parse().unwrap() }).unwrap();
        world.call(only, &NoteLoad { until: None, error: None }).unwrap();
        assert_eq!(world.ask(only, &ListSqlReports {}).unwrap().reports.len(), count, "{deleted}");
    }
}

#[test]
fn a_deletion_is_noted_once_also_while_the_warehouse_is_off() {
    let (mut world, only) = (World::new(0), &WarehouseId::ONLY);
    let open = Open { handle: "ann".parse().unwrap(), password_hash: PasswordHash::NONE };
    world.call(&user(1), &open).unwrap();
    world.settle();
    world.call(&user(1), &ForceClose {}).unwrap();
    world.settle();
    assert_eq!(world.ask(only, &ListErased { from: 0 }).unwrap().users, [user(1)]);
    world.call(only, &NoteErased { users: vec![user(1), user(2)] }).unwrap();
    assert_eq!(world.ask(only, &ListErased { from: 0 }).unwrap().users, [user(1), user(2)]);
}
