//! Follower of the purges that operators order: every node drops the responses as a purge arrives.

use std::sync::Arc;
use std::time::Duration;

use axum::http::Uri;
use cluster::stream::{PAGE_ITEMS_MAX, StreamId};
use entity::{Address, Data, Key, Kind, Offset, Stream};
use files::purges::Purges;
use files::purges::api::{PURGES_MAX, Purge as Ordered, PurgeLogId, PurgeLogs, Target};
use runtime::client::Client;
use runtime::follow::Event;

use crate::edge_cache::site;
use crate::http_cache::{HttpCache, Purge};
use crate::routes::host_name;
use crate::shared::SharedCache;

/// Before the stream is followed again.
const RETRY: Duration = Duration::from_millis(200);

/// Drops what operators purge, until the node ends.
///
/// The shared cache learns of a purge first, or a request in between would bring the response back from there.
pub(crate) async fn follow(client: Client, cache: HttpCache, shared: Option<Arc<SharedCache>>) {
    let context = client.router().peers().context().clone();
    let entity = Address { kind: PurgeLogs::TAG, key: PurgeLogId::ONLY.to_bytes() };
    let stream = StreamId { entity, stream: Purges::TAG };
    let mut known: Option<Offset> = None;
    loop {
        // While the node does not know the cluster there is nothing to follow.
        if let Ok(mut events) = client.follower().read_changes(&stream) {
            while let Some(event) = events.recv().await {
                match event {
                    Event::Item(at, item) => {
                        known = Some(at);
                        let purges = purges(&item);
                        if let Some(shared) = &shared {
                            shared.invalidations.with(|it| it.purge(at, &purges));
                        }
                        for purge in purges {
                            cache.purge(purge);
                        }
                    }
                    // Purges may have been missed since the last one that is known.
                    Event::Begin(at) | Event::Gap(at) => {
                        if known != Some(at)
                            && let Some(shared) = &shared
                        {
                            let history = history(&client, &stream, at).await;
                            shared.invalidations.with(|it| it.resume(at, &history));
                        }
                        // A node that starts has missed nothing if the log is empty.
                        if known.unwrap_or(Offset(0)) != at {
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

/// The purges up to `last` that the log still has. With them a node can use shared entries from before its start.
async fn history(client: &Client, stream: &StreamId, last: Offset) -> Vec<(Offset, Vec<Purge>)> {
    let (mut history, mut from) = (Vec::new(), Offset(last.0.saturating_sub(PURGES_MAX) + 1));
    while from <= last {
        let page = client.follower().page(stream, from, PAGE_ITEMS_MAX).await;
        let page = page.inspect_err(|failure| {
            tracing::warn!(%failure, "reading the purge log failed; ignoring older shared cache entries");
        });
        let items = page.map_or_default(|it| it.items);
        let Some((end, _)) = items.last() else { break };
        from = Offset(end.0 + 1);
        let items = items.iter().filter(|(at, _)| *at <= last);
        history.extend(items.map(|(at, item)| (*at, purges(item))));
    }
    history
}

/// What an item of the log drops.
fn purges(item: &[u8]) -> Vec<Purge> {
    match Ordered::decode(item).map(|it| it.target) {
        Ok(Target::Url(url)) => addresses(&url).into_iter().map(Purge::Address).collect(),
        Ok(Target::Tag(tag)) => vec![Purge::Tag(tag)],
        // What a later release has written may mean anything.
        Ok(Target::All) | Err(_) => vec![Purge::All],
    }
}

/// The addresses by which the cache stores responses of a URL: those of an upstream begin with its site, others with
/// their paths.
pub fn addresses(url: &str) -> Vec<String> {
    let url = url.split('#').next().unwrap_or_default();
    // Nothing is stored for what is no URL.
    let Ok(uri) = url.parse::<Uri>() else { return Vec::new() };
    let path = uri.path_and_query().map_or("/", |it| it.as_str());
    let host = uri.authority().map(|it| host_name(it.as_str()));
    let sites = host.iter().flat_map(|host| ["http", "https"].map(|it| site(it, host)));
    sites.chain([String::new()]).map(|it| it + path).collect()
}
