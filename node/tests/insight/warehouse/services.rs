//! Events and snapshots of the real services, and their removal when an account is deleted or they expire.

use rig::{User, ask};
use serde_json::{Value, json};
use testkit::{curl_signed, until};

use super::lake::{Lake, event};

async fn send(lake: &Lake, user: &User, line: &str, body: Value) -> Value {
    // Visits of a link without an agent count as those of bots.
    let request = ask(line).token(&user.token).header("User-Agent: Mozilla/5.0 (X11; Linux)");
    let answer =
        lake.rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await;
    assert!(answer.status < 400, "{line}: {answer:?}");
    if answer.text().starts_with('{') { answer.json() } else { Value::Null }
}

/// Searches until the indexes are current: a partial answer does not count as a miss.
async fn search(lake: &Lake, user: &User, query: &str) {
    let line = format!("GET /v2/search?{query}");
    let is_whole = async || send(lake, user, &line, Value::Null).await["is_partial"] == false;
    until(&format!("{query} is answered in full"), is_whole).await;
}

/// The sum of a column of a report, over all days and rows.
async fn total(lake: &Lake, report: &str, column: usize) -> u64 {
    lake.report(report)
        .await
        .as_array()
        .expect("it has rows")
        .iter()
        .filter_map(|it| it[column].as_u64())
        .sum()
}

/// Selects the contents of the latest snapshots.
const SNAPSHOTS: &str = "SELECT
    (SELECT list(handle ORDER BY handle) FROM accounts WHERE day = latest),
    (SELECT COUNT(*) FROM follows WHERE day = latest),
    (SELECT list(visibility || chars ORDER BY chars) FROM posts WHERE day = latest)
    FROM (SELECT MAX(day) AS latest FROM accounts)";

/// Has two accounts use the services, and returns them with a post.
async fn act(lake: &Lake) -> (User, User, Value) {
    let (ann, ben) = (lake.rig.register("ann").await, lake.rig.register("ben").await);
    for (follower, user) in [(&ann, &ben), (&ben, &ann), (&ann, &lake.owner)] {
        send(lake, follower, &format!("PUT /v2/me/following/{}", user.id), Value::Null).await;
    }
    let post =
        send(lake, &ben, "POST /v2/posts", json!({ "body": "whisper" })).await["post"].take();
    send(lake, &ann, "POST /v2/posts", json!({ "body": "whisper!", "visibility": "followers" }))
        .await;
    let reaction =
        format!("/v2/users/{}/posts/{}/reactions/like", ben.id, post.as_str().expect("a text"));
    for method in ["PUT", "DELETE", "PUT"] {
        send(lake, &ann, &format!("{method} {reaction}"), Value::Null).await;
    }
    search(lake, &ann, "q=xylophone").await;
    search(lake, &ann, "kind=message&q=whisperer").await;
    search(lake, &ben, "q=zither").await;
    let link = send(lake, &ann, "POST /v2/me/links", json!({ "url": "https://example.org" })).await;
    send(lake, &ben, &format!("GET {}", link["path"].as_str().expect("it is a text")), Value::Null)
        .await;
    lake.capture(&[
        event("1", "paid", &ben.id, &lake.ago(3)),
        event("2", "paid", &ann.id, &lake.ago(3)),
        event("4", "opened", &format!("%2F{}x", ben.id.to_uppercase()), &lake.ago(3)),
    ])
    .await;
    (ann, ben, post)
}

/// Waits for the events of [`act`], which have no text and reach the reports.
async fn check_events(lake: &Lake, [ann, ben]: [&User; 2], post: Value) {
    let of = |user: &User| {
        format!(
            "SELECT list(DISTINCT event ORDER BY event) FROM events WHERE user_id = '{}'",
            user.id
        )
    };
    let anns = "[accounts.opened, follows.followed, links.visited, paid, posts.published, reactions.liked, reactions.unliked, search.searched]";
    lake.until_rows(&of(ann), json!([[anns]])).await;
    lake.until_rows(
        &of(ben),
        json!([["[accounts.opened, follows.followed, paid, posts.published, search.searched]"]]),
    )
    .await;
    lake.until_rows(
        "SELECT COUNT(*) > 0 FROM events WHERE properties LIKE '%CreatePost%'",
        json!([["true"]]),
    )
    .await;
    assert_eq!(
        lake.rows("FROM events WHERE properties LIKE '%whisper%' OR properties LIKE '%\"ann\"%'")
            .await,
        json!([])
    );
    assert_eq!(
        lake.report("missed-searches").await[0].as_array().expect("a row")[1..],
        [json!("xylophone"), json!(1), json!(1)]
    );
    assert_eq!(
        lake.report("top-posts").await[0].as_array().expect("a row")[1..3],
        [post, json!(1)]
    );
    assert!(total(lake, "latency", 2).await >= 10);
}

#[tokio::test]
async fn services_fill_the_warehouse_and_deleted_accounts_leave_it() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let (ann, ben, post) = act(&lake).await;
    check_events(&lake, [&ann, &ben], post).await;
    lake.upkeep().await;
    assert_eq!(
        lake.rows(SNAPSHOTS).await,
        json!([["[ann, ben, lake]", 3, "[public7, followers8]"]])
    );
    lake.operate(
        "PUT reports/payers",
        json!({ "sql": "SELECT user_id, 1 FROM events WHERE event = 'paid'" }),
    )
    .await;
    assert_eq!(total(&lake, "payers", 2).await, 2);

    send(&lake, &ben, "POST /v2/me/deletion", json!({ "password": "correct horse" })).await;
    lake.until("warehouse", |it| it["erasures"]["wanted"] == 1).await;
    lake.upkeep().await;
    lake.capture(&[event("3", "paid", &ben.id, &lake.ago(3))]).await;
    lake.loaded().await;
    for table in ["events", "accounts", "follows", "posts"] {
        assert_eq!(
            lake.rows(&format!("FROM {table} AS it WHERE it::TEXT ILIKE '%{}%'", ben.id)).await,
            json!([])
        );
    }
    assert_eq!(lake.rows(SNAPSHOTS).await, json!([["[ann, lake]", 1, "[followers8]"]]));
    // Ann's follow of Ben stays, so she keeps her step of the funnel.
    let follows =
        "SELECT user_id, COUNT(*) FROM events WHERE event = 'follows.followed' GROUP BY 1";
    assert_eq!(lake.rows(follows).await, json!([[ann.id, 2]]));
    let payers = async || {
        lake.operate("GET reports/payers/results", Value::Null).await.json()["rows"].take()
    };
    assert_eq!(
        payers().await.as_array().unwrap().iter().map(|it| &it[1]).collect::<Vec<_>>(),
        [&json!(ann.id)]
    );

    lake.until("reports/missed-searches/results", |it| {
        it["rows"].as_array().is_some_and(|it| it.len() == 1 && it[0][1] == "xylophone")
    })
    .await;

    let paid = "SELECT id FROM events WHERE event = 'paid'";
    assert_eq!(lake.rows(paid).await, json!([["2"]]));
    lake.set(json!({ "kept_days": 3 })).await;
    lake.until("warehouse", |it| it["settings"]["kept_days"] == 3).await;
    lake.upkeep().await;
    assert_eq!((lake.rows(paid).await, payers().await), (json!([]), json!([])));
    assert_eq!(
        lake.rows("SELECT COUNT(*) FROM events WHERE event = 'accounts.opened'").await,
        json!([[2]])
    );
}

#[tokio::test]
async fn handles_of_deleted_accounts_leave_results_whose_snapshots_are_gone() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let (today, long_ago) = (&lake.ago(0)[..10], &lake.ago(20)[..10]);
    let mut leaving = Vec::new();
    for handle in ["ben", &today[..4]] {
        leaving.push(lake.rig.register(handle).await);
    }
    lake.rig.register("ben_2").await;
    lake.upkeep().await;
    let sql = "SELECT '@' || UPPER(handle) AS who, day FROM accounts ORDER BY who";
    lake.operate("PUT reports/names", json!({ "sql": sql })).await;
    assert_eq!(lake.report("names").await.as_array().map(Vec::len), Some(4));
    let [from, to] =
        [today, long_ago].map(|it| format!("/lake/reports/names/report_day%3D{it}/result.parquet"));
    let (source, url) = (format!("x-amz-copy-source: {from}"), lake.rig.url() + &to);
    curl_signed("s3", [&*lake.owner.token; 2], &["-X", "PUT", "-H", &source, &url]).await;
    // Ben takes another handle, and the snapshots with the first one expire.
    let list = format!("{}/lake?list-type=2&prefix=accounts%2F", lake.rig.url());
    for listed in curl_signed("s3", [&*lake.owner.token; 2], &[&list]).await.split("<Key>").skip(1)
    {
        let from = format!("/lake/{}", listed.split_once('<').unwrap().0.replace('=', "%3D"));
        let url = lake.rig.url() + &from.replace(today, long_ago);
        let copy = ["-X", "PUT", "-H", &format!("x-amz-copy-source: {from}"), &url];
        curl_signed("s3", [&*lake.owner.token; 2], &copy).await;
    }
    send(&lake, &leaving[0], "PUT /v2/me/handle", json!({ "handle": "benjamin" })).await;
    lake.upkeep().await;

    for user in &leaving {
        send(&lake, user, "POST /v2/me/deletion", json!({ "password": "correct horse" })).await;
    }
    lake.until("warehouse", |it| it["erasures"]["wanted"] == 2).await;
    lake.upkeep().await;
    let line = format!("GET reports/names/results?from={long_ago}&to={long_ago}");
    assert_eq!(
        lake.operate(&line, Value::Null).await.json()["rows"],
        json!([[long_ago, "@BEN_2", today], [long_ago, "@LAKE", today]])
    );
}

#[tokio::test]
async fn a_warehouse_gets_an_owner_that_cannot_log_in_and_keeps_it() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let mut owners = Vec::new();
    for is_turned_off in [true, false, true] {
        if is_turned_off {
            lake.operate("DELETE warehouse", Value::Null).await;
        }
        assert_eq!(lake.set(json!({ "owner": null })).await.status, 204);
        lake.loaded().await;
        let view = lake.operate("GET warehouse", Value::Null).await.json();
        owners.push(view["settings"]["owner"].as_str().unwrap().to_owned());
    }
    assert!(owners.iter().all(|it| *it == owners[0] && *it != lake.owner.id), "{owners:?}");
    let profile = lake.rig.send(ask(&format!("GET /v2/users/{}", owners[0]))).await.json();
    let guess = json!({ "handle": profile["handle"], "password": "correct horse" });
    assert_eq!(lake.rig.send(ask("POST /v2/sessions").json(guess.to_string())).await.status, 401);
}

#[tokio::test]
async fn nothing_is_loaded_while_the_bucket_keeps_versions() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let url = format!("{}/lake?versioning=", lake.rig.url());
    for (status, is_refused) in [("Enabled", true), ("Suspended", false)] {
        let body =
            format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>");
        curl_signed("s3", [&*lake.owner.token; 2], &["-X", "PUT", "-d", &body, &url]).await;
        lake.until("warehouse", |it| {
            it["error"].as_str().is_some_and(|it| it.contains("versions")) == is_refused
        })
        .await;
    }
}
