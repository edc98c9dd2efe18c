//! Order of subscriptions, shard channels, keyspace notifications and client-side caching.

use rig::stores::{Client, Site};
use serde_json::{Value, json};

/// Calls in order, each with the events that Redis 7.4 publishes for it, as `key:event`.
const EVENTS: &[(&str, &str)] = &[
    ("GET a", "a:keymiss"),
    ("SET a 1 EX 900", "a:new a:set a:expire"),
    ("SET a 2 KEEPTTL", "a:set"),
    ("SETNX a 3", ""),
    ("DECR a", "a:incrby"),
    ("GETEX a PERSIST", "a:persist"),
    ("COPY a b", "b:new b:copy_to"),
    ("RENAME a b", "b:new a:rename_from b:rename_to"),
    ("EXPIRE b -1", "b:del"),
    ("RPUSH l 1 2", "l:new l:rpush"),
    ("LMPOP 1 l RIGHT COUNT 1", "l:rpop"),
    ("LMOVE l m LEFT RIGHT", "m:new m:rpush l:lpop l:del"),
    ("SORT m STORE m", "m:sortstore"),
    ("SADD s 1", "s:new s:sadd"),
    ("SMOVE s t 1", "s:srem s:del t:new t:sadd"),
    ("SDIFFSTORE m t t", "m:del"),
    ("ZADD z INCR 1 a", "z:new z:zincr"),
    ("BZPOPMAX z 0", "z:zpopmax z:del"),
    ("HSET h f 1", "h:new h:hset"),
    ("HPEXPIRE h 50 FIELDS 1 f", "h:hexpire h:hexpired h:del"),
    ("XGROUP CREATE x g $ MKSTREAM", "x:new x:xgroup-create"),
    ("XADD x MAXLEN 0 * f 1", "x:xadd x:xtrim"),
    ("EVAL \"redis.call('incr', 'n') redis.call('del', 'n')\" 0", "n:new n:incrby n:del"),
    ("FLUSHALL", ""),
    ("PSETEX e 50 1", "e:new e:set e:expire e:expired"),
];

fn kinds() -> [Value; 3] {
    [json!({}), json!({ "durability": "volatile" }), json!({ "layout": "sharded" })]
}

async fn expect(client: &mut Client, replies: &[&str]) {
    for reply in replies {
        assert_eq!(client.read().await, *reply);
    }
}

async fn tracking(site: &Site, options: &str) -> Client {
    let mut client = site.other().await;
    client.line("HELLO 3").await;
    client.check(&[(&format!("CLIENT TRACKING ON {options}"), "OK")]).await;
    client
}

#[tokio::test]
async fn subscriptions_that_wait_behind_others_count() {
    let (site, mut publisher) = Site::with(json!({})).await;
    let mut subscriber = site.other().await;
    let calls: Vec<_> = (0..200).map(|it| format!("SUBSCRIBE c{it}\r\nPING\r\n")).collect();
    subscriber.send(calls.concat()).await;
    for number in 0..200 {
        let confirmation = format!("[subscribe, c{number}, {}]", number + 1);
        expect(&mut subscriber, &[&confirmation, "[pong, ]"]).await;
        if number == 0 {
            publisher.check(&[("PUBLISH c199 m", "1")]).await;
        }
    }
    expect(&mut subscriber, &["[message, c199, m]"]).await;

    let calls = ["SUBSCRIBE d", "UNSUBSCRIBE", "PING", "PUBLISH d m"].map(String::from);
    assert_eq!(
        publisher.pipeline(calls).await,
        ["[subscribe, d, 1]", "[unsubscribe, d, 0]", "PONG", "0"]
    );
}

#[tokio::test]
async fn shard_channels_are_apart_from_channels() {
    let (site, mut client) = Site::with(json!({ "layout": "sharded" })).await;
    let mut subscriber = site.other().await;
    let cases = [
        ("PSUBSCRIBE *", "[psubscribe, *, 1]"),
        ("SSUBSCRIBE a b", "-CROSSSLOT"),
        ("SSUBSCRIBE a", "[ssubscribe, a, 1]"),
    ];
    subscriber.check(&cases).await;
    let cases = [
        ("SPUBLISH a 1", "1"),
        ("PUBLISH a 2", "1"),
        ("PUBSUB SHARDNUMSUB a b", "[a, 1, b, 0]"),
        ("PUBSUB SHARDCHANNELS", "[a]"),
        ("PUBSUB CHANNELS", "[]"),
    ];
    client.check(&cases).await;
    expect(&mut subscriber, &["[smessage, a, 1]", "[pmessage, *, a, 2]"]).await;
    subscriber.check(&[("SUNSUBSCRIBE", "[sunsubscribe, a, 0]")]).await;
    client.check(&[("SPUBLISH a 3", "0")]).await;
}

#[tokio::test]
async fn notifications_have_the_names_and_order_of_redis() {
    let (site, mut client) = Site::with(json!({})).await;
    let mut subscriber = site.other().await;
    subscriber.line("PSUBSCRIBE *").await;
    client.check(&[("CONFIG SET notify-keyspace-events AKmn", "OK")]).await;
    for (call, events) in EVENTS {
        client.line(call).await;
        for event in events.split_whitespace() {
            let expected = format!("[pmessage, *, __keyspace@0__:{}]", event.replace(':', ", "));
            assert_eq!(subscriber.read().await, expected, "{call}");
        }
    }
}

#[tokio::test]
async fn expiry_is_published_without_further_commands() {
    for kind in kinds() {
        let (site, mut client) = Site::with(kind).await;
        let mut subscriber = site.other().await;
        subscriber.line("PSUBSCRIBE *").await;
        let cases = [
            ("CONFIG SET notify-keyspace-events Ex", "OK"),
            ("CONFIG SET notify-keyspace-events Q", "-ERR CONFIG SET failed"),
            ("CONFIG GET notify-keyspace-events", "[notify-keyspace-events, xE]"),
            ("SET k 1 PX 50", "OK"),
        ];
        client.check(&cases).await;
        expect(&mut subscriber, &["[pmessage, *, __keyevent@0__:expired, k]"]).await;
    }
}

#[tokio::test]
async fn eviction_is_published() {
    let fields =
        json!({ "durability": "volatile", "memory_bytes_max": 1 << 20, "eviction": "expiry" });
    let (site, mut client) = Site::with(fields).await;
    let mut subscriber = site.other().await;
    subscriber.line("SUBSCRIBE __keyevent@0__:evicted").await;
    client.check(&[("CONFIG SET notify-keyspace-events Ee", "OK"), ("SETEX k 900 1", "OK")]).await;
    client.pipeline((0..60).map(|it| format!("SET {it} {}", "v".repeat(20_000)))).await;
    expect(&mut subscriber, &["[message, __keyevent@0__:evicted, k]"]).await;
}

#[tokio::test]
async fn every_change_of_a_read_key_invalidates_it_once() {
    for kind in kinds() {
        let (site, mut writer) = Site::with(kind).await;
        let mut reader = tracking(&site, "").await;
        reader.check(&[("GET k", "nil")]).await;
        writer.check(&[("SET other 1", "OK"), ("SET k 1", "OK"), ("SET k 2", "OK")]).await;
        reader.send("GET k\r\n").await;
        expect(&mut reader, &["[invalidate, [k]]", "2"]).await;

        site.operate("PUT /v2/stores/a/keys/k", &json!({ "value": "3" })).await;
        expect(&mut reader, &["[invalidate, [k]]"]).await;
        let mut broadcast = tracking(&site, "BCAST PREFIX e NOLOOP").await;
        broadcast.check(&[("SET e1 1", "OK"), ("SET e2 1 PX 50", "OK")]).await;
        expect(&mut broadcast, &["[invalidate, [e2]]"]).await;
        writer.check(&[("FLUSHALL", "OK")]).await;
        expect(&mut reader, &["[invalidate, nil]"]).await;
    }
}

#[tokio::test]
async fn chosen_reads_are_invalidated_on_another_connection() {
    let (site, mut target) = Site::with(json!({})).await;
    let id = target.line("CLIENT ID").await;
    target.line("SUBSCRIBE __redis__:invalidate").await;
    let mut reader = tracking(&site, &format!("OPTIN REDIRECT {id}")).await;
    let cases = [
        ("CLIENT TRACKING ON REDIRECT 77", "-ERR The client ID"),
        ("CLIENT TRACKING ON BCAST", "-ERR You can't switch BCAST"),
        ("CLIENT CACHING NO", "-ERR CLIENT CACHING NO"),
        ("CLIENT GETREDIR", &id),
        ("CLIENT TRACKINGINFO", &format!("[flags, [on, optin], redirect, {id}, prefixes, []]")),
        ("CLIENT CACHING YES", "OK"),
        ("MULTI", "OK"),
        ("PING", "QUEUED"),
        ("GET b", "QUEUED"),
        ("EXEC", "[PONG, nil]"),
        ("GET a", "nil"),
        ("MSET a 1 b 1", "OK"),
    ];
    reader.check(&cases).await;
    expect(&mut target, &["[message, __redis__:invalidate, [b]]"]).await;
}

#[tokio::test]
async fn calls_run_while_replies_are_off() {
    let (_site, mut client) = Site::with(json!({ "layout": "sharded" })).await;
    let calls = "INCR n; CLIENT REPLY SKIP; INCR n; INCR n; CLIENT REPLY OFF; INCR n; DBSIZE; NONE; CLIENT REPLY ON; GET n; ";
    client.send(calls.replace("; ", "\r\n")).await;
    expect(&mut client, &["1", "3", "OK", "4"]).await;
}
