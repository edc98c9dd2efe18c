//! A confirmed or blocked call counts before the later calls of other connections.

use rig::stores::Site;
use serde_json::json;

#[tokio::test]
async fn unsubscribing_without_names_ends_all_subscriptions() {
    let (site, mut client) = Site::with(json!({})).await;
    let mut subscriber = site.other().await;
    for (kind, publish) in [("", "PUBLISH"), ("p", "PUBLISH"), ("s", "SPUBLISH")] {
        subscriber.pipeline(["a", "b"].map(|it| format!("{kind}subscribe {it}"))).await;
        let first = subscriber.line(&format!("{kind}unsubscribe")).await;
        assert_eq!(first, format!("[{kind}unsubscribe, a, 1]"));
        assert_eq!(subscriber.read().await, format!("[{kind}unsubscribe, b, 0]"));
        let counts = client.pipeline(["a", "b"].map(|it| format!("{publish} {it} m"))).await;
        assert_eq!(counts, ["0", "0"]);
    }
}

#[tokio::test]
async fn a_blocked_move_that_fails_leaves_the_element_to_the_next() {
    let (site, mut client) = Site::with(json!({})).await;
    let (mut first, mut second) = (site.other().await, site.other().await);
    client.check(&[("SET text a", "OK")]).await;
    first.send("BRPOPLPUSH jobs text 0\r\n").await;
    client.await_blocked(1).await;
    second.send("BRPOPLPUSH jobs taken 0\r\n").await;
    client.await_blocked(2).await;
    client.check(&[("LPUSH jobs job", "1")]).await;
    assert!(first.read().await.starts_with("-WRONGTYPE"));
    assert_eq!(second.read().await, "job");
    client.check(&[("LRANGE taken 0 -1", "[job]")]).await;
}

#[tokio::test]
async fn a_blocked_move_changes_a_watched_destination_only_when_it_is_served() {
    let (site, mut client) = Site::with(json!({})).await;
    let (mut mover, mut watcher) = (site.other().await, site.other().await);
    mover.send("BRPOPLPUSH jobs taken 0\r\n").await;
    client.await_blocked(1).await;
    let begin = [("WATCH taken", "OK"), ("MULTI", "OK"), ("LLEN taken", "QUEUED")];
    watcher.check(&begin).await;
    watcher.check(&[("EXEC", "[0]")]).await;

    watcher.check(&begin).await;
    client.check(&[("LPUSH jobs job", "1")]).await;
    assert_eq!(mover.read().await, "job");
    watcher.check(&[("EXEC", "nil")]).await;
}

#[tokio::test]
async fn a_blocked_read_outlasts_a_deletion_and_a_value_of_another_type() {
    let (site, mut client) = Site::with(json!({})).await;
    let mut reader = site.other().await;
    client.check(&[("XADD s 1 a b", "1-0")]).await;
    reader.send("XREAD BLOCK 0 STREAMS s $\r\n").await;
    client.await_blocked(1).await;
    client.check(&[("DEL s", "1"), ("XADD s 2 c d", "2-0")]).await;
    assert_eq!(reader.read().await, "[[s, [[2-0, [c, d]]]]]");

    client.await_blocked(0).await;
    reader.send("XREAD BLOCK 0 STREAMS s $\r\n").await;
    client.await_blocked(1).await;
    client.check(&[("SET s text", "OK"), ("DEL s", "1"), ("XADD s 3 e f", "3-0")]).await;
    assert_eq!(reader.read().await, "[[s, [[3-0, [e, f]]]]]");
}
