//! Limits of memory and disk.

use std::fs;

use futures::stream;
use http::{Request, Response};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use proxy::http_cache::{CacheBody, OriginError};

use crate::rig::{Answer, Rig, disk, get, next, with_header};

#[tokio::test]
async fn memory_has_a_limit_and_keeps_what_is_used() {
    let rig = Rig::new(async |_| Ok(with_header("cache-control: max-age=60", vec![0; 10_000])));
    for number in 0..500 {
        rig.get(&format!("/{number}")).await;
        rig.get("/used").await;
        assert!(rig.cache.counts().memory_bytes <= 1_000_000);
    }
    let counts = rig.cache.counts();
    assert!(counts.memory_bytes > 900_000 && counts.entries > 80, "{counts:?}");
    assert_eq!(rig.asked(), 501);
}

#[tokio::test]
async fn disk_has_a_limit_and_files_are_deleted() {
    let space = disk("limit", 20_000_000);
    let folder = space.folder.clone();
    let rig = Rig::with(Some(space), async |_| {
        Ok(with_header("cache-control: max-age=60", vec![7; 2_000_000]))
    });
    for number in 0..30 {
        assert_eq!(rig.get(&format!("/{number}")).await.body.len(), 2_000_000);
        assert!(rig.cache.counts().disk_bytes <= 20_000_000);
    }
    assert_eq!(rig.get("/29").await.header("cache-status"), "roost; hit; ttl=60");
    let files = fs::read_dir(&folder).unwrap().count() as u64;
    assert_eq!((files, rig.cache.counts().entries), (10, 10));
    rig.cache.free_disk(3_000_000);
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 8);
    rig.cache.purge(proxy::http_cache::CachePurge::All);
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 0);
}

const PIECES: usize = 200;

/// A response of 20 MB without `Content-Length`.
async fn endless(_: Request<CacheBody>) -> Result<Response<CacheBody>, OriginError> {
    let pieces = (0..PIECES).map(|_| Ok(Frame::data(vec![1; 100_000].into())));
    let response = Response::builder().header("cache-control", "max-age=60");
    Ok(response.body(StreamBody::new(stream::iter(pieces)).boxed_unsync()).unwrap())
}

#[tokio::test]
async fn slow_clients_of_large_bodies_do_not_hold_up_others() {
    let rig = Rig::new(endless);
    let (slow, fast) = tokio::join!(rig.serve(get("/a", &[])), rig.serve(get("/a", &[])));
    assert_eq!(Answer::read(fast.unwrap()).await.body.len(), PIECES * 100_000);
    let error = slow.unwrap().into_body().collect().await.unwrap_err();
    assert_eq!(error.to_string(), "the client was too slow for a large body");
    assert_eq!(rig.asked(), 1);
}

#[tokio::test]
async fn bodies_too_large_for_the_cache_pass_through() {
    let rig = Rig::new(endless);
    let mut response = rig.serve(get("/a", &[])).await.unwrap();
    let mut bytes = 0;
    while bytes < PIECES * 100_000 {
        bytes += next(&mut response).await.len();
        assert!(rig.cache.counts().memory_bytes <= 1_000_000);
    }
    assert!(response.body_mut().frame().await.is_none());
    assert_eq!(rig.cache.counts().entries, 0);
}
