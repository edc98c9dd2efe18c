//! Bodies that arrive while clients read them.

use std::sync::Arc;

use futures::FutureExt;
use futures::stream::once;
use http::Response;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use proxy::http_cache::OriginError;
use tokio::sync::{Mutex, Semaphore};

use crate::rig::{Answer, Pipe, Rig, disk, get, next, piped, send, with_header, with_status};

/// A cache in front of one response whose body the test sends.
fn streaming(name: &str, header: &'static str) -> (Rig, Pipe) {
    let (pipe, body) = piped();
    let body = Arc::new(Mutex::new(Some(body)));
    let origin = move |_| {
        let body = Arc::clone(&body);
        async move {
            let body = body.lock().await.take().ok_or(OriginError::Late)?;
            let (name, value) = header.split_once(": ").unwrap();
            let response = Response::builder().header("cache-control", "max-age=60");
            Ok(response.header(name, value).body(body).unwrap())
        }
    };
    (Rig::with(Some(disk(name, 80_000_000)), origin), pipe)
}

#[tokio::test]
async fn clients_read_a_body_while_it_arrives() {
    let (rig, mut pipe) = streaming("arriving", "a: b");
    let mut first = rig.serve(get("/a", &[])).await.unwrap();
    let mut second = rig.serve(get("/a", &[])).await.unwrap();
    send(&mut pipe, "one").await;
    assert_eq!([next(&mut first).await, next(&mut second).await], ["one", "one"]);
    send(&mut pipe, "two").await;
    assert_eq!(next(&mut first).await, "two");
    drop(pipe);
    assert!(first.body_mut().frame().await.is_none());
    assert_eq!(Answer::read(second).await.body, "two");
    assert_eq!(rig.get("/a").await.body, "onetwo");
    assert_eq!(rig.asked(), 1);
}

#[tokio::test]
async fn clients_that_go_or_do_not_read_hold_up_no_others() {
    let (rig, mut pipe) = streaming("slow", "a: b");
    let gone = rig.serve(get("/a", &[])).await.unwrap();
    let slow = rig.serve(get("/a", &[])).await.unwrap();
    let fast = rig.serve(get("/a", &[])).await.unwrap();
    drop(gone);
    // Longer than what is kept in memory.
    let sending = async {
        for at in 0..50_u8 {
            send(&mut pipe, vec![at; 100_000]).await;
        }
        drop(pipe);
    };
    let (fast, ()) = tokio::join!(Answer::read(fast), sending);
    assert_eq!(fast.body.len(), 5_000_000);
    assert_eq!(Answer::read(slow).await.body, fast.body);
    assert_eq!(rig.get("/a").await.body, fast.body);
    let counts = rig.cache.counts();
    assert!(counts.memory_bytes < 10_000 && counts.disk_bytes == 5_000_000, "{counts:?}");
}

#[tokio::test]
async fn incomplete_bodies_are_not_stored() {
    let (rig, mut pipe) = streaming("broken", "a: b");
    let mut response = rig.serve(get("/a", &[])).await.unwrap();
    send(&mut pipe, "one").await;
    assert_eq!(next(&mut response).await, "one");
    pipe.try_send(Err("gone")).unwrap();
    assert!(response.body_mut().frame().await.unwrap().is_err());
    assert_eq!(rig.serve(get("/a", &[])).await.unwrap_err(), OriginError::Late);
    assert_eq!(rig.cache.counts().entries, 0);
}

#[tokio::test]
async fn ranges_are_served_while_the_whole_arrives() {
    let (rig, mut pipe) = streaming("ranges", "content-length: 6");
    let mut part = rig.serve(get("/a", &[("range", "bytes=1-3")])).await.unwrap();
    assert_eq!(
        (part.status().as_u16(), &part.headers()["content-range"]),
        (206, &"bytes 1-3/6".parse().unwrap())
    );
    assert!(part.body_mut().frame().now_or_never().is_none());
    send(&mut pipe, "012").await;
    assert_eq!(next(&mut part).await, "12");
    send(&mut pipe, "345").await;
    drop(pipe);
    assert_eq!(Answer::read(part).await.body, "3");
    let last = rig.get_with("/a", &[("range", "bytes=-2")]).await;
    assert_eq!((last.status, &last.body[..], rig.asked()), (206, &b"45"[..], 1));
}

#[tokio::test]
async fn ranges_far_ahead_come_from_the_origin_if_it_has_ranges() {
    const BYTES: usize = 10_000_000;
    for has_ranges in [true, false] {
        let is_range_asked = Arc::new(Semaphore::new(0));
        let origin = move |request: http::Request<_>| {
            let is_range_asked = Arc::clone(&is_range_asked);
            async move {
                if request.headers().contains_key("range") {
                    is_range_asked.add_permits(1);
                    return Ok(with_status(if has_ranges { 206 } else { 200 }));
                }
                let bytes = async move {
                    is_range_asked.acquire().await.unwrap().forget();
                    Ok(Frame::data(vec![1; BYTES].into()))
                };
                let body = StreamBody::new(once(bytes)).boxed_unsync();
                let response = Response::builder().header("cache-control", "max-age=60");
                Ok(response.header("content-length", BYTES).body(body).unwrap())
            }
        };
        let rig = Rig::with(Some(disk("ahead", 80_000_000)), origin);
        let part = rig.get_with("/a", &[("range", "bytes=-5")]).await;
        assert_eq!((part.status, part.body.len()), (206, if has_ranges { 0 } else { 5 }));
        assert_eq!((rig.get("/a").await.body.len(), rig.asked()), (BYTES, 2));
    }
}

#[tokio::test]
async fn ranges_of_responses_that_are_not_stored_come_from_the_origin() {
    let rig = Rig::new(async |request: http::Request<_>| {
        let has_range = request.headers().contains_key("range");
        let mut response =
            with_header("cache-control: no-store", if has_range { "1" } else { "012" });
        *response.status_mut() = if has_range { 206 } else { 200 }.try_into().unwrap();
        Ok(response)
    });
    for asked in [2, 3] {
        let part = rig.get_with("/a", &[("range", "bytes=1-1")]).await;
        assert_eq!((part.status, &part.body[..], rig.asked()), (206, &b"1"[..], asked));
    }
}
