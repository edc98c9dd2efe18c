//! Responses that are fetched, shared, refreshed and dropped.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::join_all;
use http::{HeaderMap, Response};
use proxy::http_cache::{CacheOutcome, CachePurge, OriginError};
use tokio::sync::Semaphore;

use crate::rig::{Rig, get, with_header, with_status};

#[tokio::test]
async fn fresh_responses_are_served_until_they_are_stale() {
    let rig = Rig::new(async |_| Ok(with_header("cache-control: max-age=60", "hello")));
    let first = rig.get("/a").await;
    assert_eq!(first.header("cache-status"), "roost; fwd=uri-miss; stored");
    rig.pass_seconds(59);
    let second = rig.get("/a").await;
    assert_eq!((second.status, &second.body[..]), (200, &b"hello"[..]));
    assert_eq!([second.header("age"), second.header("cache-status")], ["59", "roost; hit; ttl=1"]);
    assert_eq!(rig.asked(), 1);
    rig.pass_seconds(1);
    assert_eq!(rig.get("/a").await.header("cache-status"), "roost; fwd=stale; stored");
    assert_eq!(rig.asked(), 2);
    let counts = rig.cache.counts();
    assert_eq!(
        (counts.of(CacheOutcome::Hit), counts.of(CacheOutcome::Miss), counts.entries),
        (1, 2, 1)
    );
}

#[tokio::test]
async fn many_requests_that_miss_fetch_once() {
    let gate = Arc::new(Semaphore::new(0));
    let held = Arc::clone(&gate);
    let rig = Rig::new(move |_| {
        let held = Arc::clone(&held);
        async move {
            held.acquire().await.unwrap().forget();
            Ok(with_header("cache-control: max-age=60", "hello"))
        }
    });
    let open = async {
        tokio::task::yield_now().await;
        gate.add_permits(1);
    };
    let (answers, ()) = tokio::join!(join_all((0..100).map(|_| rig.get("/a"))), open);
    assert!(answers.iter().all(|it| it.body == "hello"));
    assert_eq!(rig.asked(), 1);
    assert_eq!(rig.cache.counts().of(CacheOutcome::Collapsed), 99);
}

#[tokio::test]
async fn responses_for_one_client_are_not_shared() {
    let rig = Rig::new(async |request: http::Request<_>| {
        tokio::task::yield_now().await;
        let name = request.headers()["name"].to_str().unwrap().to_owned();
        Ok(with_header("cache-control: private", name))
    });
    let names: Vec<String> = (0..20).map(|it| it.to_string()).collect();
    let ask = async |name: &String| rig.get_with("/a", &[("name", name)]).await.body;
    let answers = join_all(names.iter().map(ask)).await;
    assert!(answers.iter().zip(&names).all(|(body, name)| body == name.as_bytes()));
    assert_eq!(rig.asked(), 20);
}

#[tokio::test]
async fn a_cookie_reaches_only_the_client_that_it_is_set_for() {
    // The first response has no cookie. It is validated by a 304 with one.
    let rig = Rig::new(async |request: http::Request<_>| {
        tokio::task::yield_now().await;
        let is_known = request.headers().contains_key("if-none-match");
        let mut response = with_status(if is_known { 304 } else { 200 });
        let headers = response.headers_mut();
        headers.insert("cache-control", "public, max-age=60".parse().unwrap());
        headers.insert("etag", "\"1\"".parse().unwrap());
        if let Some(name) = request.headers().get("name") {
            headers.insert("set-cookie", name.clone());
        }
        Ok(response)
    });
    rig.get("/stale").await;
    rig.pass_seconds(60);
    let names: Vec<String> = (0..5).map(|it| it.to_string()).collect();
    for path in ["/new", "/stale"] {
        let ask = async |name: &String| rig.get_with(path, &[("name", name)]).await;
        let answers = join_all(names.iter().map(ask)).await;
        let cookies: Vec<&str> = answers.iter().map(|it| it.header("set-cookie")).collect();
        assert_eq!(cookies, names, "{path}");
        assert_eq!(rig.get(path).await.header("set-cookie"), "", "{path}");
    }
}

#[tokio::test]
async fn a_response_to_a_cookie_is_shared_only_if_it_is_public() {
    for (header, asked) in
        [("cache-control: max-age=60", 2), ("cache-control: public, max-age=60", 1)]
    {
        let rig = Rig::new(move |_| async move { Ok(with_header(header, "hello")) });
        rig.get_with("/a", &[("cookie", "session=1")]).await;
        rig.get("/a").await;
        assert_eq!(rig.asked(), asked, "{header}");
    }
}

#[tokio::test]
async fn each_variant_is_fetched_once() {
    let rig = Rig::new(async |request: http::Request<_>| {
        tokio::task::yield_now().await;
        let encoding = request.headers()["accept-encoding"].to_str().unwrap().to_owned();
        let response = Response::builder().header("cache-control", "max-age=60");
        Ok(response
            .header("vary", "accept-encoding")
            .body(proxy::http_cache::body(encoding))
            .unwrap())
    });
    let encodings = ["br", "gzip", "br", "gzip", "br", "gzip"];
    let ask = async |it| rig.get_with("/a", &[("accept-encoding", it)]).await.body;
    let answers = join_all(encodings.map(ask)).await;
    assert_eq!(answers, encodings);
    assert_eq!(rig.asked(), 2);
}

#[tokio::test]
async fn stale_responses_are_validated_in_the_background() {
    let rig = Rig::new(async |request: http::Request<_>| {
        if request.headers().contains_key("if-none-match") {
            return Ok(with_status(304));
        }
        let response = Response::builder().header("etag", "\"a\"");
        let response = response.header("cache-control", "max-age=10, stale-while-revalidate=60");
        Ok(response.body(proxy::http_cache::body("hello")).unwrap())
    });
    rig.get("/a").await;
    rig.pass_seconds(20);
    let stale = rig.get("/a").await;
    assert_eq!((stale.header("cache-status"), rig.asked()), ("roost; hit; ttl=-10", 1));
    while rig.asked() < 2 || rig.get("/a").await.header("age") != "0" {
        tokio::task::yield_now().await;
    }
    let fresh = rig.get("/a").await;
    assert_eq!(
        (fresh.header("cache-status"), &fresh.body[..]),
        ("roost; hit; ttl=10", &b"hello"[..])
    );
    assert_eq!(rig.asked(), 2);
}

#[tokio::test]
async fn requests_for_headers_refresh_whole_responses() {
    let rig = Rig::new(async |request: http::Request<_>| {
        let body = if request.method() == "HEAD" { "" } else { "hello" };
        Ok(with_header("cache-control: max-age=10, stale-while-revalidate=60", body))
    });
    rig.get("/a").await;
    rig.pass_seconds(20);
    let request = http::Request::head("/a").body(proxy::http_cache::empty()).unwrap();
    assert_eq!(rig.serve(request).await.unwrap().headers()["cache-status"], "roost; hit; ttl=-10");
    while rig.get("/a").await.header("cache-status") != "roost; hit; ttl=10" {
        tokio::task::yield_now().await;
    }
    assert_eq!((&rig.get("/a").await.body[..], rig.asked()), (&b"hello"[..], 2));
}

#[tokio::test]
async fn stale_responses_replace_errors_as_far_as_they_permit() {
    // The response's directives, the origin's behaviour, and the expected answer.
    let cases = [
        ("max-age=10", None, Ok(200)),
        ("max-age=10", Some(503), Ok(503)),
        ("max-age=10, stale-if-error=60", Some(503), Ok(200)),
        ("max-age=10, stale-if-error=60", Some(404), Ok(404)),
        ("max-age=10, must-revalidate", None, Err(OriginError::Late)),
    ];
    for (text, then, expected) in cases {
        let is_first = AtomicBool::new(true);
        let rig = Rig::new(move |_| {
            let is_first = is_first.swap(false, Ordering::SeqCst);
            async move {
                if is_first {
                    return Ok(with_header(&format!("cache-control: {text}"), "hello"));
                }
                then.map(with_status).ok_or(OriginError::Late)
            }
        });
        rig.get("/a").await;
        rig.pass_seconds(20);
        let found = rig.serve(get("/a", &[])).await.map(|it| it.status().as_u16());
        assert_eq!(found, expected, "{text}, then {then:?}");
    }
}

#[tokio::test]
async fn failures_reach_all_that_have_waited() {
    let rig = Rig::new(async |_| {
        tokio::task::yield_now().await;
        Err(OriginError::Late)
    });
    let served = join_all((0..10).map(|_| rig.serve(get("/a", &[])))).await;
    assert!(served.into_iter().all(|it| it.unwrap_err() == OriginError::Late));
    assert_eq!((rig.asked(), rig.cache.counts().of(CacheOutcome::Failed)), (1, 10));
}

#[tokio::test]
async fn purges_drop_responses_by_address_and_tag() {
    let rig = Rig::new(async |request: http::Request<_>| {
        let response = Response::builder().header("cache-control", "max-age=60");
        let tag = request.uri().path().trim_start_matches('/').to_owned();
        Ok(response
            .header("cache-tag", format!("all, {tag}"))
            .body(proxy::http_cache::body(""))
            .unwrap())
    });
    let cases = [
        (CachePurge::Address("a.example/a".to_owned()), ["/a"].as_slice()),
        (CachePurge::Address("b.example/a".to_owned()), &[]),
        (CachePurge::Tag("b".to_owned()), &["/b"]),
        (CachePurge::Tag("all".to_owned()), &["/a", "/b", "/c"]),
        (CachePurge::All, &["/a", "/b", "/c"]),
    ];
    for (purge, expected) in cases {
        for path in ["/a", "/b", "/c"] {
            rig.get(path).await;
        }
        rig.cache.purge(purge.clone());
        let mut dropped = Vec::new();
        for path in ["/a", "/b", "/c"] {
            if rig.get(path).await.header("cache-status").contains("miss") {
                dropped.push(path);
            }
        }
        assert_eq!(dropped, expected, "{purge:?}");
    }
}

#[tokio::test]
async fn responses_from_before_a_purge_are_not_stored_after_it() {
    let gate = Arc::new(Semaphore::new(0));
    let held = Arc::clone(&gate);
    let rig = Rig::new(move |_| {
        let held = Arc::clone(&held);
        async move {
            held.acquire().await.unwrap().forget();
            Ok(with_header("cache-control: max-age=60", "old"))
        }
    });
    let purge = async {
        tokio::task::yield_now().await;
        rig.cache.purge(CachePurge::Address("a.example/a".to_owned()));
        gate.add_permits(2);
    };
    let (first, ()) = tokio::join!(rig.get("/a"), purge);
    assert_eq!(
        (first.header("cache-status"), &first.body[..]),
        ("roost; fwd=uri-miss", &b"old"[..])
    );
    rig.get("/a").await;
    assert_eq!(rig.asked(), 2);
}

#[tokio::test]
async fn changes_drop_what_they_make_invalid() {
    let rig = Rig::new(async |request: http::Request<_>| {
        let is_change = request.method() == "POST";
        let header = if is_change { "location: /b" } else { "cache-control: max-age=60" };
        Ok(with_header(header, ""))
    });
    for path in ["/a", "/b", "/c"] {
        rig.get(path).await;
    }
    let request = http::Request::post("/a").body(proxy::http_cache::empty()).unwrap();
    let changed = rig.serve(request).await.unwrap();
    assert_eq!(changed.headers()["cache-status"], "roost; fwd=method");
    let mut found = Vec::new();
    for path in ["/a", "/b", "/c"] {
        found.push(rig.get(path).await.header("cache-status").contains("hit"));
    }
    assert_eq!(found, [false, false, true]);
}

#[tokio::test]
async fn headers_of_one_connection_stay_there() {
    let rig = Rig::new(async |request: http::Request<_>| {
        let names: Vec<_> = request.headers().keys().map(ToString::to_string).collect();
        let response = Response::builder().header("connection", "a").header("a", "1");
        Ok(response.header("b", "2").body(proxy::http_cache::body(names.join(" "))).unwrap())
    });
    let answer = rig.get_with("/a", &[("connection", "c"), ("c", "1"), ("d", "2")]).await;
    let names = |headers: &HeaderMap| headers.keys().map(ToString::to_string).collect::<Vec<_>>();
    assert_eq!(
        (&answer.body[..], names(&answer.headers)),
        (&b"d"[..], vec!["b".into(), "content-length".into(), "cache-status".into()])
    );
}
