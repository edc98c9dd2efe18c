//! `roost stores`: an operator creates a store, a Redis client uses it, and it is deleted.

use std::os::unix::fs::MetadataExt;
use std::process::Command;

use redis::{Client, Commands};
use serde_json::Value;
use testkit::{program, wait_until};

use crate::cluster::Cluster;

/// The words of the line that begins with this one.
fn line(text: &str, first: &str) -> Option<String> {
    let mut lines = text.lines().map(|it| it.split_whitespace().collect::<Vec<_>>());
    lines.find(|it| it.first() == Some(&first)).map(|it| it[1..].join(" "))
}

/// The row of a store, without its name and its id.
fn store_row(text: &str, name: &str) -> String {
    let row = line(text, name).expect("it is listed");
    let (rest, id) = row.rsplit_once(' ').expect("it has columns");
    assert_eq!(id.len(), 26, "{row}");
    rest.to_owned()
}

/// The URL of a store, with a new key.
fn store_url(cluster: &Cluster, store: &str) -> String {
    let key = cluster.operate(&["keys", "create", store, "--scope", &format!("stores:{store}")]);
    let ports = format!("{}/v2/operator/store-ports", cluster.url("n1"));
    let curl = ["-sf", "--noproxy", "*", "--oauth2-bearer", cluster.operator(), &ports];
    let ports = Command::new("curl").args(curl).output().expect("curl is installed").stdout;
    let ports: Value = serde_json::from_slice(&ports).expect("it is JSON");
    format!(
        "redis://{store}:{}@{}",
        key.trim(),
        ports["ports"][0]["address"].as_str().expect("it is on")
    )
}

#[test]
fn operators_manage_stores() {
    let cluster = Cluster::with("store-commands", 1, &[("STORES", r#"{listen = "127.0.0.1:0"}"#)]);
    let stores = |words: &str| cluster.operate(&words.split(' ').collect::<Vec<_>>());
    let created = stores("stores create jobs --layout sharded");
    assert_eq!(store_row(&created, "jobs"), "sharded durable 0 0 B - - - 0");
    stores("stores create cache --durability volatile --memory-mib 2 --eviction lfu");
    let changed = stores("stores set cache --memory-mib 3");
    assert_eq!(store_row(&changed, "cache"), "single volatile 0 0 B 3.0 MiB - lfu 0");

    let url = store_url(&cluster, "cache");
    let mut client = Client::open(url).and_then(|it| it.get_connection()).expect("it is a URL");
    let () = client.set("a", "1").expect("the key may write");
    let values = ["a", "b"].map(|it| client.get::<_, Option<u8>>(it).expect("it may read"));
    assert_eq!(values, [Some(1), None]);
    wait_until("the reads are counted", || {
        let row = store_row(&stores("stores list"), "cache");
        row.starts_with("single volatile 1 ") && row.ends_with(" 3.0 MiB 50.0 % lfu 0")
    });

    stores("stores delete cache");
    assert_eq!(line(&stores("stores list"), "cache"), None);

    let refusals = [
        ("create jobs", "store_exists: "),
        ("create Jobs", "1 to 63 characters of a-z"),
        ("create a/b", "use letters, digits"),
        ("create more --memory-mib 1", "store_memory: "),
        ("set jobs --eviction lru", "store_memory: "),
        ("set jobs", "required arguments"),
        ("set cache --memory-mib 2", "store_unknown: "),
    ];
    for (words, expected) in refusals {
        let mut command = Command::new(program("roost"));
        command.arg("stores").args(words.split(' '));
        command.args(["--to", &cluster.url("n1"), "--config", &cluster.config()]);
        let output = command.output().expect("it starts");
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains(expected), "{words}: {error}");
    }
}

#[test]
fn the_export_of_one_store_is_imported_into_another() {
    let cluster = Cluster::with("store-transfer", 1, &[("STORES", r#"{listen = "127.0.0.1:0"}"#)]);
    let [old, new] = ["old", "new"].map(|name| {
        cluster.operate(&["stores", "create", name]);
        store_url(&cluster, name)
    });
    let folder = testkit::folder("store-transfer-file");
    let run = |verb: &str, url: &str| {
        let mut command = Command::new(program("roost"));
        command
            .args(["stores", verb, "dump.rdb", "--json"])
            .env("STORE_URL", url)
            .current_dir(&folder);
        command.output().unwrap()
    };
    let () = Client::open(&*old).unwrap().set("a", 1).unwrap();
    for (verb, url, succeeds, (field, expected)) in [
        ("export", &old, true, ("keys", Value::from(1))),
        ("compare", &new, false, ("key", Value::from("a"))),
        ("import", &new, true, ("equal_keys", Value::from(1))),
    ] {
        let output = run(verb, url);
        assert_eq!(output.status.success(), succeeds, "{verb}: {output:?}");
        let text = String::from_utf8(output.stdout).unwrap();
        let lines: Vec<Value> = text.lines().map(|it| serde_json::from_str(it).unwrap()).collect();
        assert_eq!(lines[0][field], expected, "{text}");
        assert_eq!(lines.last().unwrap()["type"], "summary", "{text}");
    }
    assert_eq!(Client::open(new).unwrap().get::<_, u8>("a").unwrap(), 1);
    assert_eq!(folder.join("dump.rdb").metadata().unwrap().mode() & 0o777, 0o600);
}
