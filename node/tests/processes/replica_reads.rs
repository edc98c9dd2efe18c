//! Reads from replicas: a session across nodes, a node without a quorum, and a token from before a restore.

use serde_json::json;
use testkit::wait_until;
use tokio::runtime::Runtime;

use crate::author::Author;
use crate::backup::restore::{client, lose};
use crate::machines::{Machines, curl, url};

/// Head and body of the response to a `GET` of the author's own posts.
fn read(author: &Author, node: char, headers: &[&str]) -> String {
    let to = format!("{}/v2/posts?author={}", url(node), author.user());
    let mut arguments = vec!["--include", "--oauth2-bearer", author.token(), &to];
    arguments.extend(headers.iter().flat_map(|it| ["--header", it]));
    String::from_utf8(curl(&arguments).stdout).expect("it is UTF-8")
}

fn header<'a>(response: &'a str, name: &str) -> &'a str {
    let value = response.lines().find_map(|it| it.strip_prefix(name)?.strip_prefix(": "));
    value.unwrap_or_else(|| panic!("no {name}: {response}"))
}

#[test]
fn a_node_without_a_quorum_answers_only_the_stale_reads_that_its_operator_allows() {
    let (runtime, mut machines) = (Runtime::new().unwrap(), Machines::new("replica-reads"));
    let author = runtime.block_on(Author::register(&client("abc"), 0));
    runtime.block_on(author.publish(0));
    machines.json("backups create target");
    let (session, eventual) = ("Roost-Consistency: session", "Roost-Consistency: eventual");
    let mut token = header(&read(&author, 'a', &[session]), "roost-session").to_owned();
    for node in "abcca".chars() {
        let response = read(&author, node, &[session, &format!("Roost-Session: {token}")]);
        assert!(response.contains("post 0 of"), "{response}");
        header(&response, "roost-session").clone_into(&mut token);
    }
    let token = format!("Roost-Session: {token}");

    machines.kill('b');
    machines.kill('c');
    let is_refused = |node, headers: &[&str]| {
        let response = read(&author, node, headers);
        let is_empty = !response.contains("post 0") && !response.contains("roost-age-ms");
        response.starts_with("HTTP/1.1 50") && is_empty
    };
    // Side by side, since each waits for the request timeout.
    std::thread::scope(|scope| {
        let unbounded = [eventual, "Roost-Max-Age-Ms: 3600000"];
        scope.spawn(move || wait_until("eventual reads fail", || is_refused('a', &unbounded)));
        wait_until("sessions fail", || is_refused('a', &[session, &token]));
    });
    wait_until("no load is known", || {
        machines.json("shards hot")["silent_shards"] == json!([0, 1])
    });

    machines.settings.push(("ROOST_SAFETY", "{stale_read_seconds = 3600}"));
    machines.start("b");
    wait_until("b answers", || read(&author, 'b', &[eventual]).contains("post 0 of"));
    machines.kill('a');
    wait_until("the answer is some seconds old", || {
        let response = read(&author, 'b', &[eventual]);
        assert!(response.contains("post 0 of"), "{response}");
        header(&response, "roost-age-ms").parse::<u64>().unwrap() > 2_000
    });
    assert!(is_refused('b', &[eventual, "Roost-Max-Age-Ms: 2000"]));

    machines.peers = "d";
    lose(&mut machines, "b", "--restore target");
    machines.start("d");
    assert!(read(&author, 'd', &[session, &token]).contains("session_token_invalid"));
    assert!(read(&author, 'd', &[session]).contains("post 0 of"));
}
