//! The uploads plugin: its routes and their shared state.

use std::sync::Arc;

use base::accounts::api::UserId;
use blobs::ObjectClient;
use client::operate::files::Files;
use config::{Config, SettingError};
use entity::route::Access;
use entity::{Caller, Problem};
use gateway::Plugin;
use gateway::adapter::AdapterRequest;
use gateway::admission::{Credentials, Pass};
use gateway::part::{Mount, OpenError, Part};
use gateway::picture_memory::PictureMemory;
use gateway::problem::UNAUTHENTICATED;
use proxy::EdgeCache;

use crate::uploads::resizer::Resizer;
use crate::uploads::{description, show, tus, upload};

/// Adds uploads and downloads of files, and the command `files`.
pub fn plugin() -> Plugin {
    let about = "Uploads, lists, downloads and deletes files of an account.";
    Plugin::new("uploads")
        .with(crate::pictures::plugin())
        .with(proxy::plugin())
        .services(drive::services().chain(moderation::services()))
        .part::<Uploads>()
        .user_command("files", about, Files::run)
}

/// Uploads and downloads of files. It needs the [`ObjectClient`], the [`EdgeCache`] and [`crate::image_sizes::Formats`].
#[derive(Debug)]
pub struct Uploads;

/// State shared by all uploads and downloads.
pub(crate) struct UploadsState {
    pub(crate) objects: ObjectClient,
    pub(crate) cache: Arc<EdgeCache>,
    pub(crate) resizer: Resizer,
}

/// An account that was let in, with its storage.
pub(crate) struct Uploader {
    pub(crate) pass: Pass,
    pub(crate) user: UserId,
    pub(crate) objects: ObjectClient,
}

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

impl UploadsState {
    /// Lets in the request of an account.
    pub(crate) async fn enter(&self, request: &AdapterRequest) -> Result<Uploader, Problem> {
        let pass =
            request.enter(Access::Account, Credentials::Headers(&request.head.headers)).await?;
        let Caller::Account(user) = *pass.caller() else {
            return Err(
                UNAUTHENTICATED.because("Operators have no files; send the token of an account.")
            );
        };
        let objects = self.objects.on_behalf(pass.caller(), pass.trace());
        Ok(Uploader { pass, user: UserId(user), objects })
    }
}
