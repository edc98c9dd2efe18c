//! Consecutive calls of one command share a unit, and still behave as separate calls.

use rig::stores::{Client, Site};
use serde_json::json;

async fn on_both_stores(test: impl AsyncFn(Client)) {
    let site = Site::start().await;
    for durability in ["durable", "volatile"] {
        let secret = site.create(durability, json!({ "durability": durability })).await;
        test(site.client(&secret).await).await;
    }
}

#[tokio::test]
async fn errors_and_long_replies_keep_their_places() {
    on_both_stores(async |mut client| {
        let (inline, chunked) = ("i".repeat(2_000), "c".repeat(70_000));
        client.call(&["MSET", "a", "1", "b", "2", "i", &inline, "c", &chunked]).await;
        client.check(&[("RPUSH l x", "1")]).await;
        let error = client.line("GET l").await;
        let replies = client.pipeline("ablaibcan".chars().map(|it| format!("GET {it}"))).await;
        assert_eq!(replies, ["1", "2", &error, "1", &inline, "2", &chunked, "1", "nil"]);
    })
    .await;
}

#[tokio::test]
async fn a_unit_continues_where_its_turn_has_ended() {
    on_both_stores(async |mut client| {
        // Their replies exceed the limit of one turn, also for a query.
        let items: Vec<_> = (0..90).map(|it| format!("{it:0900}")).collect();
        client.pipeline(items.iter().map(|it| format!("RPUSH l {it}"))).await;
        let ranges = client.pipeline((0..80).map(|it| format!("LRANGE l {it} {}", it + 10))).await;
        assert!(items.windows(11).map(|it| format!("[{}]", it.join(", "))).eq(ranges));
        assert_eq!(client.pipeline(vec!["LPOP l".to_owned(); 89]).await, items[..89]);
        client.check(&[("LLEN l", "1")]).await;
    })
    .await;
}

#[tokio::test]
async fn the_neighbours_of_a_refused_call_run_once() {
    on_both_stores(async |mut client| {
        client.check(&[("RPUSH l 1 2 3", "3")]).await;
        // A short call that reaches a limit: its reply has one long item 132 times.
        client.call(&["RPUSH", "long", &"v".repeat(1 << 20)]).await;
        let large = format!("SORT long ALPHA{}", " GET #".repeat(132));
        let double = "SORT l GET # GET # STORE l";
        let replies = client.pipeline([double, &large, double].map(String::from)).await;
        assert!(replies[1].starts_with("-ERR command too large"));
        assert!(replies[1].ends_with("nothing has happened"), "{}", replies[1]);
        assert_eq!([&replies[0], &replies[2]], ["6", "12"]);
        client.check(&[("LLEN l", "12")]).await;
    })
    .await;
}

#[tokio::test]
async fn a_select_without_a_reply_separates_calls() {
    on_both_stores(async |mut client| {
        let calls = "CLIENT REPLY OFF\r\nINCR n\r\nINCR n\r\nSELECT 1\r\nINCR n\r\nCLIENT REPLY ON";
        client.check(&[(calls, "OK"), ("GET n", "1"), ("SELECT 0", "OK"), ("GET n", "2")]).await;
    })
    .await;
}

#[tokio::test]
async fn each_call_is_counted_and_logged() {
    on_both_stores(async |mut client| {
        client.check(&[("SET c x", "OK"), ("CONFIG SET slowlog-log-slower-than 0", "OK")]).await;
        client.pipeline("abcde".chars().map(|it| format!("INCR {it}"))).await;
        let info = client.line("INFO commandstats").await;
        let incr = info.lines().find(|it| it.starts_with("cmdstat_incr:calls=5,")).expect(&info);
        assert!(incr.ends_with("rejected_calls=0,failed_calls=1"), "{incr}");
        let log = client.line("SLOWLOG GET -1").await;
        let keys: String = log.split("[INCR, ").skip(1).map(|it| &it[..1]).collect();
        assert_eq!(keys, "edcba", "{log}");
    })
    .await;
}
