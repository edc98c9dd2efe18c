//! Polls over HTTP and a socket.

use rig::{ask, rig};
use serde_json::{Value, json};
use testkit::browse;

use crate::socket::Socket;

#[tokio::test]
async fn a_poll_comes_live_and_closes_by_itself() {
    let rig = rig().await;
    let (dora, emil) = (rig.register("dora").await, rig.register("emil").await);
    let wanted = |seconds: u32| json!({ "question": "Tea?", "choices": ["yes", "no"], "lasting_seconds": seconds });
    let open = |seconds, key: &str| {
        let request = ask("POST /v2/polls").token(&dora.token).key(key);
        request.json(wanted(seconds).to_string())
    };
    let opened = rig.send(open(3, "a")).await;
    assert_eq!(opened.status, 201, "{opened:?}");
    let poll = opened.field("poll");
    assert_eq!(rig.send(open(3, "a")).await.field("poll"), poll, "a repeat opens nothing");

    let channel = format!("poll:{poll}");
    let mut early = Socket::connected(&rig, &emil.token).await;
    early.say(&json!({ "id": 2, "subscribe": { "channel": channel } })).await;
    assert_eq!(early.hear().await["error"]["code"], 103, "he has not voted");
    let unvoted = rig.send(ask(&format!("GET /v2/polls/{poll}")).token(&emil.token)).await.json();
    assert_eq!(unvoted["choices"][0], json!({ "text": "yes", "votes": null }));
    let mut socket = Socket::connected(&rig, &dora.token).await;
    socket.say(&json!({ "id": 2, "subscribe": { "channel": channel } })).await;
    assert_eq!(socket.hear().await["id"], 2);
    let path = format!("POST /v2/polls/{poll}/votes");
    let vote =
        |choice: u8| ask(&path).token(&emil.token).json(json!({ "choice": choice }).to_string());
    assert_eq!(rig.send(vote(2)).await.code(), "poll_choice");
    assert_eq!(rig.send(vote(1)).await.status, 204);
    assert_eq!(rig.send(vote(1)).await.code(), "poll_voted");
    let mut pushed = Vec::new();
    while pushed.len() < 2 {
        pushed.push(socket.hear().await["push"]["pub"]["data"].clone());
    }
    assert_eq!(pushed, [json!({ "voted": { "choice": 1, "votes": 1 } }), json!("closed")]);

    let late = ask(&path).token(&dora.token).json("{\"choice\": 0}");
    assert_eq!(rig.send(late).await.code(), "poll_closed");
    for (reader, chosen) in [(&dora, json!(null)), (&emil, json!(1))] {
        let view =
            rig.send(ask(&format!("GET /v2/polls/{poll}")).token(&reader.token)).await.json();
        assert_eq!((&view["is_closed"], &view["choices"][1]["votes"]), (&json!(true), &json!(1)));
        assert_eq!(view["chosen"], chosen, "one's own vote");
    }
    let mine = rig.send(ask("GET /v2/me/polls").token(&dora.token)).await.json();
    assert_eq!(mine, json!({ "items": [poll], "next": null }));
}

#[tokio::test]
async fn polls_are_refused_with_their_codes() {
    let rig = rig().await;
    let dora = rig.register("dora").await;
    let cases = [
        (json!({ "question": "", "choices": ["a", "b"], "lasting_seconds": 1 }), "poll_text_size"),
        (json!({ "question": "?", "choices": ["a"], "lasting_seconds": 1 }), "poll_choice_count"),
        (
            json!({ "question": "?", "choices": ["a", "A "], "lasting_seconds": 1 }),
            "poll_choice_repeated",
        ),
        (json!({ "question": "?", "choices": ["a", "b"], "lasting_seconds": 0 }), "poll_lasting"),
    ];
    for (wanted, code) in cases {
        let request = ask("POST /v2/polls").token(&dora.token).json(wanted.to_string());
        assert_eq!(rig.send(request).await.code(), code);
    }
    let nothing = "GET /v2/polls/00000000000000000000000001";
    assert_eq!(rig.send(ask(nothing).token(&dora.token)).await.code(), "poll_unknown");
    let document: Value = rig.send(ask("GET /openapi.json")).await.json();
    assert_eq!(document["paths"]["/v2/polls"]["post"]["tags"], json!(["polls"]));
    assert_eq!(
        document["x-channels"]["channels"]["poll"]["audience"],
        "Accounts that the service authorizes, and operators."
    );
}

#[tokio::test]
async fn people_vote_share_and_quote_in_a_browser() {
    let rig = rig().await;
    let Some(told) = browse("posts.mjs", &[&rig.url()]).await else { return };
    let expected = json!({
        "isHidden": true,
        "voted": "salad Your vote 100%",
        "readers": "Followers",
        "canShare": false,
        "quoted": "wren",
        "shared": "Shared by lark",
        "errors": [],
    });
    assert_eq!(told, expected);
}
