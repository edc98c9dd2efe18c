//! Transactions of stores that are repeated late, scripts on a node with little memory, and long values on a full disk.

use std::time::Duration;

use actors::stores::api::{
    Apply, ApplyDeletion, BatchError, BatchUnit, ChunkedBytes, CommandMemoryMib, ConditionalWrites,
    DropPartition, KeyAction, ReadChunk, ReadDecision, Run, RunFreeing, StoreBatch,
    StorePartitionId, StoreSizeLimit, TransactionDecision, UnitMode, UnitOutcome,
};
use actors::stores::coordinator_of;
use entity::setting::SettingValues;
use entity::{Caller, Id};
use resp::request::RespCall;
use serde_json::{Value, json};

use crate::world::World;

const PARTITION: StorePartitionId =
    StorePartitionId { is_volatile: false, store: Id(1), number: 0, count: 1 };

fn batch(words: &[&str]) -> StoreBatch {
    let words: Vec<_> = words.iter().map(|it| it.as_bytes()).collect();
    let calls = ChunkedBytes::inline(RespCall::of(&words).into_bytes());
    let unit = BatchUnit {
        calls,
        mode: UnitMode::Single,
        database: 0,
        is_resp3: false,
        is_read_only: false,
    };
    StoreBatch { units: vec![unit], budget: None, seed: 0, sender: 0 }
}

#[test]
fn a_decision_lasts_as_long_as_an_idempotency_key() {
    let (mut world, operator, id) = (World::new(0), Caller::Operator, Id(7));
    world.request(&operator, "POST /v2/stores", r#"{"store":"a","layout":"sharded"}"#).unwrap();
    let writes: Vec<Value> = ["a", "b"].map(|key| json!({ "key": key, "value": "v" })).into();
    let (line, fields) =
        ("POST /v2/stores/a/transactions", json!({ "writes": writes }).to_string());
    let first = world.request_again(id, &operator, line, &fields).unwrap();
    // The second decision has no expiry timer of its own.
    let next = (8..10_000).map(Id).find(|it| coordinator_of(*it) == coordinator_of(id)).unwrap();
    world.request_again(next, &operator, line, &fields).unwrap();

    world.pass(Duration::from_hours(24));
    assert_eq!(world.request_again(id, &operator, line, &fields), Ok(first));
    world.pass(Duration::from_hours(2));
    for id in [id, next] {
        assert_eq!(
            world.ask(&coordinator_of(id), &ReadDecision(id)),
            Ok(TransactionDecision::Unknown)
        );
    }
}

#[test]
fn the_memory_of_a_command_follows_the_budget() {
    let cases = [(2_048, u64::MAX, 2_048), (2_048, 1_024, 341), (100, 1_024, 100), (2_048, 1, 64)];
    for (set, budget_mib, expected) in cases {
        let mut settings = SettingValues::default();
        settings.set::<CommandMemoryMib>(set).unwrap();
        CommandMemoryMib::fit_budget(budget_mib, &mut settings);
        assert_eq!(settings.get::<CommandMemoryMib>(), expected, "{set} {budget_mib}");
    }
}

#[test]
fn a_script_ends_within_the_memory_of_a_command() {
    let limit = |limit| BatchError::Limit { unit: 0, limit };
    let cases = [
        (
            "for i = 1, 2000 do redis.call('SET', i, ARGV[1]) end",
            limit(StoreSizeLimit::WrittenBytes),
        ),
        (
            "redis.call('SET', 'k', ARGV[1]:rep(50)) for i = 1, 20 do redis.call('GET', 'k') end",
            limit(StoreSizeLimit::LoadedBytes),
        ),
        ("return #ARGV[1]:rep(500)", BatchError::ScriptMemory { unit: 0 }),
    ];
    let mut world = World::new(0);
    world.set::<CommandMemoryMib>(64);
    for (script, expected) in cases {
        let run = Run(batch(&["EVAL", script, "0", &"x".repeat(20_000)]));
        assert_eq!(world.call(&PARTITION, &run), Err(expected), "{script}");
    }
}

#[test]
fn a_long_value_that_is_deleted_on_a_full_disk_is_gone_within_seconds() {
    type Deletion = fn(&mut World);
    fn on_full_disk(world: &mut World, words: &[&str]) {
        world.call(&PARTITION, &RunFreeing(batch(words))).unwrap();
    }
    let over_http: Deletion = |world| {
        let writes = vec![("k".to_owned(), KeyAction::Delete)];
        let change = ConditionalWrites { conditions: Vec::new(), writes };
        world.call(&PARTITION, &ApplyDeletion(Apply { change, budget: None })).unwrap();
    };
    // How it is deleted, and whether a reader may still need it.
    let cases: [(Deletion, bool); 6] = [
        (|it| on_full_disk(it, &["DEL", "k"]), false),
        (|it| on_full_disk(it, &["FLUSHALL"]), false),
        (|it| it.call(&PARTITION, &DropPartition {}).unwrap(), false),
        (over_http, false),
        (|it| on_full_disk(it, &["LPOP", "k"]), true),
        (|it| drop(it.call(&PARTITION, &Run(batch(&["DEL", "k"]))).unwrap()), true),
    ];
    for (at, (delete, stays)) in cases.into_iter().enumerate() {
        let world = &mut World::new(0);
        let push = "redis.call('RPUSH', 'k', ARGV[1]:rep(30000))";
        world.call(&PARTITION, &Run(batch(&["EVAL", push, "0", "x"]))).unwrap();
        let read = world.call(&PARTITION, &Run(batch(&["LINDEX", "k", "0"]))).unwrap();
        let [UnitOutcome::Reply(reply)] = &read.outcomes[..] else { panic!("{read:?}") };
        let mut is_there_after = |seconds, delete: Deletion| {
            delete(world);
            world.pass(Duration::from_secs(seconds));
            world.ask(&PARTITION, &ReadChunk(reply.chunks[0].id)).is_ok()
        };
        let seen =
            [is_there_after(5, delete), is_there_after(6, |_| ()), is_there_after(120, |_| ())];
        assert_eq!(seen, [true, stays, false], "case {at}");
    }
}
