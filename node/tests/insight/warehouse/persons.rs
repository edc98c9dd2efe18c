//! One person under several ids, the erasure of a person, and readers of the files that change meanwhile.

use rig::ask;
use serde_json::{Value, json};
use testkit::curl_signed;

use super::lake::{Lake, event};

#[tokio::test]
async fn linked_ids_are_one_person_whose_erasure_leaves_the_others() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let ann = lake.rig.register("ann").await;
    let of = |name: &str, id: &str, properties: Value| json!({ "event": name, "distinct_id": id, "properties": properties });
    let visit =
        |id: &str| of("visit", id, json!({ "$device_id": "phone", "$is_identified": false }));
    let events = [
        visit("phone"),
        of("$create_alias", "customer", json!({ "alias": ann.id })),
        of("$identify", "customer", json!({ "$anon_distinct_id": "phone" })),
        // Ben borrows the phone, and has two ids that name each other.
        visit("after reset"),
        of("$identify", "ben", json!({ "$anon_distinct_id": "after reset" })),
        of("$identify", "ben", json!({ "$anon_distinct_id": "phone" })),
        of("$create_alias", "ben", json!({ "alias": "benny" })),
        of("$create_alias", "benny", json!({ "alias": "ben" })),
        of("invited", "ben", json!({ "friend": ann.id })),
        visit("guest"),
    ];
    lake.capture(&events).await;
    let sql =
        "SELECT user_id, COUNT(*) FROM activity WHERE source = 'posthog' GROUP BY 1 ORDER BY 2";
    lake.until_rows(sql, json!([["guest", 1], [ann.id, 3], ["ben", 6]])).await;

    let password = json!({ "password": "correct horse" }).to_string();
    lake.rig.send(ask("POST /v2/me/deletion").token(&ann.token).json(password)).await;
    lake.until("warehouse", |it| it["erasures"]["wanted"] == 1).await;
    lake.upkeep().await;
    // Anyone could have made the link, so it takes the operator to erase the customer.
    assert_eq!(lake.rows(sql).await, json!([["guest", 1], ["customer", 3], ["ben", 6]]));
    lake.operate("POST warehouse/erasures", json!({ "person": "customer" })).await;
    lake.loaded().await;
    assert_eq!(lake.rows(sql).await, json!([["guest", 1], ["ben", 6]]));
    let friend = "SELECT properties ->> 'friend' FROM events WHERE event = 'invited'";
    assert_eq!(lake.rows(friend).await, json!([["0".repeat(26)]]));

    assert_eq!(
        lake.operate("POST warehouse/erasures", json!({ "person": "benny" })).await.status,
        200
    );
    lake.loaded().await;
    assert_eq!(lake.rows(sql).await, json!([["guest", 1]]));
    assert_eq!(lake.rows("FROM identities").await, json!([]));
}

#[tokio::test]
async fn an_identified_id_is_neither_merged_nor_erased_with_another_person() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let ann = lake.rig.register("ann").await;
    let of = |name: &str, id: &str, properties: Value| json!({ "event": name, "distinct_id": id, "properties": properties });
    let mut events = vec![
        of("$identify", "ben", json!({ "$anon_distinct_id": "phone" })),
        of("$identify", "cho", json!({})),
        of("visit", "dan", json!({ "$is_identified": true })),
    ];
    for user in ["ben", "cho", "dan", "phone"] {
        events.extend([
            of("paid", user, json!({})),
            of("$identify", &ann.id, json!({ "$anon_distinct_id": user })),
            of("$merge_dangerously", &ann.id, json!({ "alias": user })),
            of("$create_alias", user, json!({ "alias": ann.id })),
            of("$create_alias", user, json!({ "alias": ann.id.to_uppercase() })),
        ]);
    }
    // A server records a payment of Eve, who is not identified. The tablet is Ann's own.
    events.extend([
        of("paid", "eve", json!({})),
        of("paid", "tablet", json!({ "$device_id": "tablet", "$is_identified": false })),
    ]);
    events.extend(
        ["eve", "tablet"].map(|it| of("$identify", &ann.id, json!({ "$anon_distinct_id": it }))),
    );
    lake.capture(&events).await;
    let sql = "SELECT user_id, COUNT(*) FROM activity WHERE event = 'paid' GROUP BY 1 ORDER BY 1";
    lake.until_rows(sql, json!([[ann.id, 2], ["ben", 2], ["cho", 1], ["dan", 1]])).await;

    let password = json!({ "password": "correct horse" }).to_string();
    lake.rig.send(ask("POST /v2/me/deletion").token(&ann.token).json(password)).await;
    lake.until("warehouse", |it| it["erasures"]["wanted"] == 1).await;
    lake.upkeep().await;
    assert_eq!(lake.rows(sql).await, json!([["ben", 2], ["cho", 1], ["dan", 1], ["eve", 1]]));
}

#[tokio::test]
async fn both_files_of_a_result_are_erased_expired_and_deleted() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let (old, new) = (lake.ago(60), lake.ago(2));
    let events = [("ann", &old), ("ben", &new)];
    lake.capture(&events.map(|(user, at)| event(user, "paid", user, at))).await;
    lake.loaded().await;
    let sql = "SELECT user_id FROM events WHERE event = 'paid'";
    lake.operate("PUT reports/paid", json!({ "sql": sql })).await;
    lake.report("paid").await;
    let etag = async |at: &str| {
        let mut etags = Vec::new();
        for top in ["reports", "results"] {
            let url = lake.rig.url();
            let list =
                format!("{url}/lake?list-type=2&prefix={top}%2Fpaid%2Freport_day%3D{at:.10}");
            let page = curl_signed("s3", [&*lake.owner.token; 2], &[&list]).await;
            let etag = page.split_once("<ETag>").map(|it| it.1.split_once('<').unwrap().0);
            assert_eq!(page.contains("/result.parquet<"), top == "reports" && etag.is_some());
            etags.push(etag.map(str::to_owned));
        }
        assert_eq!(etags[0], etags[1]);
        etags.remove(0)
    };
    let before = etag(&old).await.unwrap();

    lake.operate("POST warehouse/erasures", json!({ "person": "ann" })).await;
    lake.loaded().await;
    assert_eq!(lake.report("paid").await, json!([[new[..10], "ben"]]));
    assert_ne!(etag(&old).await.unwrap(), before);

    assert_eq!(lake.set(json!({ "kept_days": 30 })).await.status, 204);
    lake.loaded().await;
    lake.upkeep().await;
    assert_eq!((etag(&old).await, etag(&new).await.is_some()), (None, true));
    lake.operate("DELETE reports/paid", Value::Null).await;
    lake.upkeep().await;
    assert_eq!(etag(&new).await, None);
}

#[tokio::test]
async fn a_listed_file_keeps_its_bytes_through_loads_and_erasures() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let (at, url, keys) = (lake.ago(2), lake.rig.url(), [&*lake.owner.token; 2]);
    let list = format!("{url}/lake?list-type=2&prefix=events%2Fday%3D{at:.10}");
    let mut seen = Vec::new();
    for user in [Some("a"), Some("b"), None] {
        match user {
            Some(user) => lake.capture(&[event(user, "paid", user, &at)]).await,
            None => lake.operate("POST warehouse/erasures", json!({ "person": "a" })).await,
        };
        lake.loaded().await;
        let listed = curl_signed("s3", keys, &[&list]).await;
        assert_eq!(listed.matches("<Key>").count(), 1, "{listed}");
        let field =
            |tag: &str| listed.split_once(tag).unwrap().1.split_once('<').unwrap().0.to_owned();
        let file = (field("<Key>").replace('=', "%3D"), field("<Size>"));
        assert!(!seen.contains(&file), "{listed}");
        seen.push(file);
    }
    for (key, size) in seen {
        let file = format!("{url}/lake/{key}");
        let read = curl_signed(
            "s3",
            keys,
            &["-o", "/dev/null", "-w", "%{http_code} %{size_download}", &file],
        )
        .await;
        assert_eq!(read, format!("200 {size}"));
    }
}

#[tokio::test]
async fn a_link_replaces_the_old_results_of_its_person_and_no_others() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let (older, old) = (lake.ago(90), lake.ago(60));
    let events = [("ben", &older), ("ann", &old), ("phone", &old)];
    lake.capture(&events.map(|(user, at)| event(user, "paid", user, at))).await;
    lake.loaded().await;
    let sql = "SELECT COUNT(DISTINCT user_id) AS n FROM activity WHERE event = 'paid' GROUP BY day";
    lake.operate("PUT reports/paid", json!({ "sql": sql })).await;
    assert_eq!(lake.report("paid").await, json!([[older[..10], 1], [old[..10], 2]]));

    let (url, keys) = (lake.rig.url(), [&*lake.owner.token; 2]);
    let listed = async |at: &str| {
        let list = format!("{url}/lake?list-type=2&prefix=results%2Fpaid%2Freport_day%3D{at:.10}");
        let page = curl_signed("s3", keys, &[&list]).await;
        assert_eq!(page.matches("<Key>").count(), 1, "{page}");
        page.split_once("<Key>").unwrap().1.split_once('<').unwrap().0.replace('=', "%3D")
    };
    let etag = async |key: &str| {
        let head = curl_signed("s3", keys, &["-I", &format!("{url}/lake/{key}")]).await;
        head.to_lowercase().lines().find(|it| it.starts_with("etag:")).unwrap().to_owned()
    };
    let fixed = format!("reports/paid/report_day%3D{old:.10}/result.parquet");
    let (untouched, replaced, before) =
        (listed(&older).await, listed(&old).await, etag(&fixed).await);

    let link = json!({ "event": "$create_alias", "distinct_id": "ann", "properties": { "alias": "phone" } });
    lake.capture(&[link]).await;
    lake.loaded().await;
    assert_eq!(lake.report("paid").await, json!([[older[..10], 1], [old[..10], 1]]));
    assert_eq!((listed(&older).await, etag(&replaced).await), (untouched, before.clone()));
    assert_eq!(etag(&fixed).await, etag(&listed(&old).await).await);
    assert_ne!(etag(&fixed).await, before);
}

#[tokio::test]
async fn a_failed_run_after_an_erasure_keeps_figures_and_blanks_texts() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let at = lake.ago(2);
    lake.capture(&[event("7", "abel", "ann", &at)]).await;
    lake.loaded().await;
    let sql = "SELECT 'label' AS kind, event, id::INT AS n FROM events WHERE source = 'posthog'";
    lake.operate("PUT reports/texts", json!({ "sql": sql })).await;
    assert_eq!(lake.report("texts").await, json!([[at[..10], "label", "abel", 7]]));
    lake.capture(&[event("no number", "paid", "ben", &at)]).await;
    lake.operate("POST warehouse/erasures", json!({ "person": "ann" })).await;
    let expected = json!([[at[..10], "label", null, 7]]);
    lake.until("reports/texts/results", |it| it["rows"] == expected).await;
}
