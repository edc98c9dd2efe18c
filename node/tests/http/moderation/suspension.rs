//! The suspension of a large account reaches readers within two seconds.

use std::time::Duration;

use actors::posts::api::{AuthorId, Publish};
use cluster::request::ShardFailure;
use futures::future::join_all;
use rig::{ask, rig};
use serde_json::{Value, json};
use testkit::{after_at_most, by_day_or_night, matching, until, until_within};

/// Posts that are published at once.
const BATCH_POSTS: usize = 100;

#[tokio::test]
async fn a_large_account_is_hidden_within_two_seconds() {
    let rig = rig().await;
    let (ann, ben) = (rig.register("ann").await, rig.register("ben").await);
    let send = async |token: &str, line: &str, body: Value| {
        let answer = rig.send(ask(line).token(token).json(body.to_string())).await;
        assert!(answer.status < 300, "{line}: {answer:?}");
    };
    send(&ann.token, "POST /v2/posts", json!({ "body": "#watches" })).await;
    let author = AuthorId(ben.id.parse().unwrap());
    let spam = Publish { body: "cheap #watches".to_owned() };
    // The shard refuses posts while the messages of earlier ones fill its queues.
    let publish = async || {
        let answer = rig.client.context().call(&author, &spam).await;
        matching(answer, |it| {
            !it.as_ref().is_err_and(|it| it.class == ShardFailure::Overloaded.class())
        })
    };
    for _ in 0..by_day_or_night(200, 100_000) / BATCH_POSTS {
        let batch = join_all((0..BATCH_POSTS).map(|_| until("a post is taken", &publish))).await;
        assert!(batch.into_iter().all(|it| it.is_ok()));
    }
    send(&ann.token, &format!("PUT /v2/me/following/{}", ben.id), json!({})).await;
    send(&ben.token, &format!("PUT /v2/me/following/{}", ann.id), json!({})).await;
    send(&ben.token, "POST /v2/posts", json!({ "body": "cheap #watches, @ann" })).await;

    // Each path with what it shows of the account.
    let views = [
        ("/v2/me/feed".to_owned(), "cheap #"),
        ("/v2/me/notifications".to_owned(), r#""mention""#),
        ("/v2/search?q=watches&sort=newest".to_owned(), "cheap #"),
        ("/v2/tags/watches/posts".to_owned(), "cheap #"),
        ("/v2/trends/tags".to_owned(), "watches"),
        (format!("/v2/posts?author={}", ben.id), "cheap #"),
        (format!("/v2/users/{}/counts", ann.id), r#""followers":1"#),
    ];
    let all_show = async |expected: bool| {
        let reads =
            views.iter().map(|it| rig.send(ask(&format!("GET {}", it.0)).token(&ann.token)));
        let answers = join_all(reads).await;
        let wrong = views.iter().zip(answers).filter(|((_, trace), answer)| {
            !matches!(answer.status, 200 | 404)
                || answer.json().to_string().contains(trace) != expected
        });
        matching(wrong.map(|((path, _), _)| path.clone()).collect::<Vec<_>>(), Vec::is_empty)
    };
    let act = async |action: &str| {
        let body = json!({ "action": action, "subject": { "account": ben.id } });
        send(&rig.operator, "POST /v2/moderation/actions", body).await;
    };
    // An unoptimised build takes minutes to index all posts.
    let timeout = Duration::from_mins(by_day_or_night(1, 10));
    until_within(timeout, "it is shown", async || all_show(true).await).await;
    act("suspend").await;
    after_at_most(Duration::from_secs(2), "it is hidden", async || all_show(false).await).await;
    act("unsuspend").await;
    until_within(timeout, "it is back", async || all_show(true).await).await;
    rig.stop().await;
}
