//! `roost users export-drive` and `export-files`: the drive or the uploads of any account, as a ZIP file.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use futures::future::LocalBoxFuture;
use serde_json::json;

use super::options::{ClientOptions, OperateError, print};
use crate::transport;

/// The verbs of `roost users` that save an archive.
#[derive(Clone, Debug, Subcommand)]
pub enum ExportVerb {
    /// Saves the drive of an account as a ZIP file.
    #[command(after_help = "Examples:\n  roost users export-drive ann ann.zip")]
    ExportDrive(ExportDownloadArgs),
    /// Saves the uploads of an account as a ZIP file.
    #[command(after_help = "Examples:\n  roost users export-files ann uploads.zip")]
    ExportFiles(ExportDownloadArgs),
}

/// Whose archive to save, and where.
#[derive(Args, Clone, Debug)]
pub struct ExportDownloadArgs {
    /// The handle of the account.
    #[arg(value_parser = handle)]
    handle: String,
    /// The file to create. It must not exist.
    file: PathBuf,
    #[command(flatten)]
    client: ClientOptions,
}

impl ExportVerb {
    /// Downloads the archive into a file that only its owner can read.
    ///
    /// # Errors
    ///
    /// [`OperateError`]; an incomplete file is removed.
    pub fn run(self) -> LocalBoxFuture<'static, Result<(), OperateError>> {
        Box::pin(async move {
            match self {
                Self::ExportDrive(download) => download.run("drive").await,
                Self::ExportFiles(download) => download.run("files").await,
            }
        })
    }
}

impl ExportDownloadArgs {
    async fn run(self, archive: &str) -> Result<(), OperateError> {
        let file = File::options().write(true).create_new(true).mode(0o600).open(&self.file);
        if let Err(error) = self.save(archive, file.map_err(|it| self.unwritable(&it))?).await {
            fs::remove_file(&self.file).map_err(|it| self.unwritable(&it))?;
            return Err(error);
        }
        let name = self.file.display().to_string();
        print(&self.client, &json!({ "file": name }), &format!("Saved {name}."));
        Ok(())
    }

    async fn save(&self, archive: &str, mut file: File) -> Result<(), OperateError> {
        let path = format!("/v2/operator/accounts/{}/{archive}", self.handle);
        let mut response = self.client.download(&path).await?;
        while let Some(chunk) = transport::chunk(&mut response).await? {
            file.write_all(&chunk).map_err(|it| self.unwritable(&it))?;
        }
        file.sync_all().map_err(|it| self.unwritable(&it))
    }

    fn unwritable(&self, error: &io::Error) -> OperateError {
        OperateError::Refused(format!("file_unwritable: {}: {error}", self.file.display()))
    }
}

/// Rejects a handle that would lead to another route.
fn handle(text: &str) -> Result<String, &'static str> {
    let is_word =
        !text.is_empty() && text.chars().all(|it| it.is_ascii_alphanumeric() || it == '_');
    is_word.then(|| text.to_owned()).ok_or("expected a handle")
}
