//! The report `sync-collection` (RFC 6578): what has changed in a folder, in one request.

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::Response;
use drive::drive::api::{ChangeCursor, DriveChange, DriveError, LISTED_MAX, ListDriveChanges};
use entity::{Problem, Refusal};

use super::properties::{PropertySelection, wanted};
use super::request::{BAD_REQUEST, DavRequest, href};
use super::xml::{self, about, status};

pub(super) const REPORTS: &str =
    "<D:supported-report><D:report><D:sync-collection/></D:report></D:supported-report>";

/// A token is a URI.
const SCHEME: &str = "urn:roost:drive:";

pub(super) fn sync_token(cursor: ChangeCursor) -> String {
    format!("{SCHEME}{cursor}")
}

struct SyncCollectionRequest {
    wanted: PropertySelection,
    token: String,
    is_deep: bool,
    limit: Option<u16>,
}

fn question(body: &[u8]) -> Result<SyncCollectionRequest, Problem> {
    let document = xml::parse(body, "sync-collection")?;
    let root = document.root_element();
    let text = |parent, name| Some(xml::child(parent, name)?.text().unwrap_or_default().trim());
    let limit = xml::child(root, "limit").map(|it| text(it, "nresults")?.parse::<u32>().ok());
    let (Some(level @ ("1" | "infinite")), None | Some(Some(1..))) =
        (text(root, "sync-level"), limit)
    else {
        return Err(BAD_REQUEST.because("`sync-level` is 1 or infinite, and `nresults` above 0."));
    };
    Ok(SyncCollectionRequest {
        wanted: wanted(root)?,
        token: text(root, "sync-token").unwrap_or_default().to_owned(),
        is_deep: level != "1",
        limit: limit.flatten().and_then(|it| u16::try_from(LISTED_MAX.min(it as usize)).ok()),
    })
}

impl DavRequest {
    pub(super) async fn report(self, body: Body) -> Result<Response, Problem> {
        let (body, folder, share) =
            (self.request.read(body).await?, self.entry()?, self.session.share);
        let refuse = |code, why: &str| Ok(xml::document(code, "error", &format!("<D:{why}/>")));
        let SyncCollectionRequest { wanted, token, is_deep, limit } = question(&body)?;
        if folder.file.is_some() {
            return refuse(StatusCode::FORBIDDEN, "supported-report");
        }
        let describer = self.describer(wanted).await?;
        match (token.is_empty(), limit) {
            (true, None) => {
                return xml::multistatus(describer.pages(
                    self.listing(is_deep),
                    String::new(),
                    true,
                ))
                .await;
            }
            (true, Some(_)) => {
                return refuse(StatusCode::INSUFFICIENT_STORAGE, "number-of-matches-within-limits");
            }
            (false, _) => {}
        }

        let invalid = || refuse(StatusCode::FORBIDDEN, "valid-sync-token");
        let Some(cursor) = token.strip_prefix(SCHEME).and_then(|it| it.parse().ok()) else {
            return invalid();
        };
        let mut page = match self
            .session
            .ask(&ListDriveChanges { share, path: self.path.clone(), cursor, limit })
            .await
        {
            Err(problem) if problem == DriveError::CursorExpired.problem() => return invalid(),
            page => page?,
        };
        let depth = |it: &DriveChange| it.path.names().count() - folder.path.names().count();
        // The log does not have the contents of a folder that was moved here: the client lists all again.
        if page.changes.iter().any(|it| it.is_tree && (is_deep || depth(it) == 0)) {
            return invalid();
        }
        page.changes.retain(|it| is_deep || depth(it) == 1);
        let mut text = describer
            .describe(&page.changes.iter().filter_map(|it| it.entry.clone()).collect::<Vec<_>>())
            .await?;
        for gone in page.changes.iter().filter(|it| it.entry.is_none()) {
            text += &about(&href(share, &gone.path, false), &status(StatusCode::NOT_FOUND));
        }
        if page.has_more {
            text +=
                &about(&href(share, &folder.path, true), &status(StatusCode::INSUFFICIENT_STORAGE));
        }
        let text = format!("{text}<D:sync-token>{}</D:sync-token>", sync_token(page.next));
        Ok(xml::document(StatusCode::MULTI_STATUS, "multistatus", &text))
    }
}
