//! Nodes on a real server, if `ROOST_TEST_FDB_CLUSTER_FILE` names one. Each test leaves its rows there.

use std::fs;

use boot::world;
use futures::future::join_all;
use testkit::{tool, variable, wait_until};
use tokio::runtime::Runtime;

use super::library::assert_refused;
use crate::author::Author;
use crate::backup::recover::recovery;
use crate::backup::restore::{back_up_under_load, client, lose};
use crate::cluster::Cluster;
use crate::load::Load;
use crate::machines::{Machines, host};

type Settings = Vec<(&'static str, &'static str)>;

/// The variables of a cluster with a new prefix.
fn settings() -> Option<Settings> {
    let ledger = format!("foundationdb:{}", tool("ROOST_TEST_FDB_CLUSTER_FILE")?);
    let (prefix, libraries) = (format!("test-{:x}", world::chance()), variable("LD_LIBRARY_PATH"));
    let all = [
        ("ROOST_LEDGER", ledger),
        ("ROOST_LEDGER_PREFIX", prefix),
        ("LD_LIBRARY_PATH", libraries.unwrap_or_default()),
    ];
    Some(all.map(|(name, value)| (name, &*value.leak())).into())
}

#[test]
fn nodes_are_killed_and_wiped_and_nothing_is_lost() {
    let Some(settings) = settings() else { return };
    let mut cluster = Cluster::start("fdb-killed", 3, |command| _ = command.envs(settings));
    let load = Load::new(cluster.urls());
    for (node, harm) in
        [("n1", Cluster::kill as fn(&mut _, &_)), ("n2", Cluster::wipe), ("n3", Cluster::stop_one)]
    {
        load.goes_on(100);
        harm(&mut cluster, node);
        load.move_to(cluster.urls());
    }
    load.check();
}

#[test]
fn a_backup_leads_over_and_another_one_back() {
    let Some(settings) = settings() else { return };
    let (runtime, mut machines) = (Runtime::new().unwrap(), Machines::without_nodes("fdb-over"));
    machines.peers = "a";
    machines.start("a");
    machines.open_account();
    machines.put('a', 20_000);
    let anybody = client("ab");
    let first = runtime.block_on(Author::register(&client("a"), 0));
    runtime.block_on(first.publish(0));
    machines.json("backups create first");
    machines.stop('a');
    machines.settings.clone_from(&settings);
    assert_refused(&mut machines, "ledger_changed");
    machines.settings.clear();
    machines.start("a");

    lose(&mut machines, "a", "--restore first");
    machines.settings.extend(settings);
    machines.peers = "abc";
    machines.start("abc");
    runtime.block_on(first.check(1));
    let authors = runtime.block_on(join_all((1..4).map(|it| Author::register(&anybody, it))));
    let acknowledged = back_up_under_load(&mut machines, &runtime, &authors);
    assert!(machines.get("/metrics").contains("\nroost_ledger_up 1"));

    lose(&mut machines, "ab", "--restore target");
    (machines.peers, machines.settings) = ("a", vec![("ROOST_CLUSTER", "back")]);
    machines.start("a");
    machines.check(&[20_000]);
    runtime.block_on(first.check(1));
    let posts: usize = authors.iter().map(|it| runtime.block_on(it.posts()).len()).sum();
    assert!(posts >= acknowledged, "{posts} of {acknowledged}");
}

#[test]
fn a_recovery_reads_the_rows_from_the_database() {
    let Some(settings) = settings() else { return };
    let mut machines = Machines::without_nodes("fdb-recovered");
    (machines.peers, machines.settings) = ("a", settings.clone());
    machines.start("a");
    machines.open_account();
    machines.put('a', 20_000);
    machines.kill('a');
    let mut recover = recovery(&machines, "a --to target");
    assert!(String::from_utf8_lossy(&recover.output().unwrap().stderr).contains("ledger_changed"));
    assert!(recover.envs(settings).status().unwrap().success());

    machines.start("a");
    machines.settings.clear();
    lose(&mut machines, "a", "--restore target");
    machines.start("a");
    machines.check(&[20_000]);
}

#[test]
fn other_files_and_prefixes_are_refused() {
    let Some(settings) = settings() else { return };
    let mut machines = Machines::without_nodes("fdb-refused");
    machines.peers = "a";
    let with = |name, value| [&settings[..], &[(name, value)]].concat();
    machines.settings = with("ROOST_LEDGER", "foundationdb:fdb.cluster");
    assert_refused(&mut machines, "ledger_cluster_file");
    for (text, code) in
        [("nonsense", "ledger_cluster_file"), ("a:b@127.0.0.1:1", "ledger_unavailable")]
    {
        fs::write(machines.folder.join("fdb.cluster"), text).unwrap();
        assert_refused(&mut machines, code);
    }

    machines.settings.clone_from(&settings);
    machines.start("a");
    let stamp = machines.folder.join("a/stamp.json");
    wait_until("the start is recorded", || {
        !fs::read_to_string(&stamp).unwrap().contains("\"heard\": 0")
    });
    machines.stop('a');
    machines.settings = with("ROOST_LEDGER_PREFIX", "test-unused");
    assert_refused(&mut machines, "ledger_prefix_empty");
    machines.settings = settings;
    fs::remove_dir_all(machines.folder.join("a")).unwrap();
    assert_refused(&mut machines, "ledger_prefix_foreign");
}

#[test]
fn a_cold_store_fetches_the_rows_of_a_command_together() {
    let Some(settings) = settings() else { return };
    let (mut machines, address) =
        (Machines::without_nodes("fdb-cold"), format!("{}:16379", host('a')));
    let stores = format!("{{listen = \"{address}\", open_store = \"default\"}}");
    (machines.peers, machines.settings) =
        ("a", [settings, vec![("ROOST_STORES", &*stores.leak())]].concat());
    let connect =
        || redis::Client::open(format!("redis://{address}")).unwrap().get_connection().unwrap();
    let long: Vec<u8> = (0..500_000_u32).flat_map(u32::to_le_bytes).collect();
    let keys: Vec<_> = (0..2_000).map(|it| format!("{it:0300}")).collect();
    machines.start("a");
    let mut fill = redis::pipe();
    keys.iter()
        .fold(fill.set("long", &long), |fill, key| fill.set(key, 1))
        .exec(&mut connect())
        .unwrap();

    let cases = [
        ("GET", vec!["long"], 1),
        ("SCAN", vec!["0", "COUNT", "2000"], 2),
        ("MGET", keys.iter().step_by(40).map(|it| &it[..]).collect(), 50),
    ];
    for (command, words, count) in cases {
        machines.stop('a');
        machines.start("a");
        let reply: redis::Value = redis::cmd(command).arg(words).query(&mut connect()).unwrap();
        assert_eq!(reply.as_sequence().map_or(1, <[_]>::len), count, "{command}");
    }
}
