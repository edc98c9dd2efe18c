//! Requests of `WebDAV`: addresses, headers, and the choice of a method.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use base::outcome::partly_done;
use cluster::request::ShardFailure;
use drive::drive::api::{
    ChangeGuarded, DavLock, DeleteGuarded, DriveEntry, DriveError, DrivePath, Inspect,
    InspectedPath, LockPath, PathChange, PathChangeResult, PathPrecondition, RefreshLock, Role,
    ShareKey, Unlock,
};
use entity::operation::NOT_FINALIZED;
use entity::route::Access;
use entity::{Id, Problem, ProblemClass, Refusal, Time};
use futures::{StreamExt, TryStreamExt, stream};
use gateway::adapter::AdapterRequest;
use gateway::problem::{NOT_FOUND, UNSUPPORTED_MEDIA_TYPE, respond};
use media::uploads::ascii;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::content::{check_whole, incomplete};
use crate::session::{BAD_REQUEST, DriveAccess, DriveCredentials, DriveSession, DriveState};
use crate::webdav::xml;

/// The method is unknown, or not for this kind of entry.
const METHOD: ProblemClass = ProblemClass { status: 405, code: "method_not_allowed" };

/// A name is stored composed and requested decomposed, or the other way round.
const OTHER_FORM: ProblemClass = ProblemClass { status: 409, code: "drive_unicode_form" };

/// Prefixes of Finder's `User-Agent`.
const FINDER: [&str; 2] = ["WebDAVFS/", "WebDAVLib/"];

/// The path of the user's own drive.
const OWN: &str = "dav";

/// The path of shared folders, each under its key.
const SHARED: &str = "dav-shared";

const METHODS: &str =
    "OPTIONS, GET, HEAD, PUT, DELETE, MKCOL, COPY, MOVE, PROPFIND, PROPPATCH, LOCK, UNLOCK, REPORT";

/// The characters that are percent-encoded in URLs.
const ENCODED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/');

/// An admitted request, with the entry at its path.
pub(super) struct DavRequest {
    pub(super) request: AdapterRequest,
    pub(super) session: Arc<DriveSession>,
    pub(super) path: DrivePath,
    pub(super) found: InspectedPath,
    /// The state that its preconditions saw. A write checks it again in its transaction.
    pub(super) expected: Vec<PathPrecondition>,
    /// The lock tokens in its header `If`.
    pub(super) tokens: Vec<Id>,
}

pub(crate) fn is_webdav(head: &Parts) -> bool {
    // Windows probes the root of a server for support of the protocol.
    matches!(head.uri.path().split('/').nth(1), Some(OWN | SHARED))
        || (head.method == Method::OPTIONS && head.uri.path() == "/")
}

pub(crate) async fn serve(
    stores: Arc<DriveState>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    if request.head.method == Method::OPTIONS {
        return Ok(
            [("allow", METHODS), ("dav", "1, 2, 3"), ("ms-author-via", "DAV")].into_response()
        );
    }
    let trace = request.arrival.trace;
    let served = async { DavRequest::enter(&stores, request).await?.dispatch(body).await }.await;
    Ok(served.unwrap_or_else(|mut problem| {
        if problem.class == DriveError::IntoItself.problem().class {
            problem.class.status = 403;
        }
        let mut response = respond(&problem, trace);
        let (name, value): (HeaderName, _) = match problem.class.status {
            401 => (header::WWW_AUTHENTICATE, "Basic realm=\"roost\", charset=\"UTF-8\""),
            405 => (header::ALLOW, METHODS),
            _ => return response,
        };
        response.headers_mut().insert(name, HeaderValue::from_static(value));
        response
    }))
}

impl DavRequest {
    async fn enter(stores: &DriveState, request: AdapterRequest) -> Result<Self, Problem> {
        let method = request.head.method.as_str();
        let is_read = matches!(method, "GET" | "HEAD" | "PROPFIND" | "REPORT");
        let creates = matches!(method, "LOCK" | "MKCOL" | "PUT");
        let intent = if is_read { DriveAccess::Read } else { DriveAccess::Write };
        let login = DriveCredentials::of_webdav(&request.head.headers, intent)?;
        let pass = login.enter(&request, Access::Account, &stores.objects).await?;
        let (share, path) = address(request.head.uri.path()).map_err(|problem| {
            // A name that cannot be created does not exist. Finder requests `Icon\r` in every folder.
            if problem.class == BAD_REQUEST && !creates {
                DriveError::Unknown.problem()
            } else {
                problem
            }
        })?;
        let session = DriveSession::open(stores, login, pass, share).await?;
        let found = session.ask(&Inspect { share, path: path.clone() }).await?;
        if !is_read && found.role < Role::Editor {
            return Err(DriveError::Role.problem());
        }
        let mut dav =
            Self { request, session, path, found, expected: Vec::new(), tokens: Vec::new() };
        if let Err(problem) = dav.check_form(&dav.path).await {
            let is_unknown = problem.class == OTHER_FORM && !creates;
            return Err(if is_unknown { DriveError::Unknown.problem() } else { problem });
        }
        dav.check_conditions(is_read).await?;
        Ok(dav)
    }

    /// Refuses a path that is stored in another Unicode form. Most clients take the forms for two names, and would rename a
    /// file by deleting the only one. Finder takes them for one, and decomposes all names.
    async fn check_form(&self, path: &DrivePath) -> Result<(), Problem> {
        let agent = self.header("user-agent")?.unwrap_or_default();
        if FINDER.iter().any(|it| agent.starts_with(it)) {
            return Ok(());
        }
        let inspect = async |path: &DrivePath| {
            let inspect = Inspect { share: self.session.share, path: path.clone() };
            self.session.ask(&inspect).await.map(|it| it.entry)
        };
        let own = if *path == self.path { self.found.entry.clone() } else { inspect(path).await? };
        let is_other = match (own, path.split()) {
            (Some(entry), _) => entry.path != *path,
            (None, Some((folder, _))) if !folder.as_str().is_ascii() => {
                inspect(&folder).await?.is_some_and(|it| it.path != folder)
            }
            (None, _) => false,
        };
        let why = "A name of the path is stored in another Unicode form; spell it as it is listed.";
        if is_other { Err(OTHER_FORM.because(why)) } else { Ok(()) }
    }

    async fn dispatch(self, body: Body) -> Result<Response, Problem> {
        match self.request.head.method.as_str() {
            "GET" | "HEAD" if self.entry()?.file.is_some() => {
                self.session.download(self.entry()?, &self.request.head.headers).await
            }
            "GET" | "HEAD" => {
                Ok("This is a folder. Open its address in a file manager.\n".into_response())
            }
            "PROPFIND" => self.find_properties(body).await,
            "PROPPATCH" => self.patch_properties(body).await,
            "REPORT" => self.report(body).await,
            "PUT" => self.put(body).await,
            "MKCOL" => self.make_folder(body).await,
            "DELETE" => self.delete().await,
            "COPY" | "MOVE" => self.transfer().await,
            "LOCK" => self.lock(body).await,
            "UNLOCK" => self.unlock().await,
            _ => Err(METHOD.because("Method not allowed: see the header Allow.")),
        }
    }

    pub(super) fn entry(&self) -> Result<&DriveEntry, Problem> {
        self.found.entry.as_ref().ok_or_else(|| DriveError::Unknown.problem())
    }

    pub(super) fn header(&self, name: &str) -> Result<Option<&str>, Problem> {
        let value = self.request.head.headers.get(name);
        value
            .map(|it| str::from_utf8(it.as_bytes()).map_err(|_not_text| malformed(name)))
            .transpose()
    }

    /// The header `Depth`, which has to be one of these; the first when it is not given.
    pub(super) fn depth(&self, allowed: &[&'static str]) -> Result<&'static str, Problem> {
        let given = self.header("depth")?.unwrap_or(allowed[0]);
        allowed
            .iter()
            .copied()
            .find(|it| it.eq_ignore_ascii_case(given))
            .ok_or_else(|| malformed("Depth"))
    }

    /// The path of an address in a header; none if it is in another drive or share.
    fn path_of(&self, text: &str) -> Result<Option<DrivePath>, Problem> {
        let uri: Uri = text
            .parse()
            .map_err(|_no_uri| BAD_REQUEST.because(format!("{text:?} is no address.")))?;
        match address(uri.path()) {
            Err(problem) if problem.class == NOT_FOUND => Ok(None),
            found => found.map(|(share, path)| (share == self.session.share).then_some(path)),
        }
    }
}

/// The address of a path. That of a folder ends with a slash.
pub(super) fn href(share: Option<ShareKey>, path: &DrivePath, is_folder: bool) -> String {
    let root = share.map_or_else(|| OWN.to_owned(), |it| format!("{SHARED}/{it}"));
    let slash = if is_folder && !path.is_root() { "/" } else { "" };
    format!("/{root}{}{slash}", utf8_percent_encode(path.as_str(), ENCODED))
}

fn address(path: &str) -> Result<(Option<ShareKey>, DrivePath), Problem> {
    let mut names = path.split('/').filter(|it| !it.is_empty());
    let unknown = || {
        NOT_FOUND.because(format!("Drives are at /{OWN}/, and shared folders at /{SHARED}/SHARE/."))
    };
    let share = match names.next() {
        Some(OWN) => None,
        // No links: their secrets would be in logs, which have the paths of requests.
        Some(SHARED) => {
            let key = names.next().and_then(|it| it.parse::<ShareKey>().ok());
            Some(key.filter(|it| it.link.is_none()).ok_or_else(unknown)?)
        }
        _ => return Err(unknown()),
    };
    let path = names.try_fold(DrivePath::default(), |path, name| {
        let name = percent_decode_str(name).decode_utf8().map_err(|it| it.to_string())?;
        path.join(&name).map_err(|it| it.to_string())
    });
    Ok((
        share,
        path.map_err(|error| BAD_REQUEST.because(format!("The address has no path: {error}.")))?,
    ))
}

pub(super) fn malformed(name: &str) -> Problem {
    BAD_REQUEST.because(format!("The header {name} is missing or malformed."))
}

// Conditions of a request: `If` (RFC 4918, 10.4), and those of RFC 9110, 13.1.

/// Most lists of a header `If`. Each may name another path, which takes a query.
const LISTS_MAX: usize = 32;

/// Terms that all have to hold for one resource.
#[derive(Debug, Eq, PartialEq)]
struct IfList<'a> {
    /// The tagged resource; none for that of the request.
    resource: Option<&'a str>,
    /// The terms, each with the truth value that it must have.
    terms: Vec<(bool, IfTerm<'a>)>,
}

#[derive(Debug, Eq, PartialEq)]
enum IfTerm<'a> {
    /// A lock token; none if it is not one of ours.
    Token(Option<Id>),
    Tag(&'a str),
}

impl DavRequest {
    /// Refuses unless the conditions hold, and notes what they have seen. A read leaves `If-None-Match` to its response.
    async fn check_conditions(&mut self, is_read: bool) -> Result<(), Problem> {
        let entry = self.found.entry.as_ref();
        let has_any = |tags: &str| {
            entry.is_some() && tags.split(',').any(|it| it.trim() == "*" || has_tag(entry, it))
        };
        let is_older = |date: &str| {
            let since = httpdate::parse_http_date(date).ok()?.duration_since(UNIX_EPOCH).ok()?;
            Some(entry?.file?.modified_at.since(Time(0)).as_secs() <= since.as_secs())
        };
        let matched = self
            .header("if-match")?
            .map(has_any)
            .or(self.header("if-unmodified-since")?.and_then(is_older));
        let unmatched = self
            .header("if-none-match")?
            .filter(|_| !is_read)
            .map(|it| !has_any(&it.replace("W/", "")));
        let mut expected =
            Vec::from_iter(matched.or(unmatched).map(|_| PathPrecondition::of(&self.path, entry)));

        let lists =
            self.header("if")?.map(|it| read(it).ok_or_else(|| malformed("If"))).transpose()?;
        let (mut holds, mut tokens) = (lists.is_none(), Vec::new());
        for IfList { resource, terms } in lists.into_iter().flatten() {
            let path = resource.map_or(Ok(Some(self.path.clone())), |it| self.path_of(it))?;
            let Some(path) = path else { continue };
            let entry = if path == self.path {
                entry.cloned()
            } else {
                self.session
                    .ask(&Inspect { share: self.session.share, path: path.clone() })
                    .await?
                    .entry
            };
            // A new name in a locked folder needs the token of the folder.
            let folder =
                path.split().filter(|_| entry.is_none()).map_or_else(|| path.clone(), |it| it.0);
            // webdavclient3 sends its token with every request, also when it reads other paths before a write.
            let is_probe = is_read && resource.is_none();
            let mut is_true = true;
            for (wanted, term) in terms {
                is_true &= wanted
                    == match term {
                        IfTerm::Token(token) => {
                            tokens.extend(token);
                            let mut locks = self.found.locks.iter();
                            locks.any(|it| {
                                Some(it.token) == token
                                    && (is_probe || it.covers(&path) || it.covers(&folder))
                            })
                        }
                        IfTerm::Tag(tag) => {
                            expected.push(PathPrecondition::of(&path, entry.as_ref()));
                            has_tag(entry.as_ref(), tag)
                        }
                    };
            }
            holds |= is_true;
        }
        if !holds || matched == Some(false) || unmatched == Some(false) {
            return Err(DriveError::Changed.problem());
        }
        expected.dedup();
        (self.expected, self.tokens) = (expected, tokens);
        Ok(())
    }
}

fn has_tag(entry: Option<&DriveEntry>, tag: &str) -> bool {
    entry
        .and_then(|it| it.file)
        .is_some_and(|it| tag.trim().trim_matches('"') == it.revision.to_string())
}

/// Parses a header `If`. One of its lists has to hold.
fn read(mut text: &str) -> Option<Vec<IfList<'_>>> {
    let (mut lists, mut resource) = (Vec::new(), None);
    while !text.trim_start().is_empty() && lists.len() < LISTS_MAX {
        resource = enclosed(&mut text, '<', '>').or(resource);
        text = text.trim_start().strip_prefix('(')?;
        let mut terms = Vec::new();
        while terms.is_empty() || !text.trim_start().starts_with(')') {
            text = text.trim_start();
            let negated = text.split_at_checked(3).filter(|it| it.0.eq_ignore_ascii_case("not"));
            text = negated.map_or(text, |it| it.1);
            let token = enclosed(&mut text, '<', '>').map(|it| IfTerm::Token(read_token(it)));
            terms.push((
                negated.is_none(),
                token.or_else(|| enclosed(&mut text, '[', ']').map(IfTerm::Tag))?,
            ));
        }
        text = &text.trim_start()[1..];
        lists.push(IfList { resource, terms });
    }
    (!lists.is_empty() && text.trim_start().is_empty()).then_some(lists)
}

/// Takes what stands between two brackets at the beginning of a text.
fn enclosed<'a>(text: &mut &'a str, open: char, close: char) -> Option<&'a str> {
    let (inner, rest) = text.trim_start().strip_prefix(open)?.split_once(close)?;
    *text = rest;
    Some(inner)
}

// `PUT`, `MKCOL`, `DELETE`, `MOVE`, `COPY`, `LOCK` and `UNLOCK`. Each is one command, except the copy of a tree.

/// The destination is outside of the drive or share. Source of the status: RFC 4918, 9.8.5.
const ELSEWHERE: ProblemClass = ProblemClass { status: 502, code: "drive_destination" };

/// Files of a tree that are copied at once.
const COPIES_AHEAD: usize = 32;

impl DavRequest {
    /// Changes the path of the request, under its conditions.
    pub(super) async fn change(&self, change: PathChange) -> Result<PathChangeResult, Problem> {
        self.change_at(self.path.clone(), self.expected.clone(), change).await
    }

    async fn change_at(
        &self,
        path: DrivePath,
        expected: Vec<PathPrecondition>,
        change: PathChange,
    ) -> Result<PathChangeResult, Problem> {
        let (share, tokens) = (self.session.share, self.tokens.clone());
        self.session.call(&ChangeGuarded { share, path, expected, tokens, change }).await
    }

    pub(super) async fn put(self, body: Body) -> Result<Response, Problem> {
        check_whole(&self.request.head.headers)?;
        let is_folder = self.found.entry.as_ref().is_some_and(|it| it.file.is_none());
        if is_folder || self.request.head.uri.path().ends_with('/') {
            return Err(METHOD.because("The path names a folder; name a file."));
        }
        // A fraction is cut off, and a time before 1970 is its beginning.
        let number = |name| {
            let whole = |it: &str| it.split('.').next()?.parse::<i64>().ok();
            let read =
                |it| whole(it).map(|it| it.max(0).unsigned_abs()).ok_or_else(|| malformed(name));
            self.header(name)?.map(read).transpose()
        };
        // Finder sends chunks, and names the length so. The time is an extension of ownCloud, which rclone can send.
        let (length, seconds) = (number("x-expected-entity-length")?, number("x-oc-mtime")?);

        let (content, size) = self.session.receive(&self.request.head.headers, body).await?;
        if let Some(length) = length.filter(|it| *it != size) {
            return Err(incomplete(&format!("it has {size} bytes, not {length}")));
        }
        self.session.verify_login(&self.request).await?;
        let modified_at = seconds.map(|it| Time(0) + Duration::from_secs(it));
        let changed = self.change(PathChange::Put { content, modified_at }).await?;
        let mut response = written(changed);
        response
            .headers_mut()
            .extend(changed.revision.map(|it| (header::ETAG, ascii(&format!("\"{it}\"")))));
        if seconds.is_some() {
            response.headers_mut().insert("x-oc-mtime", HeaderValue::from_static("accepted"));
        }
        Ok(response)
    }

    async fn make_folder(self, body: Body) -> Result<Response, Problem> {
        if !self.request.read(body).await?.is_empty() {
            return Err(UNSUPPORTED_MEDIA_TYPE.because("MKCOL takes no body."));
        }
        let exists = DriveError::Exists.problem();
        let made = if self.found.entry.is_some() {
            Err(exists.clone())
        } else {
            self.change(PathChange::MakeFolder).await
        };
        made.map(written).map_err(|it| if it == exists { METHOD.because(it.detail) } else { it })
    }

    async fn delete(self) -> Result<Response, Problem> {
        if self.entry()?.file.is_none() {
            self.depth(&["infinity"])?;
        }
        let full = match self.change(PathChange::Delete).await {
            Err(it) if it.class == ShardFailure::StorageFull.class() => it,
            deleted => return deleted.map(written),
        };
        let Self { session, path, expected, tokens, .. } = &self;
        let (path, expected, tokens) = (path.clone(), expected.clone(), tokens.clone());
        session
            .call(&DeleteGuarded { share: session.share, path, expected, tokens })
            .await
            .map(written)
            .map_err(|it| if it.class == NOT_FINALIZED { full } else { it })
    }

    async fn transfer(mut self) -> Result<Response, Problem> {
        let (source, is_move) = (self.entry()?.clone(), self.request.head.method == "MOVE");
        let to =
            self.path_of(self.header("destination")?.ok_or_else(|| malformed("Destination"))?)?;
        let to = to.ok_or_else(|| {
            ELSEWHERE.because("The destination is in another drive or share; upload it there.")
        })?;
        // RFC 4918 defines no copy of depth 1. webdavclient3 sends that to copy a whole folder.
        let depths: &[_] = if is_move { &["infinity"] } else { &["infinity", "0", "1"] };
        let is_deep = source.file.is_none() && self.depth(depths)? != "0";
        let is_same = to.within(&self.path).is_some_and(|it| it.is_root());
        match self.header("overwrite")?.unwrap_or("T") {
            _ if to == self.path => return Err(DriveError::IntoItself.problem()),
            "F" | "f" if !is_same => self.expected.push(PathPrecondition::of(&to, None)),
            "F" | "f" | "T" | "t" => {}
            _ => return Err(malformed("Overwrite")),
        }
        if !is_same {
            self.check_form(&to).await?;
        }
        if is_move {
            let moved = self.change(PathChange::Move(to)).await?;
            return Ok(written(PathChangeResult { is_new: moved.is_new || is_same, ..moved }));
        }

        let copied = self.change(PathChange::Copy(to.clone())).await?;
        if is_deep {
            self.copy_contents(&source, &to).await.map_err(partly_done)?;
        }
        Ok(written(copied))
    }

    async fn copy_contents(&self, source: &DriveEntry, to: &DrivePath) -> Result<(), Problem> {
        let mut list = Some(self.listing(true));
        let copy = async |it: DriveEntry| {
            let target = it.path.within(&source.path).and_then(|it| to.concat(&it).ok());
            let target = target.ok_or_else(|| DriveError::PathSize.problem())?;
            self.change_at(it.path, Vec::new(), PathChange::Copy(target)).await.map(|_copied| ())
        };
        while let Some(mut asked) = list {
            let page = self.session.ask(&asked).await?;
            let (folders, files): (Vec<_>, Vec<_>) =
                page.entries.into_iter().partition(|it| it.file.is_none());
            for folder in folders {
                copy(folder).await?;
            }
            let pending: Vec<_> = files.into_iter().map(&copy).collect();
            stream::iter(pending).buffer_unordered(COPIES_AHEAD).try_collect::<()>().await?;
            asked.cursor = page.next;
            list = asked.cursor.is_some().then_some(asked);
        }
        Ok(())
    }
}

fn written(changed: PathChangeResult) -> Response {
    if changed.is_new { StatusCode::CREATED } else { StatusCode::NO_CONTENT }.into_response()
}

pub(super) const SUPPORTED: &str = "<D:lockentry><D:lockscope><D:exclusive/></D:lockscope><D:locktype><D:write/></D:locktype>\
    </D:lockentry><D:lockentry><D:lockscope><D:shared/></D:lockscope><D:locktype><D:write/></D:locktype></D:lockentry>";

const SCHEME: &str = "urn:uuid:";

impl DavRequest {
    async fn lock(self, body: Body) -> Result<Response, Problem> {
        let (body, share, path) =
            (self.request.read(body).await?, self.session.share, self.path.clone());
        let asked = self
            .header("timeout")?
            .and_then(|it| it.split(',').next()?.trim().strip_prefix("Second-")?.parse().ok());
        let seconds = asked.unwrap_or(u32::MAX);
        let lock = if body.is_empty() {
            let token = *self.tokens.first().ok_or_else(|| DriveError::Changed.problem())?;
            self.session.call(&RefreshLock { share, path, token, seconds }).await?
        } else {
            let (is_shared, owner) = read_lock(&body)?;
            let (is_deep, tokens) = (self.depth(&["infinity", "0"])? != "0", self.tokens.clone());
            self.session
                .call(&LockPath { share, path, is_deep, is_shared, owner, seconds, tokens })
                .await?
        };

        let found = discovery(&lock, share, self.request.gateway.client.now());
        let code = if self.found.entry.is_some() { StatusCode::OK } else { StatusCode::CREATED };
        let mut response =
            xml::document(code, "prop", &format!("<D:lockdiscovery>{found}</D:lockdiscovery>"));
        response
            .headers_mut()
            .insert("lock-token", ascii(&format!("<{}>", write_token(lock.token))));
        Ok(response)
    }

    async fn unlock(self) -> Result<Response, Problem> {
        // Windows may omit the angle brackets around the token.
        let text = self
            .header("lock-token")?
            .ok_or_else(|| malformed("Lock-Token"))?
            .trim_matches(['<', '>']);
        let token = read_token(text).ok_or_else(|| DriveError::LockUnknown.problem())?;
        self.session
            .call(&Unlock { share: self.session.share, path: self.path.clone(), token })
            .await?;
        Ok(StatusCode::NO_CONTENT.into_response())
    }
}

/// Whether a `lockinfo` requests a shared lock, and its owner.
fn read_lock(body: &[u8]) -> Result<(bool, String), Problem> {
    let document = xml::parse(body, "lockinfo")?;
    let root = document.root_element();
    let has = |outer, inner| xml::child(root, outer).and_then(|it| xml::child(it, inner)).is_some();
    if !has("locktype", "write") || has("lockscope", "shared") == has("lockscope", "exclusive") {
        return Err(BAD_REQUEST.because("Ask for a write lock that is exclusive or shared."));
    }
    Ok((has("lockscope", "shared"), xml::child(root, "owner").map_or_default(xml::standalone)))
}

/// A lock as an `activelock`.
pub(super) fn discovery(lock: &DavLock, share: Option<ShareKey>, now: Time) -> String {
    let scope = if lock.is_shared { "shared" } else { "exclusive" };
    let depth = if lock.is_deep { "infinity" } else { "0" };
    let (owner, seconds) = (&lock.owner, lock.until.since(now).as_millis().div_ceil(1_000));
    let (token, root) = (write_token(lock.token), href(share, &lock.path, false));
    format!(
        "<D:activelock><D:locktype><D:write/></D:locktype><D:lockscope><D:{scope}/></D:lockscope><D:depth>{depth}</D:depth>\
        {owner}<D:timeout>Second-{seconds}</D:timeout><D:locktoken><D:href>{token}</D:href></D:locktoken>\
        <D:lockroot><D:href>{root}</D:href></D:lockroot></D:activelock>"
    )
}

fn write_token(token: Id) -> String {
    let it = format!("{:032x}", token.0);
    format!("{SCHEME}{}-{}-{}-{}-{}", &it[..8], &it[8..12], &it[12..16], &it[16..20], &it[20..])
}

fn read_token(text: &str) -> Option<Id> {
    let token = Id(u128::from_str_radix(&text.strip_prefix(SCHEME)?.replace('-', ""), 16).ok()?);
    (write_token(token) == text).then_some(token)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_read() {
        let text = "<http://a/dav/b> (<urn:uuid:00000000-0000-0000-0000-000000000007> [\"x\"]) (Not <DAV:no-lock>)";
        let first = vec![(true, IfTerm::Token(Some(Id(7)))), (true, IfTerm::Tag("\"x\""))];
        let lists = [first, vec![(false, IfTerm::Token(None))]];
        assert_eq!(
            read(text),
            Some(lists.map(|terms| IfList { resource: Some("http://a/dav/b"), terms }).into())
        );
        for wrong in
            ["", "()", "(<a>", "<a>", "(<a>) b", "(Not)", "(é한)", &"(<a>)".repeat(LISTS_MAX + 1)]
        {
            assert_eq!(read(wrong), None, "{wrong}");
        }
    }
}
