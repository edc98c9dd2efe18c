//! `GET /v2/drive/thumbnail`: a picture in a small size, made on request and kept in the edge cache.

use std::fmt::Display;
use std::panic::catch_unwind;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::http::{HeaderMap, Request, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use bytes::{Bytes, BytesMut};
use drive::drive::api::Revision;
use entity::{Problem, ProblemClass};
use files::media::api::PictureSize;
use futures::TryStreamExt;
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::part::Mount;
use gateway::picture_memory::PictureMemory;
use gateway::problem::{INTERNAL, INVALID_INPUT, OVERLOADED, respond};
use images::error::FILE_BYTES_MAX;
use images::{
    DecodedImage, DecodedPicture, ImageError, PictureOutputFormat, ResizeSpec, decoding_bytes,
    second_try,
};
use media::uploads::access::REVALIDATED;
use media::uploads::{ObjectBytes, ascii};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::content::{find_file, has_extension};
use crate::session::{DriveQuery, DriveSession, DriveState, ThumbnailResources};

pub(crate) const THUMBNAIL: Adapter =
    Adapter { name: "ShowDriveThumbnail", method: MethodFilter::GET, path: "/v2/drive/thumbnail" };

/// The file is no picture, or is damaged or too large.
pub(crate) const NO_THUMBNAIL: ProblemClass =
    ProblemClass { status: 422, code: "drive_no_thumbnail" };

/// Files with other extensions are not even read.
const EXTENSIONS: &str = "avif bmp gif heic heif jpeg jpg png tif tiff webp";

/// Pictures that a node decodes at once. Each takes a processor, and up to hundreds of megabytes.
const AT_ONCE: usize = 1;

/// Longest wait for a turn. A page requests dozens of thumbnails at once.
const WAIT_MAX: Duration = Duration::from_secs(40);

/// Longest time for `media-worker` to decode a picture.
const DECODING_MAX: Duration = Duration::from_secs(15);

/// The edge cache keeps a thumbnail for a week.
const CACHED: &str = "max-age=604800";

pub(crate) async fn serve(
    stores: Arc<DriveState>,
    request: AdapterRequest,
    _: Body,
) -> Result<Response, Problem> {
    let given = DriveQuery::of(&request, &["path", "revision", "share", "size"])?;
    let size = given.get("size")?.unwrap_or(PictureSize::Small);
    if matches!(size, PictureSize::Avatar | PictureSize::Original) {
        return Err(INVALID_INPUT.because("A thumbnail is `small`, `medium` or `large`."));
    }
    let (session, entry) = find_file(&stores, &request, &given).await?;
    let none = || NO_THUMBNAIL.because("The file is no picture that this node can read.");
    let file = entry.file.filter(|it| it.size <= FILE_BYTES_MAX as u64);
    let file = file.filter(|_| has_extension(&entry.name, EXTENSIONS)).ok_or_else(none)?;
    session.check_safe(file.content).await?;

    // Access was checked above, so all callers share one copy in the cache.
    let (tag, asked) = (format!("{}-{size}", file.content), &request.head.headers);
    let mut picture = Bytes::new();
    if asked.get(header::IF_NONE_MATCH).is_none_or(|it| *it != format!("\"{tag}\"")) {
        let cached = ThumbnailResources::cached(&stores, session, file, size).await?;
        if cached.status() != StatusCode::OK {
            return Ok(cached);
        }
        picture = to_bytes(cached.into_body(), usize::MAX).await.map_err(failed)?;
        if picture.is_empty() {
            return Err(none());
        }
    }
    let described = HeaderMap::from_iter([
        (header::CACHE_CONTROL, REVALIDATED),
        (header::CONTENT_TYPE, ascii("image/webp")),
    ]);
    ObjectBytes::made(picture, tag, described).respond(asked, request.arrival.trace).await
}

impl ThumbnailResources {
    pub(crate) fn new(node: &mut Mount<'_>) -> Self {
        let (ports, turns) = (node.gateway.driver.ports.clone(), Arc::new(Semaphore::new(AT_ONCE)));
        Self {
            cache: node.need(),
            decoder: node.find(),
            memory: PictureMemory::of(node),
            ports,
            turns,
        }
    }

    /// The response of the cache. Its body is empty for a file that cannot be decoded, so that this is tried only once.
    async fn cached(
        stores: &Arc<DriveState>,
        session: Arc<DriveSession>,
        file: Revision,
        size: PictureSize,
    ) -> Result<Response, Problem> {
        let address = format!("{}/{}/{}/{size}", THUMBNAIL.path, session.drive.0, file.content);
        let request = Request::get(address).body(Body::empty()).expect("it is a path");
        let shared = (Arc::clone(stores), session);
        let origin = move |_| {
            let (stores, session) = shared.clone();
            async move {
                match stores.thumbnails.make(&session, file, size).await {
                    Ok(it) => {
                        ([(header::CACHE_CONTROL, CACHED)], it.unwrap_or_default()).into_response()
                    }
                    Err(problem) => respond(&problem, session.pass.trace()),
                }
            }
        };
        stores.thumbnails.cache.serve(request, origin).await.map_err(failed)
    }

    /// Makes a thumbnail, if the file can be decoded. `media-worker` gets the second try.
    async fn make(
        &self,
        session: &Arc<DriveSession>,
        file: Revision,
        size: PictureSize,
    ) -> Result<Option<Vec<u8>>, Problem> {
        let busy = |_late| OVERLOADED.because("Too many thumbnails are being made. Try again.");
        let turn =
            timeout(WAIT_MAX, Arc::clone(&self.turns).acquire_owned()).await.map_err(busy)?;
        let turn = turn.expect("the semaphore is never closed");
        let bytes = session.read(file.content, 0..file.size).try_collect::<BytesMut>();
        let bytes = bytes.await.map_err(failed)?.freeze();
        let reserving = timeout(WAIT_MAX, self.memory.reserve(bytes.clone(), decoding_bytes));
        let reserved = reserving.await.map_err(busy)?;
        let reserved = reserved.map_err(|error| NO_THUMBNAIL.because(error.to_string()))?;
        let turn = Arc::new((turn, reserved));
        let attempt = |pixels| {
            let (bytes, turn) = (bytes.clone(), Arc::clone(&turn));
            self.ports.offload.run(move || {
                // The turn lasts as long as the work, even if the client has gone.
                let made = render(&bytes, pixels, size);
                drop(turn);
                made
            })
        };
        let mut made = attempt(None).await.map_err(failed)?;
        if made.as_ref().is_err_and(|it| second_try(&bytes, it))
            && let Some(decoder) = &self.decoder
            && let Ok(pixels) = decoder.0(bytes.clone(), DECODING_MAX).await.map_err(failed)?
        {
            made = attempt(Some(pixels)).await.map_err(failed)?;
        }
        Ok(made.ok())
    }
}

/// Scales a file, or the pixels that were decoded of it. A decoder that panics has met a file that it does not know.
fn render(
    file: &[u8],
    pixels: Option<DecodedImage>,
    size: PictureSize,
) -> Result<Vec<u8>, ImageError> {
    let rendered = catch_unwind(move || {
        let picture = match pixels {
            Some(pixels) => DecodedPicture::of_decoded(file, pixels)?,
            None => DecodedPicture::read(file)?,
        };
        picture
            .into_still()
            .render(ResizeSpec::Within { width: size.width_max() }, PictureOutputFormat::Webp)
    });
    rendered.unwrap_or(Err(ImageError::Format))
}

fn failed(why: impl Display) -> Problem {
    INTERNAL.because(format!("The thumbnail was not made: {why}. Try again."))
}
