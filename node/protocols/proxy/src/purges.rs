//! Follower of the purges that operators order: every node drops the responses as a purge arrives.

use std::time::Duration;

use axum::http::Uri;
use cluster::stream::StreamId;
use entity::{Address, Data, Key, Kind, Offset, Stream};
use files::purges::Purges;
use files::purges::api::{Purge as Ordered, PurgeLogId, PurgeLogs, Target};
use http_cache::{Cache, Purge};
use runtime::client::Client;
use runtime::follow::Event;

use crate::edge_cache::site;
use crate::upstreams::Upstreams;

/// Before the stream is followed again.
const RETRY: Duration = Duration::from_millis(200);

/// Drops what operators purge, until the node ends.
pub(crate) async fn follow(client: Client, cache: Cache, upstreams: Upstreams) {
    let context = client.router().peers().context().clone();
    let entity = Address { kind: PurgeLogs::TAG, key: PurgeLogId::ONLY.to_bytes() };
    let stream = StreamId { entity, stream: Purges::TAG };
    let mut known: Option<Offset> = None;
    loop {
        // While the node does not know the cluster there is nothing to follow.
        if let Ok(mut events) = client.follower().read(&stream) {
            while let Some(event) = events.recv().await {
                match event {
                    Event::Item(at, item) => {
                        known = Some(at);
                        // What a later release has written may mean anything.
                        let ordered = Ordered::decode(&item).map(|it| it.target);
                        for purge in ordered.map_or(vec![Purge::All], |it| purges(it, &upstreams)) {
                            cache.purge(purge);
                        }
                    }
                    // Purges may have been missed since the last one that is known.
                    Event::Begin(at) | Event::Gap(at) => {
                        if known != Some(at) {
                            cache.purge(Purge::All);
                        }
                        known = Some(at);
                    }
                    Event::Silence => {}
                }
            }
        }
        context.sleep(RETRY).await;
    }
}

fn purges(target: Target, upstreams: &Upstreams) -> Vec<Purge> {
    match target {
        Target::Url(url) => addresses(&url, upstreams).into_iter().map(Purge::Address).collect(),
        Target::Tag(tag) => vec![Purge::Tag(tag)],
        Target::All => vec![Purge::All],
    }
}

/// The addresses by which the cache stores responses of a URL: those of an upstream begin with its site, others with
/// their paths.
fn addresses(url: &str, upstreams: &Upstreams) -> Vec<String> {
    let url = url.split('#').next().unwrap_or_default();
    // Nothing is stored for what is no URL.
    let Ok(uri) = url.parse::<Uri>() else { return Vec::new() };
    let path = uri.path_and_query().map_or("/", |it| it.as_str());
    match uri.authority().and_then(|it| upstreams.find(it.as_str())) {
        Some((host, _)) => ["http", "https"].map(|it| site(it, host) + path).into(),
        None => vec![path.to_owned()],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_addresses_of_the_cache() {
        let table = "host = \"img.example\"\nurl = \"http://10.0.0.7\"";
        let upstreams =
            Upstreams::read(&config::Config::default().with_table("upstreams", table)).unwrap();
        let cases = [
            (
                "https://IMG.example:8080/a?b=c#d",
                &["http://img.example/a?b=c", "https://img.example/a?b=c"][..],
            ),
            ("http://img.example", &["http://img.example/", "https://img.example/"]),
            ("https://example.com/media/a", &["/media/a"]),
            ("/media/a", &["/media/a"]),
            ("/a b", &[]),
        ];
        for (url, expected) in cases {
            assert_eq!(addresses(url, &upstreams), expected, "{url}");
        }
    }
}
