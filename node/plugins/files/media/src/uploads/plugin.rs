//! The uploads plugin: its routes.

use std::sync::Arc;

use client::operate::files::FilesArgs;
use config::{Config, SettingError};
use gateway::Plugin;
use gateway::part::{Mount, OpenError, Part};
use gateway::picture_memory::PictureMemory;

use crate::uploads::resizer::Resizer;
use crate::uploads::{UploadsState, description, show, tus, upload};

/// Adds uploads and downloads of files, and the command `files`.
pub fn plugin() -> Plugin {
    let about = "Uploads, lists, downloads and deletes files of an account.";
    Plugin::new("uploads")
        .with(crate::pictures::plugin())
        .with(proxy::plugin())
        .services(drive::services().chain(moderation::services()))
        .part::<Uploads>()
        .user_command("files", about, FilesArgs::run)
}

/// Uploads and downloads of files. It needs the [`blobs::ObjectClient`], the [`proxy::EdgeCache`] and [`crate::image_sizes::OfferedFormats`].
#[derive(Debug)]
pub struct Uploads;

impl Part for Uploads {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let memory = PictureMemory::of(node);
        let resizer = Resizer::new(node.gateway.driver.ports.clone(), node.need(), memory);
        let files = Arc::new(UploadsState { objects: node.need(), cache: node.need(), resizer });
        node.adapter(upload::UPLOAD, &files, upload::serve);
        node.adapter(show::SHOW, &files, show::serve);
        node.adapter(tus::COLLECTION, &files, tus::serve);
        node.adapter(tus::COLLECTION_SLASH, &files, tus::serve);
        node.adapter(tus::UPLOAD, &files, tus::serve);
        description::describe(&mut node.description);
        tus::describe(&mut node.description);
        node.allow_delegation(&[upload::UPLOAD, tus::COLLECTION, tus::UPLOAD]);
        Ok(())
    }
}
