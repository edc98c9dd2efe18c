//! Request handlers of the tus adapter.

use std::sync::Arc;

use axum::body::Body;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::Response;
use axum::routing::MethodFilter;
use entity::{Command, Id, Problem, Query, Time};
use files::media::api::{
    AddFile, BUCKET, CheckUpload, FILE_BYTES_MAX, FileId, LibraryId, ReadFile, Stored,
};
use files::objects::api::{
    AbortUpload, BeginUpload, CompleteUpload, Condition, FindObject, FindUpload, JoinUpload,
    NewBody, ObjectHeaders, ObjectPlace, PutObject, StorageId, TakeOver, TextPair, UploadId,
    UploadView,
};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::problem::{NOT_FOUND, respond};

use super::protocol::{
    ALGORITHMS, Concat, EXTENSIONS, HEADER, RESUMABLE, TUS_CHECKSUM_ALGORITHM, TUS_EXTENSION,
    TUS_MAX_SIZE, TUS_VERSION, UPLOAD_CHECKSUM, UPLOAD_CONCAT, UPLOAD_EXPIRES, UPLOAD_LENGTH,
    UPLOAD_OFFSET, VERSION, check_type, concat, metadata, number,
};
use super::stream::{append, append_checked};
use crate::{Files, Uploader};

/// Where uploads are created.
const PATH: &str = "/files/tus";

/// Creates uploads, and says what is offered.
pub(crate) const COLLECTION: Adapter =
    Adapter { name: "Tus", method: MethodFilter::POST.or(MethodFilter::OPTIONS), path: PATH };

/// Goes on with an upload.
pub(crate) const UPLOAD: Adapter = Adapter {
    name: "Tus",
    method: MethodFilter::HEAD.or(MethodFilter::PATCH).or(MethodFilter::DELETE),
    path: "/files/tus/{upload}",
};

/// The metadata under which an upload keeps the name and the media type of its file.
const NAMES: [&str; 2] = ["name", "type"];

pub(crate) async fn serve(
    files: Arc<Files>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let method = request.head.method.clone();
    let mut response = match attempt(&files, &request, body).await {
        Ok(response) => response,
        Err(problem) => {
            let mut response = respond(&problem, request.arrival.trace);
            // Clients begin again from the first byte when they do not learn how far an upload is; they ask again
            // when it is locked.
            if method == Method::HEAD && problem.class.status == 503 {
                *response.status_mut() = StatusCode::LOCKED;
            }
            response
        }
    };
    let headers = response.headers_mut();
    headers.insert(RESUMABLE, VERSION);
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(response)
}

async fn attempt(files: &Files, request: &AdapterRequest, body: Body) -> Result<Response, Problem> {
    let head = &request.head;
    if head.method == Method::OPTIONS {
        return Ok(offer());
    }
    let uploader = files.enter(request).await?;
    if head.method == Method::POST {
        return uploader.create(&head.headers, body).await;
    }
    let id = head.uri.path().rsplit('/').next().and_then(|it| it.parse::<Id>().ok());
    let upload = UploadId(id.ok_or_else(|| NOT_FOUND.because("There is no such upload."))?);
    match head.method {
        Method::HEAD => uploader.report_offset(upload).await,
        Method::DELETE => uploader.terminate(upload).await,
        _ => uploader.resume(upload, &head.headers, body).await,
    }
}

fn answer(status: StatusCode, headers: impl IntoIterator<Item = (HeaderName, String)>) -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = status;
    for (name, value) in headers {
        let value = HeaderValue::from_str(&value).expect("numbers, ids and dates are ASCII");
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

fn expiry(at: Time) -> (HeaderName, String) {
    let at = std::time::SystemTime::UNIX_EPOCH + std::time::Duration::from_micros(at.0);
    (UPLOAD_EXPIRES, httpdate::fmt_http_date(at))
}

impl Uploader {
    fn storage(&self) -> StorageId {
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

    async fn create(&self, headers: &HeaderMap, body: Body) -> Result<Response, Problem> {
        let concat = concat(headers)?;
        let length = number(headers, &UPLOAD_LENGTH)?;
        if length.is_none() && !matches!(concat, Concat::Final(_)) {
            return Err(HEADER.because("Send the length of the file as `Upload-Length`."));
        }
        let [name, kind] = metadata(headers)?;
        let name = name.unwrap_or_else(|| "file".to_owned());
        let bytes = match &concat {
            Concat::Final(parts) => Some(self.joined_bytes(parts).await?),
            Concat::None | Concat::Partial => length,
        };
        self.ask_library(&CheckUpload { name: name.clone(), bytes }).await?;
        let upload = UploadId(self.objects.id());
        let key = match concat {
            Concat::Partial => format!("{upload}/partial"),
            Concat::None | Concat::Final(_) => Stored::Upload.key(FileId(upload.0)),
        };
        let kind = kind.unwrap_or_else(|| "application/octet-stream".to_owned());
        let metadata = NAMES
            .iter()
            .zip([name, kind])
            .map(|(name, text)| TextPair { name: (*name).to_owned(), text });
        let begin = BeginUpload {
            upload,
            place: ObjectPlace { bucket: BUCKET.to_owned(), key },
            headers: ObjectHeaders::default(),
            metadata: metadata.collect(),
            tags: Vec::new(),
            checksum: None,
            length,
        };
        self.objects.call(self.storage(), &begin).await?;
        if let Concat::Final(parts) = concat {
            return self.join(upload, parts).await;
        }
        let location = (header::LOCATION, format!("{PATH}/{upload}"));
        let view = self.objects.call(self.storage(), &TakeOver { upload }).await?;
        if !headers.contains_key(header::CONTENT_TYPE) && length != Some(0) {
            return Ok(answer(StatusCode::CREATED, [location, expiry(view.expires_at)]));
        }
        let offset = if length == Some(0) { 0 } else { self.append(&view, headers, body).await? };
        let offset = (UPLOAD_OFFSET, self.finish_at(offset, &view).await?.to_string());
        Ok(answer(StatusCode::CREATED, [location, offset, expiry(view.expires_at)]))
    }

    /// How long uploads are together. All have to be complete.
    async fn joined_bytes(&self, parts: &[UploadId]) -> Result<u64, Problem> {
        let mut bytes = 0;
        for &upload in parts {
            let part = self.objects.ask(self.storage(), &FindUpload { upload }).await?;
            if part.length != Some(part.offset) {
                return Err(HEADER.because(format!("The upload {upload} is not complete.")));
            }
            bytes += part.offset;
        }
        Ok(bytes)
    }

    /// Makes one file of several uploads.
    async fn join(&self, upload: UploadId, parts: Vec<UploadId>) -> Result<Response, Problem> {
        for from in parts {
            self.objects.call(self.storage(), &JoinUpload { upload, from }).await?;
        }
        let view = self.objects.ask(self.storage(), &FindUpload { upload }).await?;
        self.finish(&view).await?;
        Ok(answer(StatusCode::CREATED, [(header::LOCATION, format!("{PATH}/{upload}"))]))
    }

    async fn report_offset(&self, upload: UploadId) -> Result<Response, Problem> {
        // A request that still waits for the same client gives way: this one may be on another node.
        let view = match self.objects.call(self.storage(), &TakeOver { upload }).await {
            Ok(view) => view,
            Err(problem) => {
                let bytes = self.finished(upload).await?.ok_or(problem)?.to_string();
                return Ok(answer(
                    StatusCode::OK,
                    [(UPLOAD_OFFSET, bytes.clone()), (UPLOAD_LENGTH, bytes)],
                ));
            }
        };
        // A client sends nothing more when all bytes are there, also if a node ended before it had made a file of them.
        if let Err(problem) = self.finish_at(view.offset, &view).await {
            self.finished(upload).await?.ok_or(problem)?;
        }
        let mut headers = vec![(UPLOAD_OFFSET, view.offset.to_string()), expiry(view.expires_at)];
        headers.extend(view.length.map(|it| (UPLOAD_LENGTH, it.to_string())));
        if view.place.key.ends_with("/partial") {
            headers.push((UPLOAD_CONCAT, "partial".to_owned()));
        }
        Ok(answer(StatusCode::OK, headers))
    }

    /// The size of a file that was uploaded completely. It is added to the library if a node ended before it had done that.
    async fn finished(&self, upload: UploadId) -> Result<Option<u64>, Problem> {
        let file = FileId(upload.0);
        if let Ok(found) = self.ask_library(&ReadFile { file }).await {
            return Ok(Some(found.bytes));
        }
        let place = ObjectPlace { bucket: BUCKET.to_owned(), key: Stored::Upload.key(file) };
        match self.objects.ask(self.storage(), &FindObject { place, version: None }).await {
            Ok(found) => {
                let bytes = found.object.size;
                self.add(file, found.object.metadata, bytes).await?;
                Ok(Some(bytes))
            }
            Err(problem) if problem.class.status == 404 => Ok(None),
            Err(problem) => Err(problem),
        }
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
        let mut view = self.objects.call(self.storage(), &TakeOver { upload }).await?;
        // The storage refuses what does not begin where the upload ends.
        view.offset = offset;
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
        if view.length == Some(offset) && !view.place.key.ends_with("/partial") {
            let view =
                self.objects.ask(self.storage(), &FindUpload { upload: view.upload }).await?;
            self.finish(&view).await?;
        }
        Ok(offset)
    }

    async fn finish(&self, view: &UploadView) -> Result<(), Problem> {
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
        self.add(FileId(upload.0), view.metadata.clone(), offset).await
    }

    async fn add(&self, file: FileId, metadata: Vec<TextPair>, bytes: u64) -> Result<(), Problem> {
        let mut texts =
            NAMES.map(|name| metadata.iter().find(|it| it.name == name).map(|it| it.text.clone()));
        let [name, content_type] =
            texts.each_mut().map(|it| it.take().expect("noted when it began"));
        self.library(&AddFile { file, name, content_type, bytes }).await?;
        Ok(())
    }

    async fn terminate(&self, upload: UploadId) -> Result<Response, Problem> {
        self.objects.call(self.storage(), &AbortUpload { upload }).await?;
        Ok(answer(StatusCode::NO_CONTENT, []))
    }
}
