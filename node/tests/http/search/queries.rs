//! Search queries: their results, their order, and their refusals.

use std::collections::BTreeSet;

use rig::{Rig, ask, quick, rig};
use serde_json::{Value, json};
use testkit::until;

use super::asking::{path, snippets};
use crate::chat::person::{NONE, Person, column, three};

const POSTS: [&str; 9] = [
    "The dog runs to the restaurant at 12:30",
    "Dogs, dogs, dogs #pets",
    "A cat and <b>a dog</b> https://example.org/a?b=1",
    "고등학교에서 여자친구를 만났다",
    "안녕하세요, 학교가 멀어요",
    "我在北京大学学习",
    "東京タワーへ行く",
    "ไม่ใช่ครับ",
    "हिन्दी भाषा, Café",
];

pub(super) async fn words_are_found(rig: &Rig) {
    let [ann, ben, _] = three(rig).await;
    for post in POSTS {
        ann.publishes(json!(post)).await;
    }
    let (runs, many) =
        ("The [dog] runs to the restaurant at 12:30", "[Dogs], [dogs], [dogs] #pets");
    let cat = "A cat and <b>a [dog]</b> https://example.org/a?b=1";
    let cases: &[(&str, &[&str], &str)] = &[
        ("cafe &matching=all", &["हिन्दी भाषा, [Café]"], "all"),
        ("dog", &[runs, cat, many], "all"),
        ("dogs", &[many, runs, cat], "all"),
        ("dog &sort=newest", &[cat, many, runs], "all"),
        ("dog &sort=oldest", &[runs, many, cat], "all"),
        ("dog -cat -#pets", &[runs], "all"),
        ("dog &tag=pets", &[many], "all"),
        ("\"dog running", &[], "all"),
        ("\"dog runs", &["The [dog runs] to the restaurant at 12:30"], "all"),
        ("\"runs dog\"", &[], "all"),
        ("resta*", &["The dog runs to the [restaurant] at 12:30"], "all"),
        ("runs resta &typing=true", &["The dog [runs] to the [restaurant] at 12:30"], "all"),
        ("resturant", &["The dog runs to the [restaurant] at 12:30"], "similar"),
        ("resturant &matching=all", &[], "all"),
        ("cat giraffe", &["A [cat] and <b>a dog</b> https://example.org/a?b=1"], "any"),
        ("k* &matching=all", &[], "all"),
        ("12:30", &["The dog runs to the restaurant at [12:30]"], "all"),
        (
            "https://example.org/a?b=1",
            &["A cat and <b>a dog</b> [https://example.org/a?b=1]"],
            "all",
        ),
        ("학교에서", &["고등[학교에서] 여자친구를 만났다", "안녕하세요, [학교]가 멀어요"], "all"),
        ("친\u{200B}구", &["고등학교에서 여자[친구]를 만났다"], "all"),
        ("ㅇㅈㅊㄱ", &["고등학교에서 [여자친구를] 만났다"], "all"),
        ("여잧 &typing=true", &["고등학교에서 [여자친구를] 만났다"], "all"),
        ("dkssud", &["[안녕하세요], 학교가 멀어요"], "similar"),
        ("北京", &["我在[北京]大学学习"], "all"),
        ("ﾀﾜｰ", &["東京[タワー]へ行く"], "all"),
        ("ใช่", &["ไม่[ใช่]ครับ"], "all"),
        ("हिन्दी", &["[हिन्दी] भाषा, Café"], "all"),
    ];
    for (search, expected, matching) in cases {
        assert_eq!(ben.searches(search, expected).await["matching"], *matching, "{search}");
    }
    let at = ben.get(&path("#pets &kind=post")).await["items"][0]["post"]["created_at"].take();
    let at = at.as_str().expect("a time");
    ben.searches(&format!("dog &since={at}&sort=oldest"), &[many, cat]).await;
    ben.searches(&format!("dog &until={at}"), &[runs]).await;
    ben.searches(&format!("dog &author={}", ben.id), &[]).await;
}

pub(super) async fn ranking_filters_and_synonyms_apply(rig: &Rig) {
    let [ann, ben, _] = three(rig).await;
    ann.publishes(json!("All day long we had green tea, see https://example.org")).await;
    ann.publishes(json!("Now a green jasmine tea for all of us")).await;
    let open = json!({ "question": "Agreed?", "choices": ["yes", "no"], "lasting_seconds": 600 });
    let poll = ben.does("POST /v2/polls", open).await["poll"].take();
    let post = json!({ "body": "Tea is not so green", "attachments": [{ "poll": poll }] });
    ben.publishes(post).await;
    let all = [
        "All day long we had [green] [tea], see https://example.org",
        "Now a [green] jasmine [tea] for all of us",
        "[Tea] is not so [green]",
    ];
    let found = ben.searches("green tea", &all).await;
    let day = &found["items"][0]["post"]["created_at"].as_str().expect("a time")[..10];
    let cases: &[(&str, &[&str])] = &[
        ("from:@Ann", &all[..2]),
        ("from:me", &all[2..]),
        ("from:ann from:ben -teas", &all[..]),
        ("-from:ann &typing=true", &all[2..]),
        ("from:unknown_one", &[]),
        ("-has:link", &all[1..]),
        ("has:media", &[]),
        ("has:poll", &all[2..]),
        (&format!("has:link during:{day}"), &all[..1]),
        (&format!("has:link after:{day}"), &[]),
        (&format!("before:{day}"), &[]),
        (&format!("since:{day}"), &all[..]),
        (&format!("until:{day}"), &[]),
    ];
    for (filter, expected) in cases {
        ben.searches(&format!("green tea {filter}"), expected).await;
    }
    ben.publishes(json!("anime 추천")).await;
    ben.publishes(json!("animal 추천")).await;
    ben.searches("추천 -\"anime 추천\"", &["animal [추천]"]).await;
    ann.searches("from:ben -추천 &kind=post", &["Tea is not so green"]).await;

    let set = |method| ask(&format!("{method} /v2/operator/synonyms/teas")).token(&rig.operator);
    assert_eq!(
        rig.send(set("PUT").json(r#"{"words": ["a", "?"]}"#)).await.code(),
        "synonyms_invalid"
    );
    let stored = rig.send(set("PUT").json(r#"{"words": ["sencha", "green tea"]}"#)).await.json();
    let listed = rig.send(ask("GET /v2/operator/synonyms").token(&rig.operator)).await.json();
    assert_eq!(listed["items"], json!([stored]));
    ben.searches("sencha", &["All day long we had [green tea], see https://example.org"]).await;
    rig.send(set("DELETE")).await;
    ben.searches("sencha", &[]).await;
}

pub(super) async fn all_kinds_are_found_and_follow_changes(rig: &Rig) {
    let [ann, ben, _] = three(rig).await;
    let profile = |name| json!({ "display_name": name, "about": "Drinks oolong" });
    ann.does("PATCH /v2/me/profile", profile("Ann Lee")).await;
    let post = ann.publishes(json!("#oolong")).await;
    let reply_to = json!({ "author": ann.id, "post": post });
    ben.publishes(json!({ "body": "More oolong", "warning": "Tea", "reply_to": reply_to })).await;
    rig.send(ask("POST /files/upload?name=oolong_list.txt").token(&ann.token).bytes("tea")).await;
    let chat = ann.gathers("group", &[&ben]).await;
    ben.says(&chat, "Oolong?").await;

    let all = [
        "Ann Lee\nann\nDrinks [oolong]",
        "#[oolong]",
        "[oolong]",
        "Tea",
        "[oolong]_list.txt",
        "[Oolong]?",
    ];
    let found =
        ann.finds(&path("oolong &facets=true&sort=oldest"), "/total", json!(all.len())).await;
    assert_eq!(BTreeSet::from_iter(snippets(&found)), all.map(str::to_owned).into());
    assert_eq!(
        column(&found["facets"]["kinds"], "/kind"),
        json!(["comment", "file", "message", "person", "post", "tag"])
    );
    assert_eq!(column(&found["facets"]["authors"], "/count"), json!([3, 2]));
    assert_eq!(found["facets"]["tags"], json!([{ "tag": "oolong", "count": 1 }]));
    let within =
        ann.searches(&format!("oolong &conversation={}", &chat[18..]), &["[Oolong]?"]).await;
    assert_eq!(within["items"][0]["message"]["seq"], 1);
    assert_eq!(ben.get(&path("ann")).await["items"][0]["person"]["handle"], "ann");

    ann.does(&format!("PATCH /v2/posts/{post}"), json!({ "body": "sencha" })).await;
    ann.does("PATCH /v2/me/profile", profile("Sencha Lee")).await;
    ben.does(&format!("PATCH {chat}/messages/1"), json!({ "body": "Sencha!" })).await;
    ben.searches(
        "sencha &sort=oldest",
        &["[Sencha] Lee\nann\nDrinks oolong", "[sencha]", "[Sencha]!"],
    )
    .await;
    ben.searches("oolong &kind=post,tag,message,file", &[]).await;

    ann.does(&format!("DELETE /v2/posts/{post}"), NONE).await;
    ben.does(&format!("DELETE {chat}/messages/1"), NONE).await;
    let at_once = ben.get(&path("sencha &sort=oldest")).await;
    assert_eq!(
        (column(&at_once["items"], "/kind"), &at_once["total"]),
        (json!(["person"]), &json!(1))
    );
}

/// `meanwhile` is published between the pages of each order. With the word in it, it changes all scores.
pub(super) async fn pages_do_not_repeat(rig: &Rig, meanwhile: [Option<&str>; 3]) {
    let ann = Person::new(rig, "ann").await;
    for number in 0..30 {
        let visibility = ["public", "public", "followers"][number % 3];
        ann.publishes(
            json!({ "body": format!("tea{}", " x".repeat(number % 4)), "visibility": visibility }),
        )
        .await;
    }
    ann.finds(&path("tea"), "/total", json!(30)).await;
    for (sort, meanwhile) in ["relevance", "newest", "oldest"].into_iter().zip(meanwhile) {
        let (mut seen, mut cursor) = (BTreeSet::new(), String::new());
        for _ in 0..5 {
            let page = ann.get(&path(&format!("tea -more &limit=6&sort={sort}{cursor}"))).await;
            let posts = column(&page["items"], "/post/post");
            assert!(
                posts.as_array().expect("a list").iter().all(|it| seen.insert(it.to_string())),
                "{sort}"
            );
            cursor = page["next"].as_str().map_or_default(|it| format!("&cursor={it}"));
            if let Some(text) = meanwhile {
                ann.publishes(json!(text)).await;
            }
            if !cursor.is_empty() {
                ann.cannot(
                    &format!("GET {}", path(&format!("cake {cursor}"))),
                    NONE,
                    "invalid_input",
                )
                .await;
            }
        }
        assert_eq!((seen.len(), &*cursor), (30, ""), "{sort}");
    }
}

#[tokio::test]
async fn words_are_found_in_all_scripts() {
    words_are_found(&rig().await).await;
}

#[tokio::test]
async fn near_words_come_first_and_filters_and_synonyms_apply() {
    ranking_filters_and_synonyms_apply(&rig().await).await;
}

#[tokio::test]
async fn each_kind_is_found_as_it_is_now() {
    all_kinds_are_found_and_follow_changes(&rig().await).await;
}

#[tokio::test]
async fn pages_have_each_result_once() {
    pages_do_not_repeat(&rig().await, [Some("more tea"); 3]).await;
}

#[tokio::test]
async fn bad_queries_are_refused_and_odd_ones_answered() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    ann.searches("ann", &["[ann]"]).await;
    let refused = [
        (String::new(), "search_query_empty"),
        ("\u{200B} \"\" * -tea".to_owned(), "search_query_empty"),
        ("(".repeat(300), "search_query_empty"),
        ("(".repeat(1_000) + "a", "search_query_size"),
        (format!("?! &author={}", ann.id), "search_query_empty"),
        ("a has:wings".to_owned(), "search_filter"),
        ("a before:2026-02-30".to_owned(), "search_filter"),
        ("a -during:2026-02-01".to_owned(), "search_filter"),
        ("-from:ann".to_owned(), "search_query_empty"),
        ("a &kind=posts".to_owned(), "invalid_input"),
        ("a &cursor=AAAA".to_owned(), "invalid_input"),
        ("a &since=yesterday".to_owned(), "invalid_input"),
    ];
    for (search, code) in refused {
        ann.cannot(&format!("GET {}", path(&search)), NONE, code).await;
    }
    let terms = format!("GET /v2/search?q={}", "a+".repeat(10_000));
    assert!((400..500).contains(&ann.send(&terms, NONE).await.status));
    let long = [
        "(".repeat(299) + "x",
        "x ".repeat(150),
        "x* ".repeat(100),
        "ﷺ".repeat(300),
        "한a".repeat(150),
    ];
    for search in long.iter().map(String::as_str).chain(["x AND OR y\0", "kind:person", "\"x"]) {
        assert_eq!(ann.get(&path(search)).await["total"], 0, "{search}");
    }
    assert_eq!(rig.send(ask("GET /v2/search?q=a&kind=message")).await.code(), "unauthenticated");
}

#[tokio::test]
async fn a_rebuild_reads_all_rows_and_a_frequent_query_is_cached() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    ann.publishes(json!("Old tea")).await;
    ann.searches("tea", &["Old [tea]"]).await;
    let counted = async |name: &str| {
        let status = rig.send(ask("GET /v2/operator/search").token(&rig.operator)).await.json();
        status["nodes"][0]["index"][name].as_u64().expect("a count")
    };
    let before = counted("changes").await;
    rig.send(ask("POST /v2/operator/search/rebuild").token(&rig.operator)).await;
    // The account, the post, and a sweep of each shard. Their events may count too.
    until("the rows are read again", async || counted("changes").await >= before + 6).await;
    until("a query is cached", async || {
        let before = counted("cached_queries").await;
        ann.searches("tea", &["Old [tea]"]).await;
        counted("cached_queries").await > before
    })
    .await;
}

#[tokio::test]
async fn search_is_refused_when_it_is_off() {
    let rig = Rig::start(&quick().with("search", "engine", "off")).await;
    for path in ["/v2/search?q=tea", "/v2/suggestions?q=t"] {
        assert_eq!(rig.send(ask(&format!("GET {path}"))).await.code(), "search_unavailable");
    }
    let status: Value = rig.send(ask("GET /v2/operator/search").token(&rig.operator)).await.json();
    assert_eq!(status, json!({ "engine": "off", "nodes": [] }));
}
