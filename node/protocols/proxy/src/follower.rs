//! Follower of the upstreams that operators set. While they cannot be read, those that were known before hold.

use std::sync::Arc;
use std::time::Duration;

use cluster::request::Answer;
use cluster::stream::StreamId;
use entity::operation::Request;
use entity::registry::Outcome;
use entity::{Address, Caller, Data, Key, Kind, Offset, Query, Release, Stream};
use runtime::client::Client;
use runtime::follow::Event;
use upstreams::upstreams::api::{
    CatalogId, Catalogs, ListUpstreams, UpstreamChanges, UpstreamList,
};

use crate::forward::ReverseProxy;

/// Before the stream is followed, or the catalog asked, again.
const RETRY: Duration = Duration::from_millis(200);

/// Applies each change, until the node ends.
pub(crate) async fn follow(proxy: Arc<ReverseProxy>) {
    let client = &proxy.node.client;
    let context = client.router().peers().context();
    let stream = StreamId { entity: catalog(), stream: UpstreamChanges::TAG };
    let mut known = Offset(0);
    loop {
        // While the node does not know the cluster there is nothing to follow.
        if let Ok(mut events) = client.follower().read(&stream) {
            while let Some(event) = events.recv().await {
                let (Event::Begin(at) | Event::Gap(at) | Event::Item(at, _)) = event else {
                    continue;
                };
                while known != at {
                    if let Some(list) = read(client).await {
                        proxy.configure(list.upstreams);
                        known = at;
                    } else {
                        context.sleep(RETRY).await;
                    }
                }
            }
        }
        context.sleep(RETRY).await;
    }
}

pub(crate) fn catalog() -> Address {
    Address { kind: Catalogs::TAG, key: CatalogId::ONLY.to_bytes() }
}

async fn read(client: &Client) -> Option<UpstreamList> {
    let body = ListUpstreams {}.encoded(Release::NEWEST);
    let request = Request { to: catalog(), tag: ListUpstreams::TAG, body };
    let answer = client.ask(Caller::Anyone, vec![request]).await.pop();
    let list = match &answer {
        Some(Answer::Outcome(Outcome::Reply(bytes))) => UpstreamList::decode(bytes).ok(),
        _ => None,
    };
    if list.is_none() {
        tracing::warn!(?answer, "reading the upstreams failed; the known ones stay");
    }
    list
}
