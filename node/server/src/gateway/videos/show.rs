//! `GET /video/{video}/{until}-{signature}/…`: what players load, for everyone who has an address that is still valid.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Uri, header};
use axum::response::Response;
use axum::routing::MethodFilter;
use entity::reply::Content;
use entity::{Caller, Operating, Problem, ProblemClass, Stop};
use files::media::api::cache_tag;
use files::videos::api::{
    LocatePart, Part, ReadTracks, ReadVideo, TrackList, VideoId, VideoState, VideoView,
};
use futures::FutureExt;

use super::super::Gateway;
use super::super::adapter::{Adapter, AdapterRequest};
use super::super::answer::content;
use super::super::authentication::NOTHING;
use super::super::driver::Drive;
use super::super::envelope::Arrival;
use super::super::media::{CACHE_TAG, FOR_EVER, ObjectBytes, ascii, storage};
use super::super::problem::{INTERNAL, NOT_FOUND, respond};
use super::path::{Resource, SignedPath};
use super::{dash, master, playlist, previews};

/// Shows videos.
pub(crate) const SHOW: Adapter = Adapter {
    name: "ShowVideo",
    method: MethodFilter::GET,
    path: "/video/{video}/{key}/{*part}",
    serve: |request, _| serve(request).boxed(),
};

/// The address of a video was altered, or has ended.
const ADDRESS_INVALID: ProblemClass = ProblemClass { status: 403, code: "video_address_invalid" };

/// No rendition is whole yet, or none will ever be.
const NOT_PLAYABLE: ProblemClass = ProblemClass { status: 404, code: "video_not_playable" };

/// What lists tracks while more of them are made. Whoever begins to watch a little later gets more.
const FOR_SECONDS: HeaderValue = HeaderValue::from_static("public, max-age=5");

/// What a request is for.
#[derive(Clone, Copy)]
struct Wanted {
    video: VideoId,
    resource: Resource,
}

async fn serve(request: AdapterRequest) -> Response {
    let AdapterRequest { gateway, arrival, head, .. } = request;
    let (wanted, request) = match admit(&gateway, &head) {
        Ok(admitted) => admitted,
        Err(problem) => return respond(&problem, arrival.trace),
    };
    let origin = Arc::clone(&gateway);
    let fetch = move |request: Request| {
        let gateway = Arc::clone(&origin);
        async move {
            let shown = attempt(&gateway, arrival, wanted, request.headers()).await;
            shown.unwrap_or_else(|problem| respond(&problem, arrival.trace))
        }
    };
    let served = gateway.edge.serve(request, fetch).await;
    served.unwrap_or_else(|error| {
        respond(&INTERNAL.because(format!("The video was not read: {error}")), arrival.trace)
    })
}

/// Checks the address, and yields the request as the cache sees it: without what differs between viewers.
fn admit(gateway: &Gateway, head: &Parts) -> Result<(Wanted, Request), Problem> {
    let now = gateway.driver.ports.clock.now();
    let path = SignedPath::read(head.uri.path());
    let path = path.filter(|it| it.is_valid(&gateway.driver.signer, now)).ok_or_else(|| {
        ADDRESS_INVALID.because(
            "The address of the video is wrong or no longer valid; ask GET /v1/videos/{video} for a new one.",
        )
    })?;
    let resource = Resource::read(path.rest).ok_or_else(|| NOT_FOUND.because(NOTHING))?;
    let mut request = Request::new(Body::empty());
    request.method_mut().clone_from(&head.method);
    *request.uri_mut() = Uri::try_from(path.cached()).expect("it is a part of a path");
    for name in [header::IF_NONE_MATCH, header::IF_RANGE, header::RANGE] {
        request.headers_mut().extend(head.headers.get(&name).map(|it| (name, it.clone())));
    }
    Ok((Wanted { video: path.video, resource }, request))
}

async fn attempt(
    gateway: &Gateway,
    arrival: Arrival,
    Wanted { video, resource }: Wanted,
    asked: &HeaderMap,
) -> Result<Response, Problem> {
    let mut described = HeaderMap::new();
    // The cache drops it when the file is deleted.
    described.insert(CACHE_TAG, ascii(&cache_tag(video.0)));
    described.insert(header::CONTENT_TYPE, HeaderValue::from_static(resource.media_type()));
    if let Resource::Stored(part) = resource {
        described.insert(header::CACHE_CONTROL, FOR_EVER);
        return stored(gateway, arrival, (video, part), asked, described).await;
    }
    let known = run(gateway, arrival, |cx| {
        // In this order: the tracks are complete if the video was ready before.
        let view = cx.ask(&video, &ReadVideo {})??;
        Ok((view, cx.ask(&video, &ReadTracks {})??))
    });
    let (view, tracks) = known.await?;
    let text = text(resource, &view, &tracks)?;
    let lasting = match view.state {
        VideoState::Ready => FOR_EVER,
        // What is missing may still be made.
        VideoState::Waiting
        | VideoState::Processing
        | VideoState::Failed
        | VideoState::Cancelled => FOR_SECONDS,
    };
    described.insert(header::CACHE_CONTROL, lasting);
    let mut response = content(asked, Content { bytes: text.into() }, resource.media_type())?;
    response.headers_mut().extend(described);
    Ok(response)
}

async fn run<T>(
    gateway: &Gateway,
    Arrival { deadline, trace, .. }: Arrival,
    operation: impl Fn(&mut Operating<'_>) -> Result<T, Stop>,
) -> Result<T, Problem> {
    let drive = Drive { caller: Caller::Anyone, key: None, deadline, trace, is_counted: true };
    gateway.driver.run(&drive, operation).await
}

/// What is computed from the tracks of a video.
fn text(resource: Resource, view: &VideoView, tracks: &TrackList) -> Result<String, Problem> {
    let nothing = || NOT_FOUND.because(NOTHING);
    if tracks.renditions.is_empty() {
        let detail = "The video cannot be watched yet; GET /v1/videos/{video} says how far it is.";
        return Err(NOT_PLAYABLE.because(detail));
    }
    Ok(match resource {
        Resource::Master => master::master(tracks),
        Resource::Manifest => dash::manifest(tracks),
        Resource::Rendition(number) => {
            let found = tracks.renditions.iter().find(|it| it.number == number);
            playlist::playlist(&found.ok_or_else(nothing)?.track)
        }
        Resource::Sound(number) => {
            let found = tracks.sounds.iter().find(|it| it.number == number);
            playlist::playlist(&found.ok_or_else(nothing)?.track)
        }
        Resource::Captions(number) => {
            let is_there = tracks.captions.iter().any(|it| it.0 == number);
            is_there
                .then(|| playlist::captions_playlist(number, tracks.duration_ms))
                .ok_or_else(nothing)?
        }
        Resource::Previews => {
            previews::cues(view.previews.as_ref().ok_or_else(nothing)?, tracks.duration_ms)
        }
        Resource::Stored(_) => return Err(nothing()),
    })
}

/// A range of an object.
async fn stored(
    gateway: &Gateway,
    arrival: Arrival,
    (video, part): (VideoId, Part),
    asked: &HeaderMap,
    described: HeaderMap,
) -> Result<Response, Problem> {
    let located = run(gateway, arrival, |cx| Ok(cx.ask(&video, &LocatePart { part })??)).await?;
    let storage = storage(gateway)?;
    let found =
        storage.find(located.owner, located.task.object_key(video, located.attempt)).await?;
    let range = located.from..located.from + located.bytes;
    let found = found.filter(|it| range.end <= it.size());
    let found = found.ok_or_else(|| NOT_FOUND.because("This part of the video was deleted."))?;
    Ok(ObjectBytes::of(storage, found, range, described).respond(asked, arrival.trace))
}
