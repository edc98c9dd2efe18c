//! `GET /media/{owner}/{file}/{size}`: the bytes of a file, for callers who may fetch it.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use axum::response::Response;
use axum::routing::MethodFilter;
use base::accounts::api::UserId;
use blobs::FileStorage;
use entity::digest::{hex, sha256};
use entity::{Caller, Operation, Problem, RequestContext};
use files::media::api::{
    AnySize, FileAudience, FileId, FileLocation, FileObject, FileState, FindFile, FindFileError,
    LibraryId, PictureSize, ReadFile, cache_tag,
};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::admission::Pass;
use gateway::authentication::NOTHING;
use gateway::problem::{INTERNAL, NOT_FOUND, SIGNATURE_INVALID, respond};
use gateway::signer::ClusterSigner;
use moderation::moderation::api::file_audience;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use proxy::LocalOnly;
use tokio::time::Instant;

use crate::image_sizes::PictureOutputFormat;
use crate::uploads::UploadsState;
use crate::uploads::access::{REVALIDATED, authorize, enter, restrict, viewer_key};
use crate::uploads::object_bytes::{ObjectBytes, ascii};
use crate::uploads::original::{ORIGINAL_PRIVATE, may_hold_location};
use crate::uploads::resizer::ResizedPicture;

pub(crate) const SHOW: Adapter =
    Adapter { name: "ShowFile", method: MethodFilter::GET, path: "/media/{owner}/{file}/{size}" };

/// The header with the tags by which the edge cache purges responses.
pub const CACHE_TAG: HeaderName = HeaderName::from_static("cache-tag");

/// The error for clients whose address is not signed.
const UNSIGNED: &str = "The address is not signed, or was altered. Ask for it: GET /v2/users/{user}/files/{file}/address";

/// The content at an address never changes.
pub const FOR_EVER: HeaderValue = HeaderValue::from_static("public, max-age=31536000, immutable");

/// The error for an original that may hold a location.
const PRIVATE: &str =
    "The original may tell where it was taken, so only its owner can download it.";

/// Media types that only those clients get that name them.
const AVIF: &str = "image/avif";
const WEBP: &str = "image/webp";

pub(crate) async fn serve(
    files: Arc<UploadsState>,
    request: AdapterRequest,
    _: Body,
) -> Result<Response, Problem> {
    let Parts { uri, headers, .. } = &request.head;
    let key = uri.query().and_then(|it| it.strip_prefix("viewer="));
    let mut pass = enter(&request, key.and_then(|it| viewer_key(&request, it, uri.path()))).await?;
    if let Some(file) = uri.path().strip_suffix("/upload") {
        return serve_upload(&files, pass, file, headers).await;
    }
    let find = read(uri.path(), headers, &request.gateway.driver.signer)?;
    let rule = async |cx: RequestContext| Ok(file_audience(find.owner, find.file, &cx).await??);
    let audience = authorize(&mut pass, headers, rule).await?;
    if find.size == AnySize::Named(PictureSize::Original) && *pass.caller() == Caller::Anyone {
        // Its owner may get more than others.
        pass.identify(headers).await?;
    }

    let cached = cached(&request.head, files.resizer.has_avif());
    let may_be_rendered = match find.size {
        AnySize::Custom(_) => true,
        AnySize::Named(size) => size != PictureSize::Original && takes(cached.headers(), AVIF),
    };
    let origin = Arc::new((Arc::clone(&files), pass));
    let fetch = move |request: Request| {
        let origin = Arc::clone(&origin);
        async move {
            let ((files, pass), (head, _)) = (&*origin, request.into_parts());
            let shown = attempt(files, pass, (find, audience), &head.headers).await;
            shown.unwrap_or_else(|problem| respond(&problem, pass.trace()))
        }
    };
    let served = if may_be_rendered {
        files.cache.serve_shared(cached, fetch).await
    } else {
        files.cache.serve(cached, fetch).await
    };
    let served =
        served.map_err(|error| INTERNAL.because(format!("The file was not read: {error}")));
    Ok(restrict(served?, audience, headers))
}

/// Serves a file to its owner as it was uploaded, past the edge cache. `file` is its address without the size.
async fn serve_upload(
    files: &UploadsState,
    mut pass: Pass,
    file: &str,
    headers: &HeaderMap,
) -> Result<Response, Problem> {
    let find = parse(&format!("{file}/{}", PictureSize::Original), &HeaderMap::new());
    let find = find.ok_or_else(|| NOT_FOUND.because(NOTHING))?;
    pass.identify(headers).await?;
    let own = async |cx: RequestContext| {
        if *cx.caller() != Caller::Account(find.owner.0) {
            return Err(FindFileError::Unknown.into());
        }
        file_audience(find.owner, find.file, &cx).await??;
        let view = cx.try_ask(&LibraryId(find.owner), &ReadFile { file: find.file }).await?;
        Ok((view.or(Err(FindFileError::Unknown))?, locate(&find, &cx).await?.0))
    };
    let (view, original) = pass.run(own).await?;

    let storage = FileStorage::new(files.objects.clone());
    let key = FileObject::Upload.key(find.file);
    let shown = if let Some(found) = storage.find(find.owner, key.clone()).await? {
        let upload =
            FileLocation { key, content_type: view.content_type, name: view.name, picture: None };
        let range = 0..found.size();
        ObjectBytes::of(storage, found, range, description(&upload))
    } else {
        // Releases up to 4 have kept only the sizes of a picture.
        open(files, &pass, (&find, FileAudience::Readers), &original, false).await?
    };
    Ok(restrict(shown.respond(headers, pass.trace()).await?, FileAudience::Readers, headers))
}

/// A request as the cache sees it: without a query string, and `Accept` only names the formats that are offered. So all
/// browsers share a few copies of a file.
fn cached(head: &Parts, has_avif: bool) -> Request {
    let mut request = Request::new(Body::empty());
    request.method_mut().clone_from(&head.method);
    *request.uri_mut() = head.uri.path().parse().expect("it is a path");
    let headers = request.headers_mut();
    for name in [header::IF_NONE_MATCH, header::IF_RANGE, header::RANGE] {
        headers.extend(head.headers.get(&name).map(|it| (name, it.clone())));
    }
    let offered = has_avif.then_some(AVIF).into_iter().chain([WEBP]);
    let taken: Vec<&str> = offered.filter(|it| takes(&head.headers, it)).collect();
    if !taken.is_empty() {
        headers.insert(header::ACCEPT, ascii(&taken.join(",")));
    }
    request
}

async fn attempt(
    files: &UploadsState,
    pass: &Pass,
    (find, audience): (FindFile, FileAudience),
    headers: &HeaderMap,
) -> Result<Response, Problem> {
    let (located, is_unread) = pass.run(async |cx| locate(&find, &cx).await).await?;
    let shown = open(files, pass, (&find, audience), &located, takes(headers, AVIF)).await?;
    let mut response = shown.respond(headers, pass.trace()).await?;
    if is_unread {
        // This also keeps it out of the edge cache, where other callers would find it.
        response.headers_mut().insert(header::CACHE_CONTROL, REVALIDATED);
    }
    let is_avif = response.headers().get(header::CONTENT_TYPE).is_some_and(|it| it == AVIF);
    if takes(headers, AVIF) && is_photo(&located) && !is_avif {
        // Encoding has failed here, and may succeed on another node.
        response.extensions_mut().insert(LocalOnly);
    }
    Ok(response)
}

/// Whether a file is a picture that is offered as AVIF.
fn is_photo(located: &FileLocation) -> bool {
    located.picture.as_ref().is_some_and(|it| it.is_opaque && !it.is_animated)
}

/// Finds the object of a file, and returns whether it is an upload that could not be read. Only its owner finds that.
async fn locate(find: &FindFile, cx: &RequestContext) -> Result<(FileLocation, bool), Problem> {
    let FindFile { owner, file, size, .. } = *find;
    if size == AnySize::Named(PictureSize::Original) && *cx.caller() == Caller::Account(owner.0) {
        let own = cx
            .try_ask(&LibraryId(owner), &ReadFile { file })
            .await?
            .or(Err(FindFileError::Unknown))?;
        if own.state == FileState::Unreadable {
            let (key, content_type) = (FileObject::Upload.key(file), own.content_type);
            return Ok((FileLocation { key, content_type, name: own.name, picture: None }, true));
        }
    }
    Ok((find.run(cx).await?, false))
}

/// Opens a stored size, or renders one that is missing.
async fn open(
    files: &UploadsState,
    pass: &Pass,
    (find, audience): (&FindFile, FileAudience),
    located: &FileLocation,
    takes_avif: bool,
) -> Result<ObjectBytes, Problem> {
    let (storage, deadline) = (FileStorage::new(files.objects.clone()), pass.deadline());
    let found = storage.find(find.owner, located.key.clone()).await?;
    let found = found.ok_or_else(|| NOT_FOUND.because("The file was deleted."))?;
    let (bytes, version) = (found.size(), found.version());
    let mut described = description(located);
    // The cache drops it when the file is deleted.
    described.insert(CACHE_TAG, ascii(&cache_tag(find.file)));
    if located.picture.is_none() && may_hold_location(&storage, &found, audience).await? {
        if *pass.caller() != Caller::Account(find.owner.0) {
            return Err(ORIGINAL_PRIVATE.because(PRIVATE));
        }
        // This also keeps it out of the edge cache, where other callers would find it.
        described.insert(header::CACHE_CONTROL, REVALIDATED);
    }
    if takes_avif && is_photo(located) && find.size != AnySize::Named(PictureSize::Original) {
        // The other half of the time is left for another format.
        let half = deadline - deadline.saturating_duration_since(Instant::now()) / 2;
        match files.resizer.avif(storage.read(&found, 0..bytes), find.size, half).await {
            Ok(made) => {
                described.insert(header::CONTENT_TYPE, HeaderValue::from_static(AVIF));
                // Nodes may have other versions of the encoder.
                let tag = hex(&sha256(&made));
                return Ok(ObjectBytes::made(made, tag, described));
            }
            Err(problem) => {
                tracing::warn!(
                    error = problem.detail,
                    "encoding AVIF failed; serving another format"
                );
            }
        }
    }
    let AnySize::Custom(size) = find.size else {
        return Ok(ObjectBytes::of(storage, found, 0..bytes, described));
    };
    let output =
        if find.takes_webp { PictureOutputFormat::Webp } else { PictureOutputFormat::Jpeg };
    let source = storage.read(&found, 0..bytes);
    let made = files.resizer.resize(source, ResizedPicture { size, output }, deadline).await?;
    let tag = format!("{version}-{size}-{}", located.content_type);
    Ok(ObjectBytes::made(made, tag, described))
}

/// Reads an address.
fn read(path: &str, headers: &HeaderMap, signer: &ClusterSigner) -> Result<FindFile, Problem> {
    let find = parse(path, headers).ok_or_else(|| NOT_FOUND.because(NOTHING))?;
    let is_signed =
        || path.rsplit_once('-').is_some_and(|(it, signature)| signer.is_signed(it, signature));
    match find.size {
        AnySize::Custom(_) if !is_signed() => Err(SIGNATURE_INVALID.because(UNSIGNED)),
        AnySize::Custom(_) | AnySize::Named(_) => Ok(find),
    }
}

/// Parses an address, signed or not; `None` if it is malformed.
fn parse(path: &str, headers: &HeaderMap) -> Option<FindFile> {
    let mut parts = path.strip_prefix("/media/")?.split('/');
    let (owner, file, size) = (parts.next()?, parts.next()?, parts.next()?);
    let size = match size.rsplit_once('-') {
        None => AnySize::Named(size.parse().ok()?),
        Some((size, _signature)) => AnySize::Custom(size.parse().ok()?),
    };
    let (owner, file) = (UserId(owner.parse().ok()?), FileId(file.parse().ok()?));
    Some(FindFile { owner, file, size, takes_webp: takes(headers, WEBP) })
}

/// Whether `Accept` names a media type. `image/*` does not: it is from clients that are older than WebP.
fn takes(headers: &HeaderMap, media_type: &str) -> bool {
    let accepted = headers.get_all(header::ACCEPT).iter().filter_map(|it| it.to_str().ok());
    accepted.flat_map(|it| it.split(',')).any(|range| {
        let mut parts = range.split(';').map(str::trim);
        let is_named = parts.next().is_some_and(|it| it.eq_ignore_ascii_case(media_type));
        let is_refused = |it: &str| {
            let quality = it.strip_prefix("q=").or_else(|| it.strip_prefix("Q="));
            quality.is_some_and(|it| it.parse::<f32>().is_ok_and(|it| it <= 0.0))
        };
        is_named && !parts.any(is_refused)
    })
}

fn description(located: &FileLocation) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(header::CONTENT_TYPE, ascii(&located.content_type));
    headers.insert(header::CACHE_CONTROL, FOR_EVER);
    let how = if located.picture.is_some() { "inline" } else { "attachment" };
    headers.insert(header::CONTENT_DISPOSITION, ascii(&disposition(how, &located.name)));
    if located.picture.is_some() {
        headers.append(header::VARY, HeaderValue::from_static("accept"));
    }
    headers
}

/// How a browser shows a file, and under which name it saves it. Source: RFC 6266, RFC 8187.
pub fn disposition(how: &str, name: &str) -> String {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    format!("{how}; filename*=UTF-8''{}", utf8_percent_encode(name, ESCAPED))
}

#[cfg(test)]
mod tests {
    use super::*;
    use boot::secret::ClusterSecret;

    fn headers(given: &[(HeaderName, &'static str)]) -> HeaderMap {
        given.iter().map(|(name, it)| (name.clone(), HeaderValue::from_static(it))).collect()
    }

    #[test]
    fn webp_is_sent_to_clients_that_name_it() {
        let cases = [
            ("image/avif,image/webp,image/apng,*/*;q=0.8", true),
            ("image/webp;q=0.5", true),
            ("image/webp;q=0", false),
            ("image/*", false),
            ("*/*", false),
            ("", false),
        ];
        for (accept, expected) in cases {
            assert_eq!(takes(&headers(&[(header::ACCEPT, accept)]), WEBP), expected, "{accept}");
        }
    }

    #[test]
    fn names_of_any_script_are_told() {
        assert_eq!(disposition("inline", "한 a.png"), "inline; filename*=UTF-8''%ED%95%9C%20a.png");
    }

    #[test]
    fn addresses_are_read_and_their_signatures_checked() {
        let (signer, none) = (ClusterSigner::of(&ClusterSecret::random()), HeaderMap::new());
        let id = "0000000000000g000000000001";
        let signature = signer.sign(&format!("/media/{id}/{id}/640-whole"));
        let cases = [
            (format!("/media/{id}/{id}/small"), 200),
            (format!("/media/{id}/{id}/640-whole-{signature}"), 200),
            (format!("/media/{id}/{id}/641-whole-{signature}"), 403),
            (format!("/media/{id}/{id}/0640-whole-{signature}"), 403),
            (format!("/media/{id}/{id}/640-square-{signature}"), 403),
            (format!("/media/{id}/0000000000000g000000000002/640-whole-{signature}"), 403),
            (format!("/media/{id}/{id}/640-whole-"), 403),
            (format!("/media/{id}/{id}/640-whole"), 404),
            (format!("/media/{id}/{id}/9999-whole-{signature}"), 404),
            (format!("/media/{id}/{id}/huge"), 404),
            ("/media/a/b/small".to_owned(), 404),
            ("/media/".to_owned(), 404),
        ];
        for (path, expected) in cases {
            let status = read(&path, &none, &signer).map_or_else(|it| it.class.status, |_| 200);
            assert_eq!(status, expected, "{path}");
        }
    }
}
