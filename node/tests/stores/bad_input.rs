//! Bad input on the Redis port gets an error, changes nothing, and does not affect other clients.

use rig::stores::{CLOSED, Site, encode};
use serde_json::json;

#[tokio::test]
async fn broken_and_oversized_requests_are_refused() {
    let (site, mut client) = Site::with(json!({})).await;
    let cases = [
        ("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$500000000\r\n", "-ERR request too large"),
        ("*10000000\r\n$3\r\nDEL\r\n", "-ERR request too large"),
        ("*1\r\n$3\r\nSETX\r\n", "-ERR Protocol error"),
        ("POST / HTTP/1.1\r\nHost: a\r\n\r\nSET k 1\r\n", CLOSED),
        ("NOSUCH k\r\n", "-ERR unknown command 'NOSUCH'"),
        ("SET k 1 SOON\r\n", "-ERR syntax error"),
        ("CONFIG SET no-such-option 1\r\n", "-ERR Unknown option"),
    ];
    for (bytes, expected) in cases {
        let mut other = site.other().await;
        other.send(bytes).await;
        let reply = other.read().await;
        assert!(reply.starts_with(expected), "{bytes:?}: {reply}");
    }
    site.other().await.send("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2\r\n1").await;

    let key: Vec<u8> = (0..=255).cycle().take(2_000).collect();
    let call = encode(&[b"INCR", &key[..]]);
    // The reply shows that the node has read the first part by itself.
    client.send([b"DBSIZE\r\n", &call[..900]].concat()).await;
    assert_eq!(client.read().await, "0");
    client.send(&call[900..]).await;
    assert_eq!([client.read().await, client.call(&[b"INCR", &key[..1_999]]).await], ["1", "1"]);
    assert!(
        client.call(&["SET", &"k".repeat(24_001), "1"]).await.starts_with("-ERR command too large")
    );
    client.check(&[("DBSIZE", "2")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_above_a_budget_has_no_effect() {
    let (_site, mut client) = Site::with(json!({})).await;
    let cases = [
        (
            "local s = (' '):rep(1e5) while true do pcall(loadstring, s) end",
            "-ERR command too slow: more than 500000000 steps",
        ),
        ("return ('a'):rep(1e9)", "-ERR"),
    ];
    for (script, expected) in cases {
        let script = format!("EVAL \"redis.call('incr', 'half') {script}\" 0");
        let replies = client
            .pipeline(["INCR before".to_owned(), script.clone(), "INCR after".to_owned()])
            .await;
        assert!(
            replies[1].starts_with(expected) && replies[0] == replies[2],
            "{script}: {replies:?}"
        );
    }
    // An error of the script itself keeps what it has written, as in Redis.
    client
        .check(&[
            ("GET half", "nil"),
            ("EVAL \"redis.call('incr', 'half') error('no')\" 0", "-ERR"),
            ("GET half", "1"),
        ])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_that_expire_at_once_are_swept_while_others_are_served() {
    let (site, mut client) = Site::with(json!({})).await;
    let count = testkit::by_day_or_night(3_000, 100_000);
    client.pipeline((0..count).map(|it| format!("SET {it} v EX 100000"))).await;
    for from in (0..count).step_by(5_000) {
        let script = "for i = ARGV[1], ARGV[2] do redis.call('pexpire', i, 1) end";
        assert_eq!(
            client
                .line(&format!("EVAL \"{script}\" 0 {from} {}", count.min(from + 5_000) - 1))
                .await,
            "nil"
        );
    }
    client.check(&[("INCR other", "1"), ("DEL other", "1")]).await;
    site.await_usage("memory_bytes", |it| it < 1_000).await;
    client.check(&[("DBSIZE", "0")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscriber_that_never_reads_is_closed() {
    let (site, mut publisher) = Site::with(json!({})).await;
    let mut subscriber = site.other().await;
    // Each message reaches it once for each pattern.
    let patterns: Vec<_> = (1..=200).map(|it| "*".repeat(it)).collect();
    subscriber.line(&format!("PSUBSCRIBE {}", patterns.join(" "))).await;
    let (message, mut count) = ("m".repeat(20_000), 0);
    while publisher.call(&["PUBLISH", "c", &message]).await == "200" {
        count += 1;
        assert!(count < 1_000, "it is not closed");
    }
    assert!(count >= 8, "{count}");
}

#[tokio::test]
async fn nothing_is_popped_for_a_client_that_has_gone() {
    let (site, mut client) = Site::with(json!({})).await;
    let (mut gone, mut second, mut third) =
        (site.other().await, site.other().await, site.other().await);
    for (count, waiting) in (1..).zip([&mut gone, &mut second, &mut third]) {
        waiting.send("BLPOP q 0\r\n").await;
        client.await_blocked(count).await;
    }
    drop(gone);
    client.await_blocked(2).await;
    client.check(&[("RPUSH q a b c", "3"), ("LRANGE q 0 -1", "[c]")]).await;
    assert_eq!([second.read().await, third.read().await], ["[q, a]", "[q, b]"]);
}
