//! The headers that choose the consistency of a read.
//!
//! Covers: `gateway`.

use rig::{Rig, ask, quick, rig};

const SESSION: &str = "Roost-Consistency: session";

#[tokio::test]
async fn a_session_reads_its_writes_and_its_logout() {
    let rig = rig().await;
    let (ann, mut token) = (rig.register("ann").await, None);
    let mut send = async |line: &str, body: Option<String>| {
        let mut request = ask(line).token(&ann.token).header(SESSION);
        if let Some(token) = &token {
            request = request.header(format!("Roost-Session: {token}"));
        }
        let answer =
            rig.send(if let Some(body) = body { request.json(body) } else { request }).await;
        token = Some(answer.header("roost-session").expect("each answer has one").to_owned());
        answer
    };
    for post in 0..20 {
        let body = format!("post {post}");
        send("POST /v2/posts", Some(format!(r#"{{"body": "{body}"}}"#))).await;
        let page = send(&format!("GET /v2/posts?author={}", ann.id), None).await;
        assert_eq!(page.json()["items"][0]["body"], body);
    }
    let session = send("GET /v2/me/sessions", None).await.json()["items"][0]["session"].clone();
    let ended =
        send(&format!("DELETE /v2/me/sessions/{}", session.to_string().trim_matches('"')), None)
            .await;
    assert!(ended.status < 300, "{ended:?}");
    assert_eq!(send("GET /v2/me", None).await.status, 401);
}

#[tokio::test]
async fn an_eventual_read_says_its_age() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    for bound in [0, 5_000] {
        let request = ask("GET /v2/me").token(&ann.token).header("Roost-Consistency: eventual");
        let answer = rig.send(request.header(format!("Roost-Max-Age-Ms: {bound}"))).await;
        assert_eq!(answer.field("handle"), "ann");
        assert!(answer.header("roost-age-ms").unwrap().parse::<u64>().unwrap() <= bound);
    }
    let strong =
        rig.send(ask("GET /v2/me").token(&ann.token).header("Roost-Consistency: strong")).await;
    assert_eq!(
        (strong.status, strong.header("roost-age-ms"), strong.header("roost-session")),
        (200, None, None)
    );
}

#[tokio::test]
async fn headers_that_do_not_fit_and_foreign_tokens_are_refused() {
    let other = Rig::start(&config::Config { cluster: "other".to_owned(), ..quick() }).await;
    let rig = rig().await;
    let token = async |rig: &Rig| {
        let answer = rig.send(ask("GET /v2/site").header(SESSION)).await;
        format!("Roost-Session: {}", answer.header("roost-session").unwrap())
    };
    let (own, foreign) = (token(&rig).await, token(&other).await);
    let (forged, eventual) = (own.replacen('.', ".1", 1), "Roost-Consistency: eventual");
    let cases: [(&[&str], &str); 9] = [
        (&["Roost-Consistency: linearizable"], "consistency_invalid"),
        (&[SESSION, eventual], "consistency_invalid"),
        (&[&own], "consistency_invalid"),
        (&[eventual, &own], "consistency_invalid"),
        (&[SESSION, "Roost-Max-Age-Ms: 5"], "consistency_invalid"),
        (&[eventual, "Roost-Max-Age-Ms: -1"], "consistency_invalid"),
        (&[SESSION, "Roost-Session: x"], "session_token_invalid"),
        (&[SESSION, &forged], "session_token_invalid"),
        (&[SESSION, &foreign], "session_token_invalid"),
    ];
    for (headers, code) in cases {
        let answer =
            rig.send(headers.iter().fold(ask("GET /v2/site"), |it, line| it.header(*line))).await;
        assert_eq!((answer.status, &*answer.code()), (400, code), "{headers:?}");
    }
    assert_eq!(rig.send(ask("GET /v2/site").header(SESSION).header(own)).await.status, 200);
}
