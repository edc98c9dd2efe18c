//! Request handlers of the tus adapter.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, BodyDataStream, HttpBody};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::Response;
use axum::routing::MethodFilter;
use base::outcome::{PARTLY_DONE, partly_done};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use blobs::{FileName, FileStorage, ObjectClient, reader};
use bytes::Bytes;
use entity::{Command, Id, Problem, Query, Refusal, Time};
use files::media::api::{
    AddFile, AddFileError, AnySize, BUCKET, CheckUpload, DeleteFile, FILE_BYTES_MAX, FileId,
    FileObject, LibraryId, LocateFile, PictureSize, ReadFile,
};
use files::objects::api::{
    AbortUpload, AppendPart, BeginUpload, CompleteUpload, FindObject, FindUpload, JOINED_MAX,
    JoinUpload, ListParts, MergeParts, NewBody, ObjectHeaders, ObjectPlace, ObjectPrecondition,
    PARTS_MAX, PartError, PartView, PutObject, SetLength, StorageId, StoredBlob, TakeOver,
    TextPair, UploadId, UploadPartContent, UploadView,
};
use futures::{Stream, StreamExt, stream};
use gateway::Gateway;
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::admission::Pass;
use gateway::idempotency::{fingerprint, sent_key};
use gateway::problem::{NOT_FOUND, respond};
use ring::digest::{Algorithm, Context, SHA1_FOR_LEGACY_USE_ONLY, SHA256};
use tokio::time::timeout;

use super::protocol::{
    ALGORITHMS, CHECKSUM, ConcatRole, EXTENSIONS, FINAL, HEADER, METHOD, OTHER_VERSION, RESUMABLE,
    TUS_CHECKSUM_ALGORITHM, TUS_EXTENSION, TUS_MAX_SIZE, TUS_VERSION, UPLOAD_CHECKSUM,
    UPLOAD_CONCAT, UPLOAD_DEFER_LENGTH, UPLOAD_EXPIRES, UPLOAD_LENGTH, UPLOAD_METADATA,
    UPLOAD_OFFSET, VERSION, check_support, check_type, concat, joined_uploads, length, metadata,
    method, number, text,
};
use crate::uploads::{Uploader, UploadsState, pieces};

/// The path at which uploads are created.
const PATH: &str = "/files/tus";

/// Creates uploads, and says what is offered.
pub(crate) const COLLECTION: Adapter =
    Adapter { name: "Tus", method: MethodFilter::POST.or(MethodFilter::OPTIONS), path: PATH };

/// The collection with a slash at its end, as most examples of clients write it.
pub(crate) const COLLECTION_SLASH: Adapter = Adapter { path: "/files/tus/", ..COLLECTION };

/// Resumes an upload. `POST` is replaced by the method that `X-HTTP-Method-Override` names.
pub(crate) const UPLOAD: Adapter = Adapter {
    name: "Tus",
    method: MethodFilter::HEAD
        .or(MethodFilter::PATCH)
        .or(MethodFilter::DELETE)
        .or(MethodFilter::POST)
        .or(MethodFilter::OPTIONS),
    path: "/files/tus/{upload}",
};

/// The metadata under which an upload keeps the name and the media type of its file.
const NAMES: [&str; 2] = ["name", "type"];

/// Headers that an upload keeps as metadata of the same name, and `HEAD` repeats.
const KEPT: [HeaderName; 2] = [UPLOAD_CONCAT, UPLOAD_METADATA];

/// The key suffix of a partial upload, which a final one joins with others.
const PARTIAL: &str = "/partial";

/// An upload that has become a file.
struct FinishedUpload {
    bytes: u64,
    /// Empty if its bytes were removed since, as those of an infected file are.
    metadata: Vec<TextPair>,
}

impl FinishedUpload {
    fn report(&self) -> Response {
        let headers = [UPLOAD_OFFSET, UPLOAD_LENGTH].map(|it| (it, self.bytes.to_string()));
        answer(StatusCode::OK, headers.into_iter().chain(kept(&self.metadata)))
    }
}

pub(crate) async fn serve(
    files: Arc<UploadsState>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let method = method(&request.head)?;
    let mut response = match attempt(&files, &request, &method, body).await {
        Ok(response) => response,
        Err(problem) => {
            let mut response = respond(&problem, request.arrival.trace);
            // Clients restart from the first byte if they cannot get the upload's offset, but they retry if it is locked.
            if method == Method::HEAD && problem.class.status == 503 {
                *response.status_mut() = StatusCode::LOCKED;
            }
            if problem.class == OTHER_VERSION {
                response.headers_mut().insert(TUS_VERSION, VERSION);
            }
            response
        }
    };
    let headers = response.headers_mut();
    headers.insert(RESUMABLE, VERSION);
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(response)
}

async fn attempt(
    files: &UploadsState,
    request: &AdapterRequest,
    method: &Method,
    body: Body,
) -> Result<Response, Problem> {
    let head = &request.head;
    if method == Method::OPTIONS {
        return Ok(offer());
    }
    let mut uploader = files.enter(request).await?;
    check_support(&head.headers)?;
    let id = head.uri.path().strip_prefix(PATH).unwrap_or_default().trim_matches('/');
    let upload = || id.parse::<Id>().map(UploadId).map_err(|_unreadable| no_upload());
    match (id.is_empty(), method) {
        (true, &Method::POST) => {
            let named = named_by_key(&request.gateway, &mut uploader.pass, head).await?;
            uploader.create(named, &head.headers, body).await
        }
        (false, &Method::HEAD) => uploader.report_offset(upload()?).await,
        (false, &Method::DELETE) => uploader.terminate(upload()?).await,
        (false, &Method::PATCH) => uploader.resume(upload()?, &head.headers, body).await,
        _ => {
            let problem = METHOD
                .because("Create an upload with POST, and send HEAD, PATCH or DELETE to its URL.");
            let mut response = respond(&problem, request.arrival.trace);
            let allowed = if id.is_empty() { "OPTIONS,POST" } else { "DELETE,HEAD,OPTIONS,PATCH" };
            response.headers_mut().insert(header::ALLOW, HeaderValue::from_static(allowed));
            Ok(response)
        }
    }
}

fn no_upload() -> Problem {
    NOT_FOUND.because("There is no such upload.")
}

/// Refuses an upload of S3: both protocols keep theirs in the same storage.
pub(super) fn own(view: UploadView) -> Result<UploadView, Problem> {
    if view.place.bucket == BUCKET { Ok(view) } else { Err(no_upload()) }
}

fn is_partial(view: &UploadView) -> bool {
    view.place.key.ends_with(PARTIAL)
}

/// The headers that an upload was created with, and has kept.
fn kept(metadata: &[TextPair]) -> impl Iterator<Item = (HeaderName, String)> {
    KEPT.into_iter()
        .filter_map(|name| noted(metadata, name.as_str()).map(|it| (name, it.to_owned())))
}

pub(super) fn noted<'a>(metadata: &'a [TextPair], name: &str) -> Option<&'a str> {
    metadata.iter().find(|it| it.name == name).map(|it| it.text.as_str())
}

/// Refuses bytes for an upload that joins others, and those that do not begin where it ends.
fn check_offset(metadata: &[TextPair], offset: u64, stated: u64) -> Result<(), Problem> {
    if kept(metadata).any(|(name, it)| name == UPLOAD_CONCAT && it.starts_with("final")) {
        return Err(FINAL.because("This upload joins others; it takes no bytes."));
    }
    if offset == stated { Ok(()) } else { Err(PartError::Offset { offset }.problem()) }
}

fn answer(status: StatusCode, headers: impl IntoIterator<Item = (HeaderName, String)>) -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = status;
    for (name, value) in headers {
        let value = HeaderValue::from_bytes(value.as_bytes())
            .expect("it is ASCII, or has come as a header");
        response.headers_mut().insert(name, value);
    }
    response
}

fn offer() -> Response {
    let mut response = answer(StatusCode::NO_CONTENT, [(TUS_MAX_SIZE, FILE_BYTES_MAX.to_string())]);
    let headers = response.headers_mut();
    headers.insert(TUS_VERSION, VERSION);
    headers.insert(TUS_EXTENSION, EXTENSIONS);
    headers.insert(TUS_CHECKSUM_ALGORITHM, ALGORITHMS);
    response
}

/// Makes a response say that an upload was created.
fn created(upload: UploadId, mut response: Response) -> Response {
    *response.status_mut() = StatusCode::CREATED;
    let location = HeaderValue::try_from(format!("{PATH}/{upload}")).expect("ids are ASCII");
    response.headers_mut().insert(header::LOCATION, location);
    response
}

fn expiry(at: Time) -> (HeaderName, String) {
    let at = std::time::SystemTime::UNIX_EPOCH + Duration::from_micros(at.0);
    (UPLOAD_EXPIRES, httpdate::fmt_http_date(at))
}

impl Uploader {
    pub(super) fn storage(&self) -> StorageId {
        StorageId(self.user)
    }

    async fn library<C: Command<Kind = files::media::api::MediaLibrary>>(
        &self,
        command: &C,
    ) -> Result<C::Reply, Problem> {
        self.pass.run_anew(async |cx| cx.call(&LibraryId(self.user), command).await).await
    }

    async fn ask_library<Q: Query<Kind = files::media::api::MediaLibrary>>(
        &self,
        query: &Q,
    ) -> Result<Q::Reply, Problem> {
        self.pass.run_anew(async |cx| cx.ask(&LibraryId(self.user), query).await).await
    }

    /// Refuses a file that the library would not take. tus has empty ones.
    async fn check_file(&self, name: &str, bytes: Option<u64>) -> Result<(), Problem> {
        self.ask_library(&CheckUpload { name: name.to_owned(), bytes: bytes.filter(|it| *it > 0) })
            .await
    }

    async fn create(
        &self,
        mut named: Option<UploadId>,
        headers: &HeaderMap,
        body: Body,
    ) -> Result<Response, Problem> {
        if let Some(upload) = named {
            match self.report_offset(upload).await {
                Ok(report) => return Ok(created(upload, report)),
                Err(problem) if problem.class.status == 404 => {}
                Err(problem) => return Err(problem),
            }
            // A new upload under that name would replace the evidence of a report.
            if self.is_retained(FileId(upload.0)).await? {
                named = None;
            }
        }
        let concat = concat(headers)?;
        let mut length = length(headers, &concat)?;
        let has_body = body.size_hint().lower() > 0;
        if let ConcatRole::Final(parts) = &concat {
            let bytes = self.joined_bytes(parts).await?;
            if has_body || length.is_some_and(|it| it != bytes) {
                return Err(HEADER
                    .because("An upload that joins others has no body and no length of its own."));
            }
            length = Some(bytes);
        } else if has_body {
            check_type(headers)?;
        }
        let [name, kind] = metadata(headers)?;
        let name = name.unwrap_or_else(|| "file".to_owned());
        self.check_file(&name, length).await?;
        let upload = named.unwrap_or_else(|| UploadId(self.objects.id()));
        let key = match concat {
            ConcatRole::Partial => format!("{upload}{PARTIAL}"),
            ConcatRole::None | ConcatRole::Final(_) => FileObject::Upload.key(FileId(upload.0)),
        };
        let kind = kind.unwrap_or_else(|| "application/octet-stream".to_owned());
        let pair = |name: &str, text| TextPair { name: name.to_owned(), text };
        let mut metadata = vec![pair(NAMES[0], name), pair(NAMES[1], kind)];
        for name in KEPT {
            metadata.extend(text(headers, &name)?.map(|it| pair(name.as_str(), it)));
        }
        let is_final = matches!(concat, ConcatRole::Final(_));
        metadata.extend(length.filter(|_| is_final).map(|it| pair(JOINED_BYTES, it.to_string())));
        let begin = BeginUpload {
            upload,
            place: ObjectPlace { bucket: BUCKET.to_owned(), key },
            headers: ObjectHeaders::default(),
            metadata,
            tags: Vec::new(),
            checksum: None,
            // The bytes of joined uploads count against the quota already.
            length: length.filter(|_| !is_final),
        };
        self.objects.call(self.storage(), &begin).await?;
        let response = if is_final {
            self.join(upload, &begin.metadata).await.map(|()| created(upload, Response::default()))
        } else {
            self.begin(upload, headers, body).await
        };
        if response.is_err()
            && named.is_none()
            && let Err(error) = self.objects.call(self.storage(), &AbortUpload { upload }).await
        {
            tracing::debug!(error = error.detail, "aborting an upload whose URL nobody has failed");
        }
        response
    }

    /// Takes the first bytes of an upload.
    async fn begin(
        &self,
        upload: UploadId,
        headers: &HeaderMap,
        body: Body,
    ) -> Result<Response, Problem> {
        let view = self.objects.call(self.storage(), &TakeOver { upload }).await?;
        let may_have_body = body.size_hint().exact() != Some(0) && check_type(headers).is_ok();
        let offset = if may_have_body { self.append(&view, headers, body).await? } else { 0 };
        let offset = (UPLOAD_OFFSET, self.finish_at(offset, &view).await?.to_string());
        Ok(created(upload, answer(StatusCode::OK, [offset, expiry(view.expires_at)])))
    }

    async fn report_offset(&self, upload: UploadId) -> Result<Response, Problem> {
        // A request that still waits for the same client gives way: this one may be on another node.
        let view = match self.objects.call(self.storage(), &TakeOver { upload }).await {
            Ok(view) => own(view)?,
            Err(problem) => return Ok(self.finished(upload).await?.ok_or(problem)?.report()),
        };
        if noted(&view.metadata, JOINED_BYTES).is_some() {
            // A node may have ended before it had joined all.
            let joined = self.join(upload, &view.metadata).await;
            let finished = self.finished(upload).await?;
            return Ok(finished.ok_or_else(|| joined.err().unwrap_or_else(no_upload))?.report());
        }
        // A client sends nothing more when all bytes are there, also if a node ended before it had made a file of them.
        if let Err(problem) = self.finish_at(view.offset, &view).await {
            self.finished(upload).await?.ok_or(problem)?;
        }
        let mut headers = vec![(UPLOAD_OFFSET, view.offset.to_string()), expiry(view.expires_at)];
        headers.push(match view.length {
            Some(length) => (UPLOAD_LENGTH, length.to_string()),
            None => (UPLOAD_DEFER_LENGTH, 1.to_string()),
        });
        headers.extend(is_partial(&view).then(|| (UPLOAD_CONCAT, "partial".to_owned())));
        headers.extend(kept(&view.metadata));
        Ok(answer(StatusCode::OK, headers))
    }

    /// A file that was uploaded completely. It is added to the library if a node ended before it had done that.
    async fn finished(&self, upload: UploadId) -> Result<Option<FinishedUpload>, Problem> {
        let file = FileId(upload.0);
        let listed = self.ask_library(&ReadFile { file }).await.ok();
        let place = ObjectPlace { bucket: BUCKET.to_owned(), key: FileObject::Upload.key(file) };
        match self.objects.ask(self.storage(), &FindObject { place, version: None }).await {
            Ok(found) => {
                let (bytes, metadata) = (found.object.size, found.object.metadata);
                if listed.is_none() {
                    if self.is_retained(file).await? {
                        return Ok(None);
                    }
                    self.add(file, &metadata, bytes).await?;
                }
                Ok(Some(FinishedUpload { bytes, metadata }))
            }
            Err(problem) if problem.class.status == 404 => {
                Ok(listed.map(|it| FinishedUpload { bytes: it.bytes, metadata: Vec::new() }))
            }
            Err(problem) => Err(problem),
        }
    }

    /// Whether a file is deleted, and its bytes are kept as the evidence of a report.
    async fn is_retained(&self, file: FileId) -> Result<bool, Problem> {
        let library = LibraryId(self.user);
        let locate =
            LocateFile { file, size: AnySize::Named(PictureSize::Original), takes_webp: false };
        self.pass
            .run_anew(async |cx| {
                Ok(cx.try_ask(&library, &locate).await?.is_ok()
                    && cx.try_ask(&library, &ReadFile { file }).await?.is_err())
            })
            .await
    }

    async fn resume(
        &self,
        upload: UploadId,
        headers: &HeaderMap,
        body: Body,
    ) -> Result<Response, Problem> {
        check_type(headers)?;
        let offset = number(headers, &UPLOAD_OFFSET)?;
        let offset = offset
            .ok_or_else(|| HEADER.because("Send where the body begins as `Upload-Offset`."))?;
        let length = number(headers, &UPLOAD_LENGTH)?;
        let mut view = match self.objects.call(self.storage(), &TakeOver { upload }).await {
            Ok(view) => own(view)?,
            // The answer to the last request may have been lost.
            Err(problem) => {
                let FinishedUpload { bytes, metadata } =
                    self.finished(upload).await?.ok_or(problem)?;
                check_offset(&metadata, bytes, offset)?;
                if body.size_hint().lower() > 0 || length.is_some_and(|it| it != bytes) {
                    return Err(PartError::Length { bytes }.problem());
                }
                return Ok(answer(StatusCode::NO_CONTENT, [(UPLOAD_OFFSET, bytes.to_string())]));
            }
        };
        check_offset(&view.metadata, view.offset, offset)?;
        if let Some(length) = length.filter(|it| view.length != Some(*it)) {
            self.check_file(noted(&view.metadata, NAMES[0]).unwrap_or_default(), Some(length))
                .await?;
            self.objects.call(self.storage(), &SetLength { upload, length }).await?;
            view.length = Some(length);
        }
        let budget = if is_partial(&view) { PartBudget::PARTIAL } else { PartBudget::FILE };
        merge(&self.objects, self.storage(), &view, budget).await?;
        let offset = self.append(&view, headers, body).await?;
        let offset = self.finish_at(offset, &view).await?.to_string();
        Ok(answer(StatusCode::NO_CONTENT, [(UPLOAD_OFFSET, offset), expiry(view.expires_at)]))
    }

    async fn append(
        &self,
        view: &UploadView,
        headers: &HeaderMap,
        body: Body,
    ) -> Result<u64, Problem> {
        let offset = match headers.get(UPLOAD_CHECKSUM) {
            Some(checksum) => {
                append_checked(&self.objects, self.storage(), view, body, checksum).await?
            }
            None => append(&self.objects, self.storage(), view, body).await?,
        };
        // A session that has ended meanwhile makes no file.
        self.pass.authenticate_anew(headers).await?;
        Ok(offset)
    }

    /// Makes a file of an upload that has come to its end.
    async fn finish_at(&self, offset: u64, view: &UploadView) -> Result<u64, Problem> {
        if view.length == Some(offset) && !is_partial(view) {
            let view =
                self.objects.ask(self.storage(), &FindUpload { upload: view.upload }).await?;
            self.finish(&view).await?;
        }
        Ok(offset)
    }

    pub(super) async fn finish(&self, view: &UploadView) -> Result<(), Problem> {
        let UploadView { upload, changes, offset, .. } = *view;
        let (etag, condition) = (upload.to_string(), ObjectPrecondition::Any);
        if offset == 0 {
            let put = PutObject {
                place: view.place.clone(),
                body: NewBody::Inline(Vec::new()),
                etag,
                headers: ObjectHeaders::default(),
                metadata: view.metadata.clone(),
                tags: Vec::new(),
                checksum: None,
                condition,
            };
            self.objects.put(self.storage(), &put).await?;
            self.objects.call(self.storage(), &AbortUpload { upload }).await?;
        } else {
            let complete = CompleteUpload {
                upload,
                changes,
                parts: Vec::new(),
                etag,
                checksum: None,
                condition,
            };
            self.objects.call(self.storage(), &complete).await?;
        }
        self.add(FileId(upload.0), &view.metadata, offset).await
    }

    async fn add(&self, file: FileId, metadata: &[TextPair], bytes: u64) -> Result<(), Problem> {
        // An upload without this metadata was not created through tus.
        let [name, content_type] = NAMES.map(|it| noted(metadata, it).map(str::to_owned));
        let (name, content_type) = name.zip(content_type).ok_or_else(no_upload)?;
        self.library(&AddFile { file, name, content_type, bytes }).await?;
        Ok(())
    }

    async fn terminate(&self, upload: UploadId) -> Result<Response, Problem> {
        match self.objects.ask(self.storage(), &FindUpload { upload }).await {
            Ok(view) => {
                own(view)?;
                self.objects.call(self.storage(), &AbortUpload { upload }).await?;
            }
            Err(problem) => {
                self.finished(upload).await?.ok_or(problem)?;
                let name = FileName { owner: self.user, file: FileId(upload.0) };
                self.library(&DeleteFile { file: name.file }).await?;
                // The bytes go before the answer: a `HEAD` that found them would add the file again.
                if !self.is_retained(name.file).await? {
                    FileStorage::new(self.objects.clone())
                        .delete(name, [FileObject::Upload])
                        .await?;
                }
            }
        }
        Ok(answer(StatusCode::NO_CONTENT, []))
    }
}

// Concatenation: a final upload takes the parts of partial ones, each in a command. A repeat or a `HEAD` completes that.

/// The metadata under which a final upload keeps the length that it is to have.
const JOINED_BYTES: &str = "joined-bytes";

impl Uploader {
    /// How long uploads are together. All have to be partial and complete.
    async fn joined_bytes(&self, parts: &[UploadId]) -> Result<u64, Problem> {
        let mut bytes = 0;
        for (at, &upload) in parts.iter().enumerate() {
            let part = own(self.objects.ask(self.storage(), &FindUpload { upload }).await?)?;
            if part.length != Some(part.offset)
                || !is_partial(&part)
                || parts[..at].contains(&upload)
            {
                return Err(HEADER.because(format!(
                    "The upload {upload} is not complete, not partial, or named twice."
                )));
            }
            bytes += part.offset;
        }
        Ok(bytes)
    }

    /// Joins the partial uploads that are left to a final one, and makes a file of it.
    pub(super) async fn join(
        &self,
        upload: UploadId,
        metadata: &[TextPair],
    ) -> Result<(), Problem> {
        let parts = joined_uploads(noted(metadata, UPLOAD_CONCAT.as_str()).unwrap_or_default())?;
        for (at, from) in parts.into_iter().enumerate() {
            match self.objects.call(self.storage(), &JoinUpload { upload, from }).await {
                // The partial upload is already joined, or the length check will show that it is missing.
                Err(problem) if problem.class.status == 404 => {}
                Err(problem) if at > 0 && problem.class.status < 429 => {
                    return Err(partly_done(problem));
                }
                joined => joined?,
            }
        }
        let view = self.objects.ask(self.storage(), &FindUpload { upload }).await?;
        if noted(metadata, JOINED_BYTES) != Some(&view.offset.to_string()) {
            self.objects.call(self.storage(), &AbortUpload { upload }).await?;
            return Err(PARTLY_DONE.because(
                "A partial upload has ended before it was joined, and the others are used up. Upload the file again.",
            ));
        }
        self.finish(&view).await
    }
}

// `Idempotency-Key` of a creation: a repeat gets the same upload.

/// The upload that belongs to the idempotency key of a request, if it has one. Headers distinguish a repeat from
/// another request.
async fn named_by_key(
    gateway: &Gateway,
    pass: &mut Pass,
    head: &Parts,
) -> Result<Option<UploadId>, Problem> {
    let Some(sent) = sent_key(&head.headers)? else { return Ok(None) };
    let values = [UPLOAD_CONCAT, UPLOAD_LENGTH, UPLOAD_METADATA]
        .map(|it| head.headers.get(it).map_or(&[][..], |it| it.as_bytes()));
    let fingerprint = fingerprint(&head.method, &head.uri, &values.join(&b'\n'));
    pass.set_key(Some(sent.of(&gateway.driver, pass.caller(), fingerprint).await?));
    let id = pass.run_anew(async |cx| cx.request().await.map(UploadId)).await;
    pass.set_key(None);
    id.map(Some)
}

// Merging of small chunks. Each request leaves a part, and their number is limited, so the last ones are merged.

/// Fewest parts that a merge saves.
const SAVED: u16 = 32;

/// How many parts an upload may have: an initial number, and one more for every `bytes_per_part`.
#[derive(Clone, Copy)]
pub(super) struct PartBudget {
    parts: u64,
    bytes_per_part: u64,
}

impl PartBudget {
    /// The budget of a whole file. Chunks of 128 KiB and more are never merged.
    const FILE: Self = Self { parts: 1_000, bytes_per_part: 128 << 10 };

    /// The budget of a partial upload, which will be joined to others.
    const PARTIAL: Self = Self { parts: 64, bytes_per_part: 2 << 20 };

    const fn at(self, bytes: u64) -> u64 {
        self.parts + bytes / self.bytes_per_part
    }
}

const _: () = assert!(PartBudget::FILE.at(FILE_BYTES_MAX) < PARTS_MAX as u64);
const _: () = assert!(PartBudget::PARTIAL.at(FILE_BYTES_MAX) < JOINED_MAX as u64);

/// Merges the last parts of an upload that has more than its budget.
async fn merge(
    objects: &ObjectClient,
    owner: StorageId,
    view: &UploadView,
    budget: PartBudget,
) -> Result<(), Problem> {
    let allowed = u16::try_from(budget.at(view.offset)).unwrap_or(PARTS_MAX);
    // Each part counts as a change, so the changes bound the number of parts.
    if view.changes <= allowed.into() {
        return Ok(());
    }
    let first = allowed - SAVED;
    let list = ListParts { upload: view.upload, after: first - 1, limit: (4 * SAVED).into() };
    let tail = objects.ask(owner, &list).await?;
    // An upload with more parts was begun by a release that did not merge.
    if tail.parts.len() <= usize::from(SAVED) + 1 || tail.has_more {
        return Ok(());
    }
    let store = objects.store().clone();
    let read = move |it: PartView| reader::read(store.clone(), owner.0.0, it.blob, 0..it.blob.size);
    let reads: Vec<_> = tail.parts.into_iter().map(read).collect();
    let mut bytes = stream::iter(reads).flatten().boxed();
    let stored = objects.receive_blob(owner, &mut bytes, &mut |_| {}).await?;
    let merge =
        MergeParts { upload: view.upload, changes: view.changes, first, part: part(stored) };
    objects.commit(owner, &merge, Some(stored)).await
}

// The bytes of a request, in parts that are kept whatever becomes of the rest.

/// Bytes of a part. A client that is cut off loses no more of what it has sent.
const PART_BYTES: usize = 8 << 20;

/// How long a client may send nothing. Its upload can be resumed later.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// Appends a body to an upload, part by part, and returns the new offset. A client that is cut off or silent only ends
/// the request: what has come until then is kept.
pub(super) async fn append(
    objects: &ObjectClient,
    owner: StorageId,
    view: &UploadView,
    body: Body,
) -> Result<u64, Problem> {
    let mut incoming =
        IncomingParts { body: body.into_data_stream(), rest: Bytes::new(), is_over: false };
    let mut offset = view.offset;
    loop {
        let mut bytes = Box::pin(incoming.part());
        let stored = objects.receive_blob(owner, &mut bytes, &mut |_| {}).await?;
        drop(bytes);
        if stored.blob.size == 0 {
            objects.discard(owner, stored).await;
            return Ok(offset);
        }
        offset = commit(objects, owner, view, offset, stored).await?;
        if incoming.is_over {
            return Ok(offset);
        }
    }
}

/// Like [`append`], for a body with a checksum: it is kept as a whole or not at all.
async fn append_checked(
    objects: &ObjectClient,
    owner: StorageId,
    view: &UploadView,
    body: Body,
    checksum: &HeaderValue,
) -> Result<u64, Problem> {
    let stated = checksum.to_str().ok().and_then(|it| it.split_once(' '));
    let stated =
        stated.and_then(|(name, sum)| Some((algorithm(name)?, BASE64_STANDARD.decode(sum).ok()?)));
    let (algorithm, sum) =
        stated.ok_or_else(|| HEADER.because("The header upload-checksum is malformed."))?;
    let mut digest = Context::new(algorithm);
    let mut body = pieces(body, FILE_BYTES_MAX);
    let stored = objects.receive_blob(owner, &mut body, &mut |piece| digest.update(piece)).await?;
    if digest.finish().as_ref() != sum {
        objects.discard(owner, stored).await;
        return Err(
            CHECKSUM.because("The checksum is not that of the body. Nothing of it is kept.")
        );
    }
    if stored.blob.size == 0 {
        objects.discard(owner, stored).await;
        return Ok(view.offset);
    }
    commit(objects, owner, view, view.offset, stored).await
}

/// Appends a blob at an offset, and returns the new offset.
async fn commit(
    objects: &ObjectClient,
    owner: StorageId,
    view: &UploadView,
    offset: u64,
    stored: StoredBlob,
) -> Result<u64, Problem> {
    // Nothing else bounds an upload whose length is deferred.
    let bytes = offset + stored.blob.size;
    if bytes > FILE_BYTES_MAX {
        objects.discard(owner, stored).await;
        return Err(AddFileError::FileSize { bytes }.problem());
    }
    let append = AppendPart { upload: view.upload, turn: view.turn, offset, part: part(stored) };
    Ok(objects.commit(owner, &append, Some(stored)).await?.offset)
}

/// A blob as a part. No client reads its MD5, so a prefix of its hash replaces that.
pub(super) fn part(stored: StoredBlob) -> UploadPartContent {
    UploadPartContent {
        stored,
        md5: *stored.hash.0.first_chunk().expect("a hash has 32 bytes"),
        checksum: None,
    }
}

fn algorithm(name: &str) -> Option<&'static Algorithm> {
    match name {
        "sha1" => Some(&SHA1_FOR_LEGACY_USE_ONLY),
        "sha256" => Some(&SHA256),
        _ => None,
    }
}

struct IncomingParts {
    body: BodyDataStream,
    /// The bytes received after the last part.
    rest: Bytes,
    is_over: bool,
}

impl IncomingParts {
    /// The next bytes, up to [`PART_BYTES`].
    fn part(&mut self) -> impl Stream<Item = io::Result<Bytes>> + Send {
        stream::unfold((self, PART_BYTES), |(incoming, left)| async move {
            if left == 0 {
                return None;
            }
            if incoming.rest.is_empty() {
                incoming.rest = incoming.next().await?;
            }
            let piece = incoming.rest.split_to(incoming.rest.len().min(left));
            let left = left - piece.len();
            Some((Ok(piece), (incoming, left)))
        })
    }

    async fn next(&mut self) -> Option<Bytes> {
        while !self.is_over {
            match timeout(SILENCE_MAX, self.body.next()).await {
                Ok(Some(Ok(piece))) if piece.is_empty() => {}
                Ok(Some(Ok(piece))) => return Some(piece),
                Ok(None | Some(Err(_))) | Err(_) => self.is_over = true,
            }
        }
        None
    }
}
