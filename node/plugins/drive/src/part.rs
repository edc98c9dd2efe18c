//! The part: its adapters, and what they share.

use std::sync::Arc;

use blobs::ObjectClient;
use config::{Config, SettingError};
use entity::Permission;
use gateway::part::{Mount, OpenError, Part};
use media::clamd::Clamd;
use tokio::sync::Semaphore;

use crate::thumbnails::{self, Thumbnails};
use crate::{archive, blocks, changes, content, description, login, webdav};

/// Bytes and changes of drives. It needs the [`ObjectClient`] and the edge cache, and uses the [`Clamd`] if there is one.
#[derive(Debug)]
pub struct Drives;

/// State shared by all drive requests.
pub(crate) struct DriveState {
    pub(crate) archive_budget: Arc<Semaphore>,
    pub(crate) objects: ObjectClient,
    pub(crate) scanner: Option<Clamd>,
    pub(crate) thumbnails: Thumbnails,
}

impl Part for Drives {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let archive_budget = Arc::new(Semaphore::new(archive::UNITS_MAX));
        let thumbnails = Thumbnails::new(node);
        let stores = Arc::new(DriveState {
            archive_budget,
            objects: node.need(),
            scanner: node.find(),
            thumbnails,
        });
        login::accept_keys(node);
        node.adapter(archive::ARCHIVE, &stores, archive::serve);
        node.adapter(archive::SELECTION, &stores, archive::serve);
        node.adapter(archive::EXPORT, &stores, archive::export);
        node.adapter(archive::EXPORT_FILES, &stores, archive::export_files);
        node.permit(
            Permission::of("accounts").auditing_reads(),
            &[archive::EXPORT.name, archive::EXPORT_FILES.name],
        );
        node.adapter(thumbnails::THUMBNAIL, &stores, thumbnails::serve);
        node.adapter(content::DOWNLOAD, &stores, content::download);
        node.adapter(content::DOWNLOAD_FILE, &stores, content::download);
        node.adapter(content::UPLOAD, &stores, content::upload);
        node.claim(content::UPLOAD.name, content::is_upload_to_path, &stores, content::upload);
        node.adapter(blocks::SEND, &stores, blocks::receive);
        node.adapter(blocks::FETCH, &stores, blocks::send);
        node.adapter(changes::POLL, &stores, changes::poll);
        node.claim("WebDav", webdav::is_webdav, &stores, webdav::serve);
        description::describe(&mut node.description);
        node.allow_delegation(&[content::UPLOAD, content::DOWNLOAD]);
        Ok(())
    }
}
