//! Follower of the upstreams that operators set. While they cannot be read, those that were known before hold.

use std::sync::Arc;

use cluster::request::Answer;
use cluster::stream::StreamId;
use edge::upstreams::api::{
    CatalogId, Catalogs, ListUpstreams, ProxyRoute, UpstreamChanges, UpstreamList,
};
use entity::operation::Request;
use entity::registry::Outcome;
use entity::{Address, Caller, Data, Key, Kind, Query, Release, Stream};
use gateway::changes::{Loaded, on_change};
use runtime::client::Client;

use crate::forward::ReverseProxy;

/// Applies each change, until the node ends.
pub(crate) async fn follow(proxy: Arc<ReverseProxy>) {
    let client = &proxy.node.client;
    let stream = StreamId { entity: catalog(), stream: UpstreamChanges::TAG };
    let load = || async {
        let Some(UpstreamList { upstreams }) = read(client).await else { return Loaded::Failed };
        let is_locked =
            upstreams.iter().flat_map(|it| &it.upstream.routes).any(ProxyRoute::is_locked);
        proxy.configure(upstreams);
        if is_locked { Loaded::Locked } else { Loaded::Whole }
    };
    on_change(client, stream, load).await;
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
