//! Values, calls and replies that are longer than a command or a row.

use config::Config;
use futures::future::join_all;
use rig::quick;
use rig::stores::Site;
use serde_json::json;

/// A text in which no two chunks are alike.
fn text(bytes: usize) -> String {
    let mut text = (0..=bytes / 8).map(|it| format!("{it:08}")).collect::<Vec<_>>().concat();
    text.truncate(bytes);
    text
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_value_passes_through_every_type_and_is_freed() {
    let (site, mut client) = Site::with(json!({})).await;
    let (mut subscriber, long) = (site.other().await, text(130_000));
    subscriber.check(&[("SUBSCRIBE c", "[subscribe, c, 1]")]).await;
    let cases: [(&[&str], String); 14] = [
        (&["SET", "s", &long], "OK".into()),
        (&["APPEND", "s", "!"], "130001".into()),
        (&["COPY", "s", "t"], "1".into()),
        (&["GETDEL", "s"], format!("{long}!")),
        (&["EVAL", "return redis.call('rpush', 'l', redis.call('get', 't'))", "0"], "1".into()),
        (&["LMOVE", "l", "m", "LEFT", "LEFT"], format!("{long}!")),
        (&["HSET", "h", &long, &long], "1".into()),
        (&["HGETALL", "h"], format!("[{long}, {long}]")),
        (&["ZADD", "z", "1", &long], "1".into()),
        (&["ZPOPMIN", "z"], format!("[{long}, 1]")),
        (&["XADD", "x", "1", "f", &long], "1-0".into()),
        (&["XRANGE", "x", "-", "+"], format!("[[1-0, [f, {long}]]]")),
        (&["PUBLISH", "c", &long], "1".into()),
        (&["UNLINK", "t", "m", "h", "x"], "4".into()),
    ];
    for (words, expected) in cases {
        let reply = client.call(words).await;
        assert!(reply == expected, "{}: {:.100}", words[0], reply);
    }
    assert_eq!(subscriber.read().await, format!("[message, c, {long}]"));
    site.await_usage("memory_bytes", |it| it < 1_000).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_calls_and_replies_of_short_items_are_whole() {
    let (_site, mut client) = Site::with(json!({})).await;
    let items: Vec<_> = (0..1_500).map(|it| format!("{it:01000}")).collect();
    let push: Vec<_> = ["RPUSH", "l"].into_iter().chain(items.iter().map(String::as_str)).collect();
    assert_eq!(client.call(&push).await, "1500");
    let all = format!("[{}]", items.join(", "));
    assert!(client.line("LRANGE l 0 -1").await == all, "as a long answer");
    let replies =
        client.pipeline(["MULTI", "LRANGE l 0 -1", "DEL l", "EXEC"].map(String::from)).await;
    assert!(replies[3] == format!("[{all}, 1]"), "in chunks");
}

#[tokio::test(flavor = "multi_thread")]
async fn long_transactions_above_the_memory_share_are_all_served() {
    let site = Site::configured(Config { memory_mib: Some(512), ..quick() }).await;
    let (secret, long) = (site.create("a", json!({})).await, text(4 << 20));
    // Its replies need room too. A debug build would not read 24 of the long text within their deadline.
    let stored = text(70_000);
    assert_eq!(site.client(&secret).await.call(&["SET", "k", &stored]).await, "OK");
    let clients = (0..24).map(|_| async {
        let mut client = site.client(&secret).await;
        assert_eq!(client.line("MULTI").await, "OK");
        assert_eq!(client.call(&["SET", "k", &long]).await, "QUEUED");
        assert_eq!(client.line("DISCARD").await, "OK");
        let reply = client.line("GET k").await;
        assert!(reply == stored, "{reply:.100}");
    });
    join_all(clients).await;
}

#[tokio::test]
async fn insertions_at_one_place_of_a_list_keep_its_order() {
    let (_site, mut client) = Site::with(json!({})).await;
    client.line("RPUSH l first last").await;
    client.pipeline((0..200).map(|it| format!("LINSERT l AFTER first {it}"))).await;
    let middle: Vec<_> = (0..200).rev().map(|it| it.to_string()).collect();
    assert_eq!(client.line("LRANGE l 0 -1").await, format!("[first, {}, last]", middle.join(", ")));
}

#[tokio::test(flavor = "multi_thread")]
async fn many_entries_of_a_stream_are_trimmed_at_once_and_freed() {
    let (site, mut client) = Site::with(json!({})).await;
    let fill = "for id = 1, 1000 do redis.call('xadd', 's', id, 'f', 'v') end";
    client.call(&["EVAL", fill, "0"]).await;
    let cases = [
        ("XGROUP CREATE s g 0", "OK"),
        ("XREADGROUP GROUP g c COUNT 1 STREAMS s >", "[[s, [[1-0, [f, v]]]]]"),
        ("XTRIM s MINID 201", "200"),
        ("XREADGROUP GROUP g c STREAMS s 0", "[[s, [[1-0, nil]]]]"),
        ("XDEL s 2", "0"),
        ("XTRIM s MAXLEN 2", "798"),
        ("COPY s t", "1"),
        ("XRANGE t - +", "[[999-0, [f, v]], [1000-0, [f, v]]]"),
    ];
    client.check(&cases).await;
    site.await_usage("memory_bytes", |it| it < 5_000).await;
}
