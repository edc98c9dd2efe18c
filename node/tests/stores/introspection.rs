//! Introspection of a store: `INFO`, `SLOWLOG` and `MONITOR`.

use rig::stores::Site;
use serde_json::json;

#[tokio::test]
async fn server_commands_run_in_transactions_and_scripts() {
    let (_site, mut client) = Site::with(json!({})).await;
    let keyspace = "# Keyspace\r\ndb0:keys=1,expires=0\r\n";
    let calls = [
        "MULTI",
        "CLIENT SETNAME ann",
        "INCR a",
        "INFO keyspace",
        "ROLE",
        "CONFIG GET timeout",
        "EXEC",
    ];
    let replies = client.pipeline(calls.map(String::from)).await;
    assert_eq!(replies[6], format!("[OK, 1, {keyspace}, [master, 0, []], [timeout, 0]]"));
    let cases = [
        ("EVAL \"return redis.call('info', 'keyspace')\" 0", keyspace),
        ("EVAL \"return redis.call('blpop', 'none', 0)\" 0", "nil"),
        ("WATCH a", "OK"),
        ("INCR a", "2"),
        ("MULTI", "OK"),
        ("CLIENT SETNAME bob", "QUEUED"),
        ("EXEC", "nil"),
        ("CLIENT GETNAME", "ann"),
        ("MULTI", "OK"),
        ("MONITOR", "-ERR Command not allowed"),
        ("EXEC", "-EXECABORT"),
    ];
    client.check(&cases).await;
}

#[tokio::test]
async fn statistics_outlive_connections_and_stay_in_their_store() {
    let (site, mut client) = Site::with(json!({})).await;
    client
        .pipeline(["SET a x", "INCR a", "INCR b", "INCR", "LLEN a", "QUIT"].map(String::from))
        .await;
    let mut client = site.other().await;
    let info = client.line("INFO all").await;
    let incr = info.lines().find(|it| it.starts_with("cmdstat_incr:calls=2,")).expect(&info);
    assert!(
        incr.ends_with("rejected_calls=1,failed_calls=1") && !incr.contains("usec=0"),
        "{incr}"
    );
    for line in [
        "total_commands_processed:6",
        "total_connections_received:2",
        "errorstat_ERR:count=2",
        "errorstat_WRONGTYPE:count=1",
    ] {
        assert!(info.lines().any(|it| it == line), "{line}: {info}");
    }

    let mut neighbour = site.client(&site.create("b", json!({})).await).await;
    assert!(!neighbour.line("INFO all").await.contains("incr"));
    let mut reader = site.client(&site.key("a", true).await.1).await;
    let refused = [
        "CONFIG RESETSTAT",
        "MONITOR",
        "SLOWLOG GET",
        "SLOWLOG RESET",
        "CONFIG SET slowlog-max-len 0",
    ];
    reader.check(&refused.map(|it| (it, "-NOPERM"))).await;
    client.check(&[("CONFIG RESETSTAT", "OK"), ("INFO errorstats", "# Errorstats\r\n")]).await;
}

#[tokio::test]
async fn the_slow_call_of_a_pipeline_gets_its_time() {
    let (_site, mut client) = Site::with(json!({})).await;
    let cases = [
        ("CLIENT SETNAME ann", "OK"),
        ("CONFIG SET slowlog-max-len 10001", "-ERR CONFIG SET failed"),
        ("CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2", "OK"),
    ];
    client.check(&cases).await;
    client
        .pipeline([format!("GET {}", "k".repeat(130)), "EVAL \"for i=1,1e6 do end\" 0".to_owned()])
        .await;
    let log = client.line("SLOWLOG GET").await;
    let entries: Vec<_> = log.split(", ann], [").collect();
    assert!(
        entries.len() == 2
            && entries[0].contains("[EVAL, for")
            && entries[1].contains("k... (2 more bytes)]"),
        "{log}"
    );
    let micros = |entry: &str| entry.split(", ").nth(2).unwrap().parse::<u64>().unwrap();
    assert!(micros(entries[0]) > 100 * micros(entries[1]), "{log}");
}

#[tokio::test]
async fn neither_secrets_nor_other_stores_are_shown() {
    let (site, mut client) = Site::with(json!({})).await;
    let (own, foreign) = (site.key("a", false).await.1, site.create("b", json!({})).await);
    let mut monitor = site.other().await;
    monitor.check(&[("CONFIG SET slowlog-log-slower-than 0", "OK"), ("MONITOR", "OK")]).await;
    client
        .pipeline([
            format!("HELLO 2 AUTH a {own}"),
            format!("AUTH {foreign}"),
            "GET private".to_owned(),
        ])
        .await;
    let mut other = site.other().await;
    other.call(&["SET", "a", "'\"\r\n\0"]).await;
    let hello = format!("\"HELLO\"{}", " \"(redacted)\"".repeat(4));
    for expected in [&hello[..], r#""AUTH" "(redacted)""#, r#""SET" "a" "'\"\r\n\x00""#] {
        assert_eq!(monitor.read().await.split_once("] ").unwrap().1, expected);
    }

    monitor.check(&[(&format!("AUTH {foreign}"), "OK")]).await;
    let log = other.line("SLOWLOG GET -1").await;
    assert!(log.contains("[AUTH, (redacted)]"), "{log}");
    assert!(!log.contains(&own) && !log.contains(&foreign) && !log.contains("private"), "{log}");
    monitor.check(&[("PING", "PONG"), ("PING", "PONG")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_are_listed_with_their_state() {
    let (site, mut client) = Site::with(json!({})).await;
    let (mut subscriber, mut writer) = (site.other().await, site.other().await);
    subscriber.pipeline(["SUBSCRIBE a", "PSUBSCRIBE b*", "PING"].map(String::from)).await;
    subscriber.line("PING").await;
    let id = writer.line("CLIENT ID").await;
    writer.check(&[("MULTI", "OK"), ("SET a 1", "QUEUED")]).await;
    client.check(&[("SELECT 5", "OK"), ("CLIENT LIST TYPE x", "-ERR Unknown client type")]).await;
    for (line, expected) in [
        ("CLIENT INFO", " db=5 sub=0 psub=0 ssub=0 multi=-1 "),
        ("CLIENT LIST TYPE pubsub", " db=0 sub=1 psub=1 "),
        (&format!("CLIENT LIST ID {id}"), " multi=1 "),
    ] {
        let reply = client.line(line).await;
        assert!(reply.contains(expected) && reply.matches("laddr").count() == 1, "{reply}");
    }
}

#[tokio::test]
async fn commands_are_filtered_and_errors_of_subcommands_name_their_cause() {
    let (_site, mut client) = Site::with(json!({})).await;
    let not_busy = "-NOTBUSY No scripts in execution right now. Scripts cannot be killed";
    let cases = [
        ("COMMAND LIST FILTERBY PATTERN PF[AC]*", "[pfadd, pfcount]"),
        ("COMMAND LIST FILTERBY MODULE json", "[]"),
        ("COMMAND LIST FILTERBY ACLCAT read", "-ERR a store has no ACL categories"),
        ("COMMAND LIST FILTERBY PATTERN", "-ERR syntax error"),
        ("MEMORY STATS", "-ERR unknown subcommand 'STATS'. MEMORY has USAGE."),
        ("MEMORY USAGE", "-ERR wrong number of arguments for 'memory|usage' command"),
        ("config rewrite", "-ERR unknown subcommand 'rewrite'. CONFIG has GET, RESETSTAT, SET."),
        ("CLIENT SETINFO colour red", "-ERR Unrecognized option 'colour'"),
        ("SCRIPT KILL", not_busy),
        ("FUNCTION KILL", not_busy),
    ];
    client.check(&cases).await;
}
