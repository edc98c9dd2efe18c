//! Large commands are atomic, and those above a limit get an error that names it.

use rig::stores::{Site, encode};
use serde_json::json;
use testkit::by_day_or_night;

#[tokio::test(flavor = "multi_thread")]
async fn a_value_of_many_megabytes_comes_back_and_can_be_rewritten() {
    let numbers = 0..by_day_or_night(9, 64) << 10;
    let value = numbers.map(|it| format!("{it:01024}")).collect::<Vec<_>>().concat();
    for durability in ["durable", "volatile"] {
        let (_site, mut client) = Site::with(json!({ "durability": durability })).await;
        assert_eq!(client.call(&["SET", "k", &value]).await, "OK");
        let shift = "return redis.call('set', 'l', redis.call('getrange', 'k', 1, -1))";
        assert_eq!(client.call(&["EVAL", shift, "0"]).await, "OK");
        assert_eq!(client.line("GET k").await, value);
        assert_eq!(client.line("GETDEL l").await, value[1..]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_transaction_has_one_reply() {
    let (_site, mut client) = Site::with(json!({})).await;
    let jobs: Vec<_> = (0..1_200).map(|it| format!("{it:04000}")).collect();
    let pushes = jobs.iter().map(|it| format!("RPUSH l {it}"));
    client.pipeline(["MULTI".to_owned()].into_iter().chain(pushes)).await;
    let replies = client.pipeline(["LPOP l 1199", "EXEC", "LLEN l"].map(String::from)).await;
    assert!(replies[1].ends_with(&format!("1200, [{}]]", jobs[..1_199].join(", "))));
    assert_eq!(replies[2], "1");
}

#[tokio::test(flavor = "multi_thread")]
async fn many_keys_are_deleted_at_once() {
    let (_site, mut client) = Site::with(json!({})).await;
    let keys = || (0..15_000).map(|it| format!("{it:0100}"));
    let pairs = keys().flat_map(|it| [it, "v".to_owned()]);
    let set: Vec<_> = ["MSET".to_owned()].into_iter().chain(pairs).collect();
    let delete: Vec<_> = ["DEL".to_owned()].into_iter().chain(keys()).collect();
    assert_eq!([client.call(&set).await, client.call(&delete).await], ["OK", "15000"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_limit_is_named_with_its_size_and_undoes_the_transaction() {
    let (_site, mut client) = Site::with(json!({})).await;
    let long = "v".repeat(1 << 20);
    assert_eq!(client.call(&["SET", "k", &long]).await, "OK");
    let cases = [
        (encode(&["SET", &long[..24_001], "v"]), 1, "24000 bytes in a key"),
        (encode(&["GET", "k"]), 131, "136314880 bytes in a reply"),
    ];
    for (call, count, limit) in cases {
        client.check(&[("MULTI", "OK"), ("INCR half", "QUEUED")]).await;
        for _ in 0..count {
            client.send(&call).await;
            assert_eq!(client.read().await, "QUEUED");
        }
        let error = format!("-ERR command too large: more than {limit};");
        client.check(&[("EXEC", &error), ("GET half", "nil")]).await;
    }
}
