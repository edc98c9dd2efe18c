//! `PROPFIND`, `PROPPATCH` and the report `sync-collection` (RFC 6578).

use std::sync::Arc;

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::Response;
use drive::drive::api::{
    ChangeCursor, DESCRIBED_MAX, DavLock, DeadProperty, DriveChange, DriveEntry, DriveError,
    DrivePath, LISTED_MAX, ListDriveChanges, ListDriveEntries, PathChange, ReadProperties,
};
use entity::{Problem, Refusal, Time};
use files::objects::api::{ReadUsage, StorageUsage};
use futures::{Stream, stream};
use roxmltree::Node;

use super::request::{DavRequest, SUPPORTED, discovery, href};
use super::xml::{self, DAV, PropertyName, about, escape, propstat, status};
use crate::content::{http_date, media_type};
use crate::session::{BAD_REQUEST, DriveSession};

/// The properties that the server computes, and that `allprop` has. npm's `webdav` looks for the quota there.
const LIVE: [&str; 11] = [
    "creationdate",
    "displayname",
    "getcontentlength",
    "getcontenttype",
    "getetag",
    "getlastmodified",
    "lockdiscovery",
    "quota-available-bytes",
    "quota-used-bytes",
    "resourcetype",
    "supportedlock",
];

/// Properties that are computed only when a request names them.
const NAMED: [&str; 2] = ["supported-report-set", "sync-token"];

/// The property by which Windows sets the time of a file after an upload, and reads it.
const WINDOWS_TIME: (&str, &str) = ("urn:schemas-microsoft-com:", "Win32LastModifiedTime");

/// The properties that a request wants.
#[derive(Debug)]
pub(super) enum PropertySelection {
    All,
    Names,
    These(Vec<PropertyName>),
}

/// Writes what a request wants to know of entries.
pub(super) struct PropertyWriter {
    session: Arc<DriveSession>,
    wanted: PropertySelection,
    locks: Vec<DavLock>,
    now: Time,
    usage: Option<StorageUsage>,
    token: Option<String>,
}

impl DavRequest {
    pub(super) async fn find_properties(self, body: Body) -> Result<Response, Problem> {
        let body = self.request.read(body).await?;
        let wanted = if body.is_empty() {
            PropertySelection::All
        } else {
            wanted(xml::parse(&body, "propfind")?.root_element())?
        };
        let (entry, depth) = (self.entry()?.clone(), self.depth(&["infinity", "0", "1"])?);
        let describer = self.describer(wanted).await?;
        let own = describer.describe(std::slice::from_ref(&entry)).await?;
        if entry.file.is_some() || depth == "0" {
            return Ok(xml::document(StatusCode::MULTI_STATUS, "multistatus", &own));
        }
        xml::multistatus(describer.pages(self.listing(depth == "infinity"), own, false)).await
    }

    pub(super) async fn patch_properties(self, body: Body) -> Result<Response, Problem> {
        let (body, entry) = (self.request.read(body).await?, self.entry()?);
        let document = xml::parse(&body, "propertyupdate")?;
        let (changes, modified_at) = (changes(document.root_element())?, windows_time(&document));
        let is_live = |it: &&DeadProperty| {
            it.namespace == DAV && is_computed(&it.name) && it.name != "displayname"
        };
        let names = |all: Vec<&DeadProperty>| -> String {
            let name = |it: &DeadProperty| {
                PropertyName { namespace: it.namespace.clone(), local: it.name.clone() }.element()
            };
            all.into_iter().map(name).collect()
        };
        let (live, dead) = changes.iter().partition(is_live);
        let (live, dead) = (names(live), names(dead));
        let result = if live.is_empty() {
            self.change(PathChange::Describe { changes, modified_at }).await?;
            propstat(&dead, StatusCode::OK)
        } else {
            propstat(&live, StatusCode::FORBIDDEN) + &propstat(&dead, StatusCode::FAILED_DEPENDENCY)
        };
        let href = href(self.session.share, &entry.path, entry.file.is_none());
        Ok(xml::document(StatusCode::MULTI_STATUS, "multistatus", &about(&href, &result)))
    }

    /// The query for the first page of the folder at its path.
    pub(super) fn listing(&self, is_recursive: bool) -> ListDriveEntries {
        ListDriveEntries {
            share: self.session.share,
            path: self.path.clone(),
            is_recursive,
            cursor: None,
            limit: None,
        }
    }

    async fn describer(&self, wanted: PropertySelection) -> Result<PropertyWriter, Problem> {
        let (session, locks) = (Arc::clone(&self.session), self.found.locks.clone());
        let names = |start: &str| matches!(&wanted, PropertySelection::These(all) if all.iter().any(|it| it.local.starts_with(start)));
        let (mut usage, mut token) = (None, None);
        let is_folder = self.entry()?.file.is_none();
        let wants_quota = names("quota-") || !matches!(wanted, PropertySelection::These(_));
        // How much an owner stores is not for members.
        if is_folder && wants_quota && session.share.is_none() {
            usage = Some(session.objects.ask(session.storage(), &ReadUsage {}).await?);
        }
        if names("sync-token") {
            let list = ListDriveEntries {
                path: DrivePath::default(),
                limit: Some(1),
                ..self.listing(false)
            };
            token = session.ask(&list).await?.changes.map(sync_token);
        }
        Ok(PropertyWriter {
            session,
            wanted,
            locks,
            now: self.request.gateway.client.now(),
            usage,
            token,
        })
    }
}

impl PropertyWriter {
    /// Streams the pages of a listing, each with whether it is the last. `first` precedes them, and a report's token follows.
    pub(super) fn pages(
        self,
        list: ListDriveEntries,
        first: String,
        is_report: bool,
    ) -> impl Stream<Item = Result<(String, bool), Problem>> + Send + 'static {
        stream::try_unfold(Some((self, list, first, None)), move |state| async move {
            let Some((describer, list, mut text, changes)) = state else { return Ok(None) };
            let page = describer.session.ask(&list).await?;
            text += &describer.describe(&page.entries).await?;
            let (changes, is_last) = (changes.or(page.changes), page.next.is_none());
            if let Some(cursor) = changes.filter(|_| is_report && is_last) {
                text = format!("{text}<D:sync-token>{}</D:sync-token>", sync_token(cursor));
            }
            let next =
                (describer, ListDriveEntries { cursor: page.next, ..list }, String::new(), changes);
            Ok(Some(((text, is_last), (!is_last).then_some(next))))
        })
    }

    pub(super) async fn describe(&self, entries: &[DriveEntry]) -> Result<String, Problem> {
        let is_live = |it: &PropertyName| {
            it.namespace == DAV && is_computed(&it.local) && it.local != "displayname"
        };
        let needs_dead =
            !matches!(&self.wanted, PropertySelection::These(all) if all.iter().all(is_live));
        let mut text = String::new();
        for entries in entries.chunks(DESCRIBED_MAX) {
            let read = ReadProperties {
                share: self.session.share,
                entries: entries.iter().map(|it| it.entry).collect(),
            };
            let found = if needs_dead { self.session.ask(&read).await?.found } else { Vec::new() };
            for entry in entries {
                let dead = found
                    .iter()
                    .find(|it| it.entry == entry.entry)
                    .map_or(&[][..], |it| &it.properties);
                let href = href(self.session.share, &entry.path, entry.file.is_none());
                text += &about(&href, &self.properties(entry, dead));
            }
        }
        Ok(text)
    }

    fn properties(&self, entry: &DriveEntry, dead: &[DeadProperty]) -> String {
        let value = |name: &PropertyName| {
            let set =
                dead.iter().find(|it| (&it.namespace, &it.name) == (&name.namespace, &name.local));
            let (local, is_ours) = (&name.local, name.namespace == DAV);
            // The stored value is outdated by the next write.
            if let Some(file) = entry.file.filter(|_| (&*name.namespace, &**local) == WINDOWS_TIME)
            {
                let date = http_date(file.modified_at);
                return Some(format!("<{local} xmlns=\"{}\">{date}</{local}>", name.namespace));
            }
            let live = || {
                self.live(local, entry)
                    .filter(|_| is_ours)
                    .map(|it| format!("<D:{local}>{it}</D:{local}>"))
            };
            set.and_then(|it| it.xml.clone()).or_else(live)
        };
        let (mut found, mut missing) = (String::new(), String::new());
        if let PropertySelection::These(names) = &self.wanted {
            for name in names {
                match value(name) {
                    Some(element) => found += &element,
                    None => missing += &name.element(),
                }
            }
        } else {
            let own = dead.iter().filter(|it| it.namespace != DAV || !is_computed(&it.name));
            let names =
                LIVE.iter().map(|it| (DAV, *it)).chain(own.map(|it| (&*it.namespace, &*it.name)));
            for name in names.map(|(namespace, local)| PropertyName {
                namespace: namespace.into(),
                local: local.into(),
            }) {
                found.extend(value(&name).map(|it| {
                    if matches!(self.wanted, PropertySelection::All) { it } else { name.element() }
                }));
            }
        }
        let all = propstat(&found, StatusCode::OK) + &propstat(&missing, StatusCode::NOT_FOUND);
        if all.is_empty() { propstat(" ", StatusCode::OK) } else { all }
    }

    fn live(&self, name: &str, entry: &DriveEntry) -> Option<String> {
        Some(match (name, entry.file) {
            ("creationdate", _) => format!("{:.19}Z", entry.created_at.to_string()),
            ("displayname", _) => escape(&entry.name),
            ("getcontentlength", Some(file)) => file.size.to_string(),
            ("getcontenttype", Some(_)) => media_type(&entry.name).to_owned(),
            ("getetag", Some(file)) => format!("\"{}\"", file.revision),
            ("getlastmodified", file) => {
                http_date(file.map_or(entry.created_at, |it| it.modified_at))
            }
            ("lockdiscovery", _) => {
                let locks = self.locks.iter().filter(|it| it.covers(&entry.path));
                locks.map(|it| discovery(it, self.session.share, self.now)).collect()
            }
            ("quota-available-bytes", None) => {
                self.usage.map(|it| it.quota_bytes.saturating_sub(it.used_bytes))?.to_string()
            }
            ("quota-used-bytes", None) => self.usage?.used_bytes.to_string(),
            ("resourcetype", Some(_)) => String::new(),
            ("resourcetype", None) => "<D:collection/>".to_owned(),
            ("supported-report-set", None) => REPORTS.to_owned(),
            ("supportedlock", _) => SUPPORTED.to_owned(),
            ("sync-token", None) => self.token.clone()?,
            _ => return None,
        })
    }
}

fn is_computed(name: &str) -> bool {
    LIVE.contains(&name) || NAMED.contains(&name)
}

/// The properties that a `propfind` or a `sync-collection` requests.
pub(super) fn wanted(root: Node<'_, '_>) -> Result<PropertySelection, Problem> {
    match ["prop", "allprop", "propname"].map(|it| xml::child(root, it).is_some()) {
        [true, false, false] => {
            Ok(PropertySelection::These(xml::properties(root).map(PropertyName::of).collect()))
        }
        [false, true, false] => Ok(PropertySelection::All),
        [false, false, true] => Ok(PropertySelection::Names),
        _ => Err(BAD_REQUEST.because("The body needs one of `prop`, `allprop` and `propname`.")),
    }
}

/// The time of a file, as Windows sets it after an upload.
fn windows_time(document: &roxmltree::Document<'_>) -> Option<Time> {
    let text = document.descendants().find(|it| it.has_tag_name(WINDOWS_TIME))?.text()?;
    Some(
        Time(0)
            + httpdate::parse_http_date(text).ok()?.duration_since(std::time::UNIX_EPOCH).ok()?,
    )
}

fn changes(root: Node<'_, '_>) -> Result<Vec<DeadProperty>, Problem> {
    let mut changes = Vec::new();
    for step in root
        .children()
        .filter(|it| it.has_tag_name((DAV, "set")) || it.has_tag_name((DAV, "remove")))
    {
        for element in xml::properties(step) {
            let PropertyName { namespace, local: name } = PropertyName::of(element);
            let xml = step.has_tag_name((DAV, "set")).then(|| xml::standalone(element));
            changes.push(DeadProperty { namespace, name, xml });
        }
    }
    (!changes.is_empty())
        .then_some(changes)
        .ok_or_else(|| BAD_REQUEST.because("The body names no property."))
}

// The report `sync-collection` (RFC 6578): what has changed in a folder, in one request.

const REPORTS: &str =
    "<D:supported-report><D:report><D:sync-collection/></D:report></D:supported-report>";

/// A token is a URI.
const SCHEME: &str = "urn:roost:drive:";

fn sync_token(cursor: ChangeCursor) -> String {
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
