//! Transactions of stores that are repeated late, and scripts on a node with little memory.

use std::time::Duration;

use actors::stores::api::{
    Batch, BatchError, Blob, CommandMemoryMib, Decision, Limit, Mode, PartitionId, ReadDecision,
    Run, Unit,
};
use actors::stores::coordinator_of;
use entity::setting::Settings;
use entity::{Caller, Id};
use resp::request::Call;
use serde_json::{Value, json};

use crate::world::World;

#[test]
fn a_decision_lasts_as_long_as_an_idempotency_key() {
    let (mut world, operator, id) = (World::new(0), Caller::Operator, Id(7));
    world.request(&operator, "POST /v1/stores", r#"{"store":"a","layout":"sharded"}"#).unwrap();
    let writes: Vec<Value> = ["a", "b"].map(|key| json!({ "key": key, "value": "v" })).into();
    let (line, fields) =
        ("POST /v1/stores/a/transactions", json!({ "writes": writes }).to_string());
    let first = world.request_again(id, &operator, line, &fields).unwrap();
    // It has no wake-up of its own.
    let next = (8..10_000).map(Id).find(|it| coordinator_of(*it) == coordinator_of(id)).unwrap();
    world.request_again(next, &operator, line, &fields).unwrap();

    world.pass(Duration::from_hours(24));
    assert_eq!(world.request_again(id, &operator, line, &fields), Ok(first));
    world.pass(Duration::from_hours(2));
    for id in [id, next] {
        assert_eq!(world.ask(&coordinator_of(id), &ReadDecision(id)), Ok(Decision::Unknown));
    }
}

#[test]
fn the_memory_of_a_command_follows_the_budget() {
    let cases = [(2_048, u64::MAX, 2_048), (2_048, 1_024, 341), (100, 1_024, 100), (2_048, 1, 64)];
    for (set, budget_mib, expected) in cases {
        let mut settings = Settings::default();
        settings.set::<CommandMemoryMib>(set).unwrap();
        CommandMemoryMib::fit_budget(budget_mib, &mut settings);
        assert_eq!(settings.get::<CommandMemoryMib>(), expected, "{set} {budget_mib}");
    }
}

#[test]
fn a_script_ends_within_the_memory_of_a_command() {
    let limit = |limit| BatchError::Limit { unit: 0, limit };
    let cases = [
        ("for i = 1, 2000 do redis.call('SET', i, ARGV[1]) end", limit(Limit::WrittenBytes)),
        (
            "redis.call('SET', 'k', ARGV[1]:rep(50)) for i = 1, 20 do redis.call('GET', 'k') end",
            limit(Limit::LoadedBytes),
        ),
        ("return #ARGV[1]:rep(500)", BatchError::ScriptMemory { unit: 0 }),
    ];
    let mut world = World::new(0);
    world.set::<CommandMemoryMib>(64);
    let partition = PartitionId { is_volatile: false, store: Id(1), number: 0, count: 1 };
    for (script, expected) in cases {
        let call = Call::of(&[b"EVAL", script.as_bytes(), b"0", "x".repeat(20_000).as_bytes()]);
        let calls = Blob::inline(call.into_bytes());
        let unit =
            Unit { calls, mode: Mode::Single, database: 0, is_resp3: false, is_read_only: false };
        let run = Run(Batch { units: vec![unit], budget: None, seed: 0, sender: 0 });
        assert_eq!(world.call(&partition, &run), Err(expected), "{script}");
    }
}
