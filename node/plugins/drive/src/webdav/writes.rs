//! `PUT`, `MKCOL`, `DELETE`, `MOVE`, `COPY`, `LOCK` and `UNLOCK`. Each is one command, except the copy of a tree.

use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base::outcome::partly_done;
use cluster::request::Failure;
use drive::drive::api::{
    Change, ChangeGuarded, Changed, DeleteGuarded, DriveEntry, DriveError, DrivePath, Expected,
    Lock, LockPath, RefreshLock, ShareKey, Unlock,
};
use entity::operation::NOT_FINALIZED;
use entity::{Id, Problem, ProblemClass, Refusal, Time};
use futures::{StreamExt, TryStreamExt, stream};
use gateway::problem::UNSUPPORTED_MEDIA_TYPE;
use media::uploads::ascii;

use super::request::{DavRequest, METHOD, href, malformed};
use super::xml;
use crate::content::{check_whole, incomplete};
use crate::session::BAD_REQUEST;

/// The destination is outside of the drive or share. Source of the status: RFC 4918, 9.8.5.
const ELSEWHERE: ProblemClass = ProblemClass { status: 502, code: "drive_destination" };

/// Files of a tree that are copied at once.
const COPIES_AHEAD: usize = 32;

impl DavRequest {
    /// Changes the path of the request, under its conditions.
    pub(super) async fn change(&self, change: Change) -> Result<Changed, Problem> {
        self.change_at(self.path.clone(), self.expected.clone(), change).await
    }

    async fn change_at(
        &self,
        path: DrivePath,
        expected: Vec<Expected>,
        change: Change,
    ) -> Result<Changed, Problem> {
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
        let changed = self.change(Change::Put { content, modified_at }).await?;
        let mut response = written(changed);
        response
            .headers_mut()
            .extend(changed.revision.map(|it| (header::ETAG, ascii(&format!("\"{it}\"")))));
        if seconds.is_some() {
            response.headers_mut().insert("x-oc-mtime", HeaderValue::from_static("accepted"));
        }
        Ok(response)
    }

    pub(super) async fn make_folder(self, body: Body) -> Result<Response, Problem> {
        if !self.request.read(body).await?.is_empty() {
            return Err(UNSUPPORTED_MEDIA_TYPE.because("MKCOL takes no body."));
        }
        let exists = DriveError::Exists.problem();
        let made = if self.found.entry.is_some() {
            Err(exists.clone())
        } else {
            self.change(Change::MakeFolder).await
        };
        made.map(written).map_err(|it| if it == exists { METHOD.because(it.detail) } else { it })
    }

    pub(super) async fn delete(self) -> Result<Response, Problem> {
        if self.entry()?.file.is_none() {
            self.depth(&["infinity"])?;
        }
        let full = match self.change(Change::Delete).await {
            Err(it) if it.class == Failure::StorageFull.class() => it,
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

    pub(super) async fn transfer(mut self) -> Result<Response, Problem> {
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
            "F" | "f" if !is_same => self.expected.push(Expected::of(&to, None)),
            "F" | "f" | "T" | "t" => {}
            _ => return Err(malformed("Overwrite")),
        }
        if !is_same {
            self.check_form(&to).await?;
        }
        if is_move {
            let moved = self.change(Change::Move(to)).await?;
            return Ok(written(Changed { is_new: moved.is_new || is_same, ..moved }));
        }

        let copied = self.change(Change::Copy(to.clone())).await?;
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
            self.change_at(it.path, Vec::new(), Change::Copy(target)).await.map(|_copied| ())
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

fn written(changed: Changed) -> Response {
    if changed.is_new { StatusCode::CREATED } else { StatusCode::NO_CONTENT }.into_response()
}

// `LOCK` and `UNLOCK`.

pub(super) const SUPPORTED: &str = "<D:lockentry><D:lockscope><D:exclusive/></D:lockscope><D:locktype><D:write/></D:locktype>\
    </D:lockentry><D:lockentry><D:lockscope><D:shared/></D:lockscope><D:locktype><D:write/></D:locktype></D:lockentry>";

const SCHEME: &str = "urn:uuid:";

impl DavRequest {
    pub(super) async fn lock(self, body: Body) -> Result<Response, Problem> {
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

    pub(super) async fn unlock(self) -> Result<Response, Problem> {
        // Windows may leave the brackets out.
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

/// Whether a `lockinfo` asks for a shared lock, and its owner.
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
pub(super) fn discovery(lock: &Lock, share: Option<ShareKey>, now: Time) -> String {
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

pub(super) fn read_token(text: &str) -> Option<Id> {
    let token = Id(u128::from_str_radix(&text.strip_prefix(SCHEME)?.replace('-', ""), 16).ok()?);
    (write_token(token) == text).then_some(token)
}
