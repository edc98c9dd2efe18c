//! `GET /v2/drive/changes`, which waits for changes if the client wants to.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::response::Response;
use axum::routing::MethodFilter;
use cluster::stream::StreamId;
use drive::drive::api::{ChangeLog, Drive, DriveChanges, ListDriveChanges};
use entity::{Problem, Stream};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::middleware::ClientWaitTime;
use gateway::problem::INVALID_INPUT;
use runtime::client::address;
use runtime::follow::StreamReaderEvent;
use tokio::time::{Instant, sleep_until};

use crate::session::{DriveSession, DriveState, json};

pub(crate) const POLL: Adapter =
    Adapter { name: "ListDriveChanges", method: MethodFilter::GET, path: "/v2/drive/changes" };

/// Longest wait, in seconds: below the minute after which proxies give up.
pub(crate) const WAIT_SECONDS_MAX: u64 = 50;

pub(crate) async fn poll(
    stores: Arc<DriveState>,
    request: AdapterRequest,
    _: Body,
) -> Result<Response, Problem> {
    let names = ["cursor", "limit", "path", "share", "wait_seconds"];
    let (session, given) = DriveSession::enter_account(&stores, &request, &names).await?;
    let (share, path) = (session.share, given.get("path")?.unwrap_or_default());
    let mut list =
        ListDriveChanges { share, path, cursor: given.need("cursor")?, limit: given.get("limit")? };
    let wait = given.get("wait_seconds")?.unwrap_or(0);
    if wait > WAIT_SECONDS_MAX {
        return Err(INVALID_INPUT.because(format!("Wait for at most {WAIT_SECONDS_MAX} seconds.")));
    }
    let mut found = session.ask(&list).await?;
    let is_news = |it: &DriveChanges| it.has_more || !it.changes.is_empty();
    if wait == 0 || is_news(&found) {
        return Ok(json(&found));
    }

    // The first event has the stream's position, so no change is missed between the query above and the next.
    let entity = address::<Drive>(&session.drive);
    let events =
        request.gateway.client.follower().read(&StreamId { entity, stream: ChangeLog::TAG });
    let (mut events, began) = (events.map_err(|it| it.problem())?, Instant::now());
    while !is_news(&found) {
        tokio::select! {
            event = events.recv() => match event {
                Some(StreamReaderEvent::Silence) => continue,
                Some(StreamReaderEvent::Begin(_) | StreamReaderEvent::Item(..) | StreamReaderEvent::Gap(_)) => while events.try_recv().is_ok() {},
                None => break,
            },
            () = sleep_until(began + Duration::from_secs(wait)) => break,
            () = request.connection.ended() => break,
        }
        session.verify_login(&request).await?;
        list.cursor = found.next;
        found = session.ask(&list).await?;
    }
    let mut response = json(&found);
    response.extensions_mut().insert(ClientWaitTime(began.elapsed()));
    Ok(response)
}
