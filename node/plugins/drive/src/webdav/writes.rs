//! `PUT`, `MKCOL`, `DELETE`, `MOVE` and `COPY`. Each is one command, but for the copy of a tree.

use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use cluster::request::Failure;
use drive::drive::api::{
    Change, ChangeGuarded, Changed, DeleteGuarded, DriveEntry, DriveError, DrivePath, Expected,
};
use entity::operation::NOT_FINALIZED;
use entity::{Problem, ProblemClass, Refusal, Time};
use futures::{StreamExt, TryStreamExt, stream};
use gateway::problem::{UNSUPPORTED_MEDIA_TYPE, after_change};
use media::uploads::ascii;

use super::request::{DavRequest, METHOD, malformed};
use crate::content::check_whole;
use crate::storing::incomplete;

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
            self.copy_contents(&source, &to).await.map_err(after_change)?;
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
