//! Imports are complete: every feed holds exactly what it should, in order.
//!
//! Covers: `bench`.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::{Path, PathBuf};

use bench::import::{ImportArgs, ImportError};
use client::api::ApiError;
use rig::{Rig, ask, quick, rig};
use testkit::feeds::{ExpectedFeeds, ImportedData, next, real_data, tokens};
use testkit::{TIMEOUT, by_day_or_night, folder, matching, until_within};

fn import(rig: &Rig, folder: &Path, follows: &Path, posts: &Path) -> ImportArgs {
    ImportArgs {
        follows: follows.to_owned(),
        posts: posts.to_owned(),
        to: vec![rig.url()],
        ca_file: None,
        seed: 7,
        concurrency: 8,
        state: folder.join("state.jsonl"),
        posts_max: usize::MAX,
        people_max: usize::MAX,
        verify: false,
        json: false,
        token_file: None,
    }
}

/// A reader's whole feed by author, oldest first.
async fn feed(rig: &Rig, token: &str) -> BTreeMap<String, Vec<String>> {
    let mut feed: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let mut query = "limit=100".to_owned();
    loop {
        let page = rig.send(ask(&format!("GET /v2/me/feed?{query}")).token(token)).await.json();
        for item in page["items"].as_array().unwrap_or_else(|| panic!("{page}")) {
            let text = |name: &str| item[name].as_str().expect("it is text").to_owned();
            feed.entry(text("handle")).or_default().insert(0, text("body"));
        }
        let Some(next) = page["next"].as_str() else { return feed };
        query = format!("limit=100&cursor={next}");
    }
}

/// Compares every feed with its expected content, and returns that; waits for deliveries under way.
async fn check(rig: &Rig, import: &ImportArgs) -> ExpectedFeeds {
    let expected = ExpectedFeeds::of(&ImportedData {
        follows: import.follows.clone(),
        posts: import.posts.clone(),
        seed: import.seed,
        people_max: import.people_max,
        posts_max: import.posts_max,
    });
    compare(rig, &expected, &tokens(&import.state)).await;
    expected
}

/// Compares the feed of each person, in the order of the tokens.
async fn compare(rig: &Rig, expected: &ExpectedFeeds, tokens: &[String]) {
    assert_eq!(tokens.len(), expected.follows.len());
    let timeout = TIMEOUT * by_day_or_night(1, 20);
    for (reader, token) in expected.follows.keys().zip(tokens) {
        let right = expected.feed(reader);
        let count: usize = right.values().map(|it| it.len()).sum();
        let found = until_within(timeout, &format!("{reader} has {count} posts"), async || {
            matching(feed(rig, token).await, |it| it.values().map(Vec::len).sum::<usize>() == count)
        })
        .await;
        let found = found.iter().map(|(name, posts)| (name.as_str(), posts.as_slice()));
        assert_eq!(found.collect::<BTreeMap<_, _>>(), right, "the feed of {reader}");
    }
}

/// A ring of people with some chords, and some posts.
fn small(folder: &Path) -> [PathBuf; 2] {
    let [follows, posts] = ["follows.txt", "posts.csv"].map(|it| folder.join(it));
    let mut edges = String::new();
    for person in 0..20_u64 {
        writeln!(edges, "{person} {}", (person + 1) % 20).expect("a string takes any text");
        writeln!(edges, "{person} {}", (person * 7 + 3) % 20 + 20).expect("as above");
    }
    std::fs::write(&follows, edges).expect("the folder is ours");
    let rows = (0..100).map(|row| format!("\"글 {row}, with a comma\",x\n"));
    std::fs::write(&posts, rows.fold("post,reply\n".to_owned(), |all, row| all + &row))
        .expect("the folder is ours");
    [follows, posts]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_graph_arrives_and_a_repeat_changes_nothing() {
    let (rig, folder) = (rig().await, folder("import-small"));
    let [follows, posts] = small(&folder);
    let import = import(&rig, &folder, &follows, &posts);
    import.clone().import().await.expect("it is imported");
    check(&rig, &import).await;
    // Nothing is left to do.
    import.clone().import().await.expect("it goes on");
    check(&rig, &import).await;
    // Only the accounts are remembered, as if it had been killed then: all else is sent again.
    let text = std::fs::read_to_string(&import.state).expect("the state is there");
    let is_begun = |line: &&str| !line.contains("\"done\"");
    let begun: Vec<&str> = text.lines().filter(is_begun).collect();
    std::fs::write(&import.state, begun.join("\n") + "\n").expect("the folder is ours");
    import.clone().import().await.expect("it goes on");
    check(&rig, &import).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn feeds_follow_changes_of_follows() {
    let (rig, folder) = (rig().await, folder("import-changed"));
    let [follows, posts] = small(&folder);
    import_and_change(&rig, &import(&rig, &folder, &follows, &posts), 100).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn real_data_arrives() {
    let Some([follows, posts]) = real_data() else { return };
    let (rig, folder) = (rig().await, folder("import-real"));
    let mut import = import(&rig, &folder, &follows, &posts);
    import.concurrency = 32;
    import_and_change(&rig, &import, 1_000).await;
}

/// Checks all feeds after an import, and again after a number of changes of follows.
async fn import_and_change(rig: &Rig, import: &ImportArgs, changes: usize) {
    let summary = import.clone().import().await.expect("it is imported");
    eprintln!("{summary}");
    let mut expected = check(rig, import).await;
    let tokens = tokens(&import.state);
    change_follows(rig, &mut expected, &tokens, changes).await;
    compare(rig, &expected, &tokens).await;
}

/// Random people follow others, or cease to if they did.
async fn change_follows(
    rig: &Rig,
    expected: &mut ExpectedFeeds,
    tokens: &[String],
    changes: usize,
) {
    let people: Vec<String> = expected.follows.keys().cloned().collect();
    let mut users = BTreeMap::new();
    let mut chance = 11;
    for _ in 0..changes {
        let [reader, other] =
            [(); 2].map(|()| usize::try_from(next(&mut chance)).expect("64 bits") % people.len());
        if reader == other {
            continue;
        }
        let (token, name) = (&tokens[reader], &people[other]);
        if !users.contains_key(name) {
            let found = rig.send(ask(&format!("GET /v2/handles/{name}")).token(token)).await;
            users.insert(name.clone(), found.field("user"));
        }
        let follows = expected.follows.get_mut(&people[reader]).expect("a person");
        let is_followed = follows.remove(name);
        if !is_followed {
            follows.insert(name.clone());
        }
        let method = if is_followed { "DELETE" } else { "PUT" };
        let request = ask(&format!("{method} /v2/me/following/{}", users[name])).token(token);
        assert_eq!(rig.send(request).await.status, 204);
    }
}

#[tokio::test]
async fn wrong_input_is_named() {
    let (rig, folder) = (rig().await, folder("import-wrong"));
    let [follows, posts] = small(&folder);
    let wrong = |name: &str, text: &str| {
        let path = folder.join(name);
        std::fs::write(&path, text).expect("the folder is ours");
        path
    };
    let gone = folder.join("gone");
    let cases = [
        (wrong("a", "1 2\n1 x\n"), posts.clone(), "line_invalid: "),
        (wrong("a", "1 2\n1 x\n"), posts.clone(), "a, line 2: expected two numbers"),
        (wrong("b", "1 2\n\n3 3\n"), posts.clone(), "b, line 3: 3 cannot follow 3"),
        (follows.clone(), wrong("c", "text\nx\n"), "c, line 1: expected one column \"post\""),
        (follows.clone(), wrong("d", "post,reply\na,b\nc\n"), "d, line 3: "),
        (
            follows.clone(),
            wrong("f", "post,reply\na,b\n,c\n"),
            "f, line 3: the column \"post\" is empty",
        ),
        (follows.clone(), wrong("g", "post\n\"a\n"), "g, line 2: a quote is not closed"),
        (gone.clone(), posts.clone(), "gone: No such file"),
        (follows.clone(), gone, "gone: No such file"),
        (wrong("e", "# nobody\n"), posts.clone(), "e: there are no people"),
    ];
    for (follows, posts, expected) in cases {
        let error = import(&rig, &folder, &follows, &posts).import().await.expect_err(expected);
        assert!(error.to_string().contains(expected), "{error}");
        assert!(!folder.join("state.jsonl").exists(), "{expected}");
    }
    let mut elsewhere = import(&rig, &folder, &follows, &posts);
    elsewhere.to = vec!["localhost:8080".to_owned()];
    let error = elsewhere.import().await.expect_err("it is no URL");
    assert!(matches!(error, ImportError::Api(ApiError::Address { .. })), "{error}");
}

#[tokio::test]
async fn the_operator_imports_into_a_closed_site() {
    let rig = Rig::start(&quick().with("site", "registration", "closed")).await;
    let folder = folder("import-closed");
    let [follows, posts] = small(&folder);
    let anonymous = import(&rig, &folder, &follows, &posts);
    let error = anonymous.clone().import().await.expect_err("registration is closed");
    assert!(error.to_string().contains("registration_closed"), "{error}");

    let token_file = folder.join("token");
    std::fs::write(&token_file, &rig.operator).expect("the folder is ours");
    let of_operator = ImportArgs { token_file: Some(token_file), ..anonymous };
    of_operator.clone().import().await.expect("the operator may");
    check(&rig, &of_operator).await;
}

#[tokio::test]
async fn a_refusal_stops_the_import_and_is_shown() {
    let (rig, folder) = (rig().await, folder("import-refused"));
    let [follows, posts] = small(&folder);
    rig.register("p0003").await;
    let error = import(&rig, &folder, &follows, &posts).import().await.expect_err("it is taken");
    assert!(matches!(error, ImportError::Api(ApiError::Refused { status: 409, .. })), "{error}");
    assert!(error.to_string().contains("handle_taken"), "{error}");
}
