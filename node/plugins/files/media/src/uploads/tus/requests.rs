//! Request handlers of the tus adapter.

use std::sync::Arc;

use axum::body::{Body, HttpBody};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::Response;
use axum::routing::MethodFilter;
use blobs::{FileName, FileStorage};
use entity::{Command, Id, Problem, Query, Refusal, Time};
use files::media::api::{
    AddFile, AnySize, BUCKET, CheckUpload, DeleteFile, FILE_BYTES_MAX, FileId, FileObject,
    LibraryId, LocateFile, ReadFile, Size,
};
use files::objects::api::{
    AbortUpload, BeginUpload, CompleteUpload, Condition, FindObject, FindUpload, NewBody,
    ObjectHeaders, ObjectPlace, PartError, PutObject, SetLength, StorageId, TakeOver, TextPair,
    UploadId, UploadView,
};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::problem::{NOT_FOUND, respond};

use super::concatenation::JOINED_BYTES;
use super::key::named_by_key;
use super::merging::{PartBudget, merge};
use super::protocol::{
    ALGORITHMS, Concat, EXTENSIONS, FINAL, HEADER, METHOD, OTHER_VERSION, RESUMABLE,
    TUS_CHECKSUM_ALGORITHM, TUS_EXTENSION, TUS_MAX_SIZE, TUS_VERSION, UPLOAD_CHECKSUM,
    UPLOAD_CONCAT, UPLOAD_DEFER_LENGTH, UPLOAD_EXPIRES, UPLOAD_LENGTH, UPLOAD_METADATA,
    UPLOAD_OFFSET, VERSION, check_support, check_type, concat, length, metadata, method, number,
    text,
};
use super::stream::{append, append_checked};
use crate::uploads::{Uploader, UploadsState};

/// Where uploads are created.
const PATH: &str = "/files/tus";

/// Creates uploads, and says what is offered.
pub(crate) const COLLECTION: Adapter =
    Adapter { name: "Tus", method: MethodFilter::POST.or(MethodFilter::OPTIONS), path: PATH };

/// The collection with a slash at its end, as most examples of clients write it.
pub(crate) const COLLECTION_SLASH: Adapter = Adapter { path: "/files/tus/", ..COLLECTION };

/// Goes on with an upload. `POST` stands for the method that `X-HTTP-Method-Override` names.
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

/// What the key of an upload ends in that a later one joins with others.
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
            // Clients begin again from the first byte when they do not learn how far an upload is; they ask again
            // when it is locked.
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

pub(super) fn is_partial(view: &UploadView) -> bool {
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
    let at = std::time::SystemTime::UNIX_EPOCH + std::time::Duration::from_micros(at.0);
    (UPLOAD_EXPIRES, httpdate::fmt_http_date(at))
}

impl Uploader {
    pub(super) fn storage(&self) -> StorageId {
        StorageId(self.user)
    }

    async fn library<C: Command<Kind = files::media::api::Libraries>>(
        &self,
        command: &C,
    ) -> Result<C::Reply, Problem> {
        self.pass.run_anew(|cx| Ok(cx.call(&LibraryId(self.user), command)??)).await
    }

    async fn ask_library<Q: Query<Kind = files::media::api::Libraries>>(
        &self,
        query: &Q,
    ) -> Result<Q::Reply, Problem> {
        self.pass.run_anew(|cx| Ok(cx.ask(&LibraryId(self.user), query)??)).await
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
        if let Concat::Final(parts) = &concat {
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
            Concat::Partial => format!("{upload}{PARTIAL}"),
            Concat::None | Concat::Final(_) => FileObject::Upload.key(FileId(upload.0)),
        };
        let kind = kind.unwrap_or_else(|| "application/octet-stream".to_owned());
        let pair = |name: &str, text| TextPair { name: name.to_owned(), text };
        let mut metadata = vec![pair(NAMES[0], name), pair(NAMES[1], kind)];
        for name in KEPT {
            metadata.extend(text(headers, &name)?.map(|it| pair(name.as_str(), it)));
        }
        let is_final = matches!(concat, Concat::Final(_));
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
        let locate = LocateFile { file, size: AnySize::Named(Size::Original), takes_webp: false };
        self.pass
            .run_anew(|cx| {
                Ok(cx.ask(&library, &locate)?.is_ok()
                    && cx.ask(&library, &ReadFile { file })?.is_err())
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
        let (etag, condition) = (upload.to_string(), Condition::Any);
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
        // Without them it has come by another way than tus.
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
