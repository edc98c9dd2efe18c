//! Blocks of one's own drive, many in one request: for clients that cut files themselves.

use std::sync::Arc;

use axum::body::Body;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use bytes::{Buf, Bytes, BytesMut};
use drive::drive::api::{BLOCK_BYTES_MAX, BlobRange, ContentLocation, HASHES_MAX, LocateContent};
use entity::Problem;
use futures::{StreamExt, TryStreamExt, stream};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::problem::{INVALID_INPUT, RANGE_NOT_SATISFIABLE};
use serde::Deserialize;

use crate::content::incomplete;
use crate::session::{DriveQuery, DriveSession, DriveState};

pub(crate) const SEND: Adapter =
    Adapter { name: "SendDriveBlocks", method: MethodFilter::POST, path: "/v2/drive/blocks" };

pub(crate) const FETCH: Adapter =
    Adapter { name: "FetchDriveRanges", method: MethodFilter::POST, path: "/v2/drive/ranges" };

/// Longest body with blocks, in bytes. It is held in memory.
pub(crate) const BODY_BYTES_MAX: u64 = 16 << 20;

/// Most ranges of one request. As JSON they fit into a body of the default size.
pub(crate) const RANGES_MAX: usize = 400;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BlockRangesRequest {
    ranges: Vec<LocateContent>,
}

pub(crate) async fn receive(
    stores: Arc<DriveState>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let session = DriveSession::enter(&stores, &request, None).await?;
    DriveQuery::of(&request, &[])?;
    let body = media::uploads::pieces(body, BODY_BYTES_MAX).try_fold(
        BytesMut::new(),
        |mut all, it| async move {
            all.extend_from_slice(&it);
            Ok(all)
        },
    );
    session.store(frames(body.await.map_err(|it| incomplete(&it))?.freeze())?).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

fn frames(mut body: Bytes) -> Result<Vec<Bytes>, Problem> {
    let mut blocks = Vec::new();
    while !body.is_empty() {
        let length = body.try_get_u32().map_or(0, |it| it as usize);
        if !(1..=BLOCK_BYTES_MAX.min(body.len())).contains(&length) || blocks.len() == HASHES_MAX {
            return Err(INVALID_INPUT.because(format!(
                "Send at most {HASHES_MAX} blocks of 1 to {BLOCK_BYTES_MAX} bytes, each behind its length as 4 bytes, big-endian."
            )));
        }
        blocks.push(body.split_to(length));
    }
    Ok(blocks)
}

pub(crate) async fn send(
    stores: Arc<DriveState>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let session = DriveSession::enter(&stores, &request, None).await?;
    DriveQuery::of(&request, &[])?;
    let wrong = |error| INVALID_INPUT.because(format!("The body names no ranges: {error}."));
    let BlockRangesRequest { ranges } =
        serde_json::from_slice(&request.read(body).await?).map_err(wrong)?;
    let is_fine = |it: &LocateContent| {
        it.to.checked_sub(it.from).is_some_and(|it| it <= BLOCK_BYTES_MAX as u64)
    };
    if ranges.len() > RANGES_MAX || !ranges.iter().all(is_fine) {
        return Err(INVALID_INPUT.because(format!(
            "Ask for at most {RANGES_MAX} ranges of 0 to {BLOCK_BYTES_MAX} bytes."
        )));
    }
    let found = session.pass.run_anew(async |cx| {
        let answers = cx.ask_many(ranges.iter().map(|it| (session.drive, *it))).await?;
        Ok(answers.into_iter().collect::<Result<Vec<_>, _>>()?)
    });

    let (mut all, mut scanned) = (Vec::<BlobRange>::new(), None);
    for (range, ContentLocation { size, verdict, pieces }) in ranges.iter().zip(found.await?) {
        if range.to > size {
            return Err(
                RANGE_NOT_SATISFIABLE.because(format!("{} has {size} bytes.", range.content))
            );
        }
        if scanned.replace(range.content) != Some(range.content) {
            session.check_scanned(range.content, size, verdict).await?;
        }
        for piece in pieces {
            match all.last_mut() {
                Some(last) if (last.blob, last.to) == (piece.blob, piece.from) => {
                    last.to = piece.to;
                }
                _ => all.push(piece),
            }
        }
    }
    let length: u64 = ranges.iter().map(|it| it.to - it.from).sum();
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
        (header::CONTENT_LENGTH, length.to_string()),
    ];
    Ok((headers, Body::from_stream(session.read_pieces(stream::iter(all).map(Ok)))).into_response())
}
