//! Suggestions: popular searches, one's own, people and hashtags.

use rig::{Rig, ask, rig};
use serde_json::json;
use testkit::{matching, until};

use super::asking::{encoded, path};
use crate::chat::person::{NONE, Person, column, three};

async fn suggests(user: &Person<'_>, typed: &str, expected: &[&str]) {
    until(&format!("{typed} suggests {expected:?}"), async || {
        let found = user.get(&format!("/v2/suggestions?q={}", encoded(typed))).await;
        matching(column(&found["items"], "/text"), |it| *it == json!(expected))
    })
    .await;
}

pub(super) async fn searches_of_many_are_suggested(rig: &Rig) {
    let mut users = Vec::new();
    for number in 0..7 {
        users.push(Person::new(rig, &format!("user{number}")).await);
    }
    let (ann, last) = (&users[0], &users[6]);
    ann.publishes(json!("안녕하세요 안경 안개 restaurant")).await;
    ann.finds(&path("안개 &typing=true"), "/total", json!(1)).await;
    // The last three are searched by too few, have a word that no post has, or find nothing.
    for (search, count) in [
        ("안경", 5),
        ("안녕하세요", 6),
        ("Restaurant", 5),
        ("안개", 4),
        ("안경 -spam", 5),
        ("안심", 6),
    ] {
        for user in users.iter().take(count).chain([ann]) {
            user.get(&path(search)).await;
        }
    }
    for user in &users[..6] {
        user.finds("/v2/me/searches", "/items/0/q", json!("안심")).await;
    }
    let both = ["안녕하세요", "안경"];
    for typed in ["ㅇ", "아", "안", "dks"] {
        suggests(last, typed, &both).await;
    }
    for (typed, expected) in [
        ("ㅇㄴㅎ", both[0]),
        ("안녕핫", both[0]),
        ("dkssudgk", both[0]),
        ("retsau", "restaurant"),
        ("ㄱㄷㄴ", "restaurant"),
    ] {
        suggests(last, typed, &[expected]).await;
    }

    last.get(&path("안  부")).await;
    suggests(last, "안", &["안 부", both[0], both[1]]).await;
    suggests(last, "?!", &[]).await;
    let export = last.get("/v2/me/export?cursor=searches").await;
    assert_eq!(export["items"][0]["searches"][0]["q"], "안 부");
    last.does(&format!("DELETE /v2/me/searches?q={}", encoded("안 부")), NONE).await;
    // A search that was in flight to the history does not reappear either.
    last.get(&path("안 부")).await;
    last.does("DELETE /v2/me/searches", NONE).await;
    ann.get(&path("later")).await;
    ann.finds("/v2/me/searches", "/items/0/q", json!("later")).await;
    let block = format!("/v2/operator/blocked-suggestions/{}", encoded("안녕"));
    assert!(rig.send(ask(&format!("PUT {block}")).token(&rig.operator)).await.status < 300);
    suggests(last, "안", &["안경"]).await;
    assert!(rig.send(ask(&format!("DELETE {block}")).token(&rig.operator)).await.status < 300);
    suggests(last, "안", &both).await;

    let (own, visitors) = (
        last.send("GET /v2/suggestions?q=r", NONE).await,
        rig.send(ask("GET /v2/suggestions?q=r")).await,
    );
    assert_eq!(own.header("cache-control"), Some("private, max-age=30"));
    assert_eq!(visitors.header("cache-control"), Some("public, max-age=30"));
    assert_eq!(visitors.json()["items"][0]["kind"], "popular");
}

pub(super) async fn people_and_tags_are_suggested(rig: &Rig) {
    let ([ann, ben, cho], anna) = (three(rig).await, Person::new(rig, "anna_lee").await);
    cho.does("PATCH /v2/me/profile", json!({ "display_name": "김철수", "about": "anne" })).await;
    ben.does(&format!("PUT /v2/me/following/{}", ann.id), json!({})).await;
    cho.does(&format!("PUT /v2/me/following/{}", anna.id), json!({})).await;
    ann.publishes(json!("#여행 #tea")).await;
    ann.publishes(json!("#teapot")).await;
    suggests(&ben, "@an", &["@ann", "@anna_lee"]).await;
    suggests(&cho, "@an", &["@anna_lee", "@ann"]).await;
    for (typed, expected) in [
        ("@lee", "@anna_lee"),
        ("@김처", "@cho"),
        ("@철", "@cho"),
        ("@ㄱㅊㅅ", "@cho"),
        ("#옇", "#여행"),
        ("#dugod", "#여행"),
    ] {
        suggests(&ben, typed, &[expected]).await;
    }
    suggests(&ben, "#te", &["#teapot", "#tea"]).await;
    suggests(&ben, "#tea", &["#tea", "#teapot"]).await;

    let name = json!({ "display_name": "Ann Ann" });
    ben.does("PATCH /v2/me/profile", name).await;
    suggests(&cho, "@ann", &["@ann", "@anna_lee", "@ben"]).await;
    assert_eq!(cho.get(&path("ann")).await["items"][0]["person"]["handle"], "ann");
}

#[tokio::test]
async fn popular_searches_and_ones_own_are_suggested() {
    searches_of_many_are_suggested(&rig().await).await;
}

#[tokio::test]
async fn the_composer_gets_people_and_tags() {
    people_and_tags_are_suggested(&rig().await).await;
}
