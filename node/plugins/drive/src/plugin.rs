//! The drive plugin: its HTTP routes, their `OpenAPI` description and their shared state.

use std::sync::Arc;

use blobs::client::{CONTENT_INCOMPLETE, STORE_FAILED, STORE_NOT_SHARED};
use config::{Config, SettingError};
use drive::drive::api::{BLOCK_BYTES_MAX, DriveChanges, DriveEntry, DriveError, HASHES_MAX};
use entity::{Method, Permission, ProblemClass, Refusal};
use files::objects::api::StoreError;
use gateway::Plugin;
use gateway::adapter::Adapter;
use gateway::openapi::OpenApiBuilder;
use gateway::outline::Outline;
use gateway::part::{Mount, OpenError, Part};
use gateway::problem::{RANGE_NOT_SATISFIABLE, UNAUTHENTICATED};
use tokio::sync::Semaphore;

use crate::archive::{self, ARCHIVE, EXPORT, EXPORT_FILES, SELECTION, TOO_MANY};
use crate::blocks::{self, BODY_BYTES_MAX, FETCH, RANGES_MAX, SEND};
use crate::changes::{self, POLL, WAIT_SECONDS_MAX};
use crate::content::{self, DOWNLOAD, DOWNLOAD_FILE, SCAN_FAILED, UNSAFE, UPLOAD};
use crate::session::{BAD_REQUEST, DriveState, ThumbnailResources, accept_keys};
use crate::thumbnails::{self, NO_THUMBNAIL, THUMBNAIL};
use crate::webdav;

/// Adds the drive of each account, with `WebDAV`.
pub fn plugin() -> Plugin {
    Plugin::new("drive").with(media::uploads::plugin()).services(drive::services()).part::<Drives>()
}

/// Bytes and changes of drives. It needs the `ObjectClient` and the edge cache, and uses the `Clamd` if there is one.
#[derive(Debug)]
pub struct Drives;

impl Part for Drives {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let archive_budget = Arc::new(Semaphore::new(archive::UNITS_MAX));
        let thumbnails = ThumbnailResources::new(node);
        let stores = Arc::new(DriveState {
            archive_budget,
            objects: node.need(),
            scanner: node.find(),
            thumbnails,
        });
        accept_keys(node);
        node.adapter(ARCHIVE, &stores, archive::serve);
        node.adapter(SELECTION, &stores, archive::serve);
        node.adapter(EXPORT, &stores, archive::export);
        node.adapter(EXPORT_FILES, &stores, archive::export_files);
        node.permit(Permission::of("accounts").auditing_reads(), &[EXPORT.name, EXPORT_FILES.name]);
        node.adapter(THUMBNAIL, &stores, thumbnails::serve);
        node.adapter(DOWNLOAD, &stores, content::download);
        node.adapter(DOWNLOAD_FILE, &stores, content::download);
        node.adapter(UPLOAD, &stores, content::upload);
        node.claim(UPLOAD.name, content::is_upload_to_path, &stores, content::upload);
        node.adapter(SEND, &stores, blocks::receive);
        node.adapter(FETCH, &stores, blocks::send);
        node.adapter(POLL, &stores, changes::poll);
        node.claim("WebDav", webdav::is_webdav, &stores, webdav::serve);
        describe(&mut node.description);
        node.allow_delegation(&[UPLOAD, DOWNLOAD]);
        Ok(())
    }
}

// The adapters in the `OpenAPI` document. `WebDAV` has methods that it cannot describe.

const BYTES: &[&str] = &["application/octet-stream"];

const HANDLE_UNKNOWN: ProblemClass = ProblemClass { status: 404, code: "handle_unknown" };

const SHARE: &str = "A shared folder or link, if it is not about one's own drive.";

pub(crate) fn describe(description: &mut OpenApiBuilder) {
    let text = "Uploads a file to a path, and creates missing folders.\n\nIf the path has other content than the revision \
        `base`, that stays, and the upload becomes a conflicted copy beside it. A repeat changes nothing.";
    outline(UPLOAD, Method::Put, text)
        .secured("account")
        .required("query", "path", "Where.")
        .optional("header", "Idempotency-Key", "A repeat under the same key gets the first reply.")
        .optional("query", "base", "The revision that was edited; none for a new file.")
        .optional("query", "folder", "The `entry` of the folder that the file has to arrive in.")
        .optional(
            "query",
            "mode",
            "The permission bits in decimal, 0 to 511; they stay when not given.",
        )
        .optional("query", "modified_at", "When the content was changed.")
        .optional("query", "share", SHARE)
        .body(BYTES)
        .reply_json(201, "The file, or its conflicted copy.", &description.schema::<DriveEntry>())
        .add(description, "put", UPLOAD.path);
    for at in [DOWNLOAD, DOWNLOAD_FILE] {
        outline(
            at,
            Method::Get,
            "Downloads a file of a drive.\n\n`Range` and `If-None-Match` work.",
        )
        .optional("query", "path", "The file; none for a link to a file.")
        .optional("query", "revision", "An earlier revision.")
        .optional("query", "share", SHARE)
        .reply(200, "All of it.", &["*/*"])
        .reply(206, "A range of it.", &["*/*"])
        .reply(304, "It is as the client has it.", &[])
        .add(description, "get", at.path);
    }
    let text = format!(
        "Sends blocks for a later commit.\n\nAt most {HASHES_MAX} blocks of 1 to {BLOCK_BYTES_MAX} bytes and {BODY_BYTES_MAX} \
        bytes in all, each behind its length as 4 bytes, big-endian."
    );
    let send = outline(SEND, Method::Post, &text).secured("account").body(BYTES);
    send.reply(204, "Done.", &[]).add(description, "post", SEND.path);
    let text = format!(
        "Downloads ranges of contents of one's own drive, one behind the other.\n\nThe body is `{{\"ranges\": [{{\"content\": \
        HASH, \"from\": 0, \"to\": 10}}]}}`, with at most {RANGES_MAX} ranges of at most {BLOCK_BYTES_MAX} bytes."
    );
    let fetch = outline(FETCH, Method::Post, &text).secured("account").body(&["application/json"]);
    fetch.reply(200, "The bytes.", BYTES).add(description, "post", FETCH.path);
    outline(
        POLL,
        Method::Get,
        "Asks what has changed below a folder, and waits for changes if wanted.",
    )
    .secured("account")
    .required("query", "cursor", "The `changes` of a listing, or the `next` of the changes before.")
    .optional("query", "limit", "Most changes wanted: 1 to 1,000.")
    .optional("query", "path", "The folder; the root when not given.")
    .optional("query", "share", SHARE)
    .optional(
        "query",
        "wait_seconds",
        &format!("How long to wait while there are none: 0 to {WAIT_SECONDS_MAX}."),
    )
    .reply_json(200, "The changes.", &description.schema::<DriveChanges>())
    .add(description, "get", POLL.path);
    describe_derived(description);
}

/// Describes archives and thumbnails.
fn describe_derived(description: &mut OpenApiBuilder) {
    let text = "Downloads a folder, or some of its entries, as a ZIP archive.";
    outline(ARCHIVE, Method::Get, text)
        .optional(
            "query",
            "names",
            "The entries, separated by `/`; the whole folder when not given.",
        )
        .optional("query", "path", "The folder; the root when not given.")
        .optional("query", "share", SHARE)
        .reply(200, "The archive.", &["application/zip"])
        .add(description, "get", ARCHIVE.path);
    let text =
        "Downloads a long selection as a ZIP archive.\n\nThe form has the parameters of `GET`.";
    outline(SELECTION, Method::Post, text)
        .body(&["application/x-www-form-urlencoded"])
        .reply(200, "The archive.", &["application/zip"])
        .add(description, "post", SELECTION.path);
    Outline::new(EXPORT.name, "drive", "Downloads the drive of any account as a ZIP archive.")
        .problems(
            Method::Get,
            &[&[HANDLE_UNKNOWN, TOO_MANY, UNAUTHENTICATED][..], DriveError::PROBLEMS].concat(),
        )
        .secured("operator")
        .required("path", "handle", "The handle of the account, which may be suspended.")
        .optional("query", "path", "The folder; the root when not given.")
        .reply(200, "The archive.", &["application/zip"])
        .add(description, "get", EXPORT.path);
    let text = "Downloads the uploaded files of any account as a ZIP archive.";
    Outline::new(EXPORT_FILES.name, "media", text)
        .problems(Method::Get, &[HANDLE_UNKNOWN, UNAUTHENTICATED])
        .secured("operator")
        .required("path", "handle", "The handle of the account, which may be suspended.")
        .reply(200, "The archive.", &["application/zip"])
        .add(description, "get", EXPORT_FILES.path);
    outline(THUMBNAIL, Method::Get, "Shows a picture of a drive in a smaller size.")
        .optional("query", "path", "The file; none for a link to a file.")
        .optional("query", "revision", "An earlier revision.")
        .optional("query", "share", SHARE)
        .optional(
            "query",
            "size",
            "`small` (the default), `medium` or `large`: at most 400, 800 or 1,600 pixels wide.",
        )
        .reply(200, "The picture.", &["image/webp"])
        .reply(304, "It is as the client has it.", &[])
        .add(description, "get", THUMBNAIL.path);
}

fn outline(at: Adapter, like: Method, text: &str) -> Outline {
    let quota = StoreError::Quota { quota_mib: 0 }.problem().class;
    let stores = [CONTENT_INCOMPLETE, SCAN_FAILED, STORE_FAILED, STORE_NOT_SHARED, UNSAFE, quota];
    let requests = [BAD_REQUEST, NO_THUMBNAIL, RANGE_NOT_SATISFIABLE, TOO_MANY, UNAUTHENTICATED];
    Outline::new(at.name, "drive", text)
        .problems(like, &[&stores[..], &requests, DriveError::PROBLEMS].concat())
}
