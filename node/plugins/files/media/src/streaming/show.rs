//! `GET /video/{video}/{until}-{signature}/…`: what players load, for callers with a valid address who may fetch the video.

use std::sync::Arc;

use crate::uploads::access::{authorize, enter, restrict, viewer_key};
use crate::uploads::{CACHE_TAG, FOR_EVER, ObjectBytes, ascii, read};
use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Uri, header};
use axum::response::Response;
use axum::routing::MethodFilter;
use blobs::{FileStorage, ObjectClient};
use config::{Config, SettingError};
use entity::reply::Content;
use entity::{Operating, Problem, ProblemClass};
use files::media::api::cache_tag;
use files::videos::address::key_subject;
use files::videos::api::{
    LocatePart, Part, ReadTracks, ReadVideo, TrackList, VideoId, VideoState, VideoView,
};
use files::videos::coordinates::without_coordinates;
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::admission::Pass;
use gateway::answer::content;
use gateway::authentication::NOTHING;
use gateway::part::{self, Mount, OpenError};
use gateway::problem::{INTERNAL, NOT_FOUND, respond};
use moderation::moderation::api::video_audience;
use proxy::EdgeCache;

use crate::streaming::path::{SignedPath, VideoResource};
use crate::streaming::{dash, description, master, playlist, previews};

/// Shows videos.
pub(crate) const SHOW: Adapter =
    Adapter { name: "ShowVideo", method: MethodFilter::GET, path: "/video/{video}/{key}/{*part}" };

/// The address of a video was altered, or has ended.
pub(crate) const ADDRESS_INVALID: ProblemClass =
    ProblemClass { status: 403, code: "video_address_invalid" };

/// No rendition is whole yet, or none will ever be.
pub(crate) const NOT_PLAYABLE: ProblemClass =
    ProblemClass { status: 404, code: "video_not_playable" };

/// What lists tracks while more of them are made. A viewer who begins a little later gets more.
const FOR_SECONDS: HeaderValue = HeaderValue::from_static("public, max-age=5");

/// What a request is for.
#[derive(Clone, Copy)]
struct PlaybackRequest {
    video: VideoId,
    resource: VideoResource,
}

/// HLS and DASH. It needs the [`ObjectClient`] and the [`EdgeCache`].
#[derive(Debug)]
pub struct Streaming;

/// State shared by all playback requests.
struct StreamingState {
    storage: FileStorage,
    cache: Arc<EdgeCache>,
}

impl part::Part for Streaming {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let storage = FileStorage::new(node.need::<ObjectClient>());
        node.adapter(SHOW, &Arc::new(StreamingState { storage, cache: node.need() }), serve);
        description::describe(&mut node.description);
        Ok(())
    }
}

async fn serve(
    videos: Arc<StreamingState>,
    request: AdapterRequest,
    _: Body,
) -> Result<Response, Problem> {
    let AdapterRequest { gateway, head, .. } = &request;
    let path = SignedPath::read(head.uri.path());
    let key = path.and_then(|it| viewer_key(&request, it.key, &key_subject(it.video)));
    let now = gateway.driver.ports.clock.now();
    let path = path.filter(|it| key.is_some() || it.is_valid(&gateway.driver.signer, now));
    let mut pass = enter(&request, key).await?;
    let (wanted, cached) = admit(path, head)?;
    let rule = |cx: &mut Operating<'_>| {
        let view = cx.ask_many_recent([(wanted.video, ReadVideo {})])?.remove(0)?;
        video_audience(&view, cx)
    };
    let audience = authorize(&mut pass, &head.headers, rule).await?;

    let origin = Arc::new((Arc::clone(&videos), pass));
    let fetch = move |request: Request| {
        let origin = Arc::clone(&origin);
        async move {
            let ((videos, pass), (head, _)) = (&*origin, request.into_parts());
            let shown = attempt(&videos.storage, pass, wanted, &head.headers).await;
            shown.unwrap_or_else(|problem| respond(&problem, pass.trace()))
        }
    };
    let served = videos.cache.serve(cached, fetch).await;
    let served =
        served.map_err(|error| INTERNAL.because(format!("The video was not read: {error}")));
    Ok(restrict(served?, audience, &head.headers))
}

/// Reads a valid address, and yields the request as the cache sees it: without what differs between viewers.
fn admit(
    path: Option<SignedPath<'_>>,
    head: &Parts,
) -> Result<(PlaybackRequest, Request), Problem> {
    let path = path.ok_or_else(|| {
        ADDRESS_INVALID.because(
            "The address of the video is wrong or no longer valid; ask GET /v2/videos/{video} for a new one.",
        )
    })?;
    let resource = VideoResource::read(path.rest).ok_or_else(|| NOT_FOUND.because(NOTHING))?;
    let mut request = Request::new(Body::empty());
    request.method_mut().clone_from(&head.method);
    *request.uri_mut() = Uri::try_from(path.cached()).expect("it is a part of a path");
    for name in [header::IF_NONE_MATCH, header::IF_RANGE, header::RANGE] {
        request.headers_mut().extend(head.headers.get(&name).map(|it| (name, it.clone())));
    }
    Ok((PlaybackRequest { video: path.video, resource }, request))
}

async fn attempt(
    storage: &FileStorage,
    pass: &Pass,
    PlaybackRequest { video, resource }: PlaybackRequest,
    asked: &HeaderMap,
) -> Result<Response, Problem> {
    let mut described = HeaderMap::new();
    // The cache drops it when the file is deleted.
    described.insert(CACHE_TAG, ascii(&cache_tag(video.0)));
    described.insert(header::CONTENT_TYPE, HeaderValue::from_static(resource.media_type()));
    if let VideoResource::Stored(part) = resource {
        described.insert(header::CACHE_CONTROL, FOR_EVER);
        return stored(storage, pass, (video, part), asked, described).await;
    }
    let known = pass.run(|cx| {
        // In this order: the tracks are complete if the video was ready before.
        let view = cx.ask(&video, &ReadVideo {})??;
        Ok((view, cx.ask(&video, &ReadTracks {})??))
    });
    let (view, tracks) = known.await?;
    let text = text(resource, &view, &tracks)?;
    let cache_control = match view.state {
        VideoState::Ready => FOR_EVER,
        // What is missing may still be made.
        VideoState::Waiting
        | VideoState::Processing
        | VideoState::Failed
        | VideoState::Cancelled => FOR_SECONDS,
    };
    described.insert(header::CACHE_CONTROL, cache_control);
    let mut response = content(asked, Content { bytes: text.into() }, resource.media_type())?;
    response.headers_mut().extend(described);
    Ok(response)
}

/// What is computed from the tracks of a video.
fn text(resource: VideoResource, view: &VideoView, tracks: &TrackList) -> Result<String, Problem> {
    let nothing = || NOT_FOUND.because(NOTHING);
    if tracks.renditions.is_empty() {
        let detail = "The video cannot be watched yet; GET /v2/videos/{video} says how far it is.";
        return Err(NOT_PLAYABLE.because(detail));
    }
    Ok(match resource {
        VideoResource::Master => master::master(tracks),
        VideoResource::Manifest => dash::manifest(tracks),
        VideoResource::Rendition(number) => {
            let found = tracks.renditions.iter().find(|it| it.number == number);
            playlist::playlist(&found.ok_or_else(nothing)?.track)
        }
        VideoResource::Sound(number) => {
            let found = tracks.sounds.iter().find(|it| it.number == number);
            playlist::playlist(&found.ok_or_else(nothing)?.track)
        }
        VideoResource::Captions(number) => {
            let is_there = tracks.captions.iter().any(|it| it.0 == number);
            is_there
                .then(|| playlist::captions_playlist(number, tracks.duration_ms))
                .ok_or_else(nothing)?
        }
        VideoResource::Previews => {
            previews::cues(view.previews.as_ref().ok_or_else(nothing)?, tracks.duration_ms)
        }
        VideoResource::Stored(_) => return Err(nothing()),
    })
}

/// A range of an object.
async fn stored(
    storage: &FileStorage,
    pass: &Pass,
    (video, part): (VideoId, Part),
    asked: &HeaderMap,
    described: HeaderMap,
) -> Result<Response, Problem> {
    let located = pass.run(|cx| Ok(cx.ask(&video, &LocatePart { part })??)).await?;
    let found =
        storage.find(located.owner, located.task.object_key(video, located.attempt)).await?;
    let range = located.from..located.from + located.bytes;
    let found = found.filter(|it| range.end <= it.size());
    let found = found.ok_or_else(|| NOT_FOUND.because("This part of the video was deleted."))?;
    let bytes = if matches!(part, Part::Captions(_)) {
        // Filtered here and not when they are made, so that it holds for videos of every release.
        let captions = read(storage, &found, range).await?;
        let captions = without_coordinates(&String::from_utf8_lossy(&captions));
        ObjectBytes::made(captions.into(), found.version(), described)
    } else {
        ObjectBytes::of(storage.clone(), found, range, described)
    };
    bytes.respond(asked, pass.trace()).await
}
