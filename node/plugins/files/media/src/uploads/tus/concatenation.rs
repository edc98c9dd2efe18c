//! Concatenation: a final upload takes the parts of partial ones, each in a command. A repeat or a `HEAD` completes that.

use base::outcome::{PARTLY_DONE, after_change};
use entity::Problem;
use files::objects::api::{AbortUpload, FindUpload, JoinUpload, TextPair, UploadId};

use super::protocol::{HEADER, UPLOAD_CONCAT, joined_uploads};
use super::requests::{is_partial, noted, own};
use crate::uploads::Uploader;

/// The metadata under which a final upload keeps the length that it is to have.
pub(super) const JOINED_BYTES: &str = "joined-bytes";

impl Uploader {
    /// How long uploads are together. All have to be partial and complete.
    pub(super) async fn joined_bytes(&self, parts: &[UploadId]) -> Result<u64, Problem> {
        let mut bytes = 0;
        for (at, &upload) in parts.iter().enumerate() {
            let part = own(self.objects.ask(self.storage(), &FindUpload { upload }).await?)?;
            if part.length != Some(part.offset)
                || !is_partial(&part)
                || parts[..at].contains(&upload)
            {
                return Err(HEADER.because(format!(
                    "The upload {upload} is not complete, not partial, or named twice."
                )));
            }
            bytes += part.offset;
        }
        Ok(bytes)
    }

    /// Joins the partial uploads that are left to a final one, and makes a file of it.
    pub(super) async fn join(
        &self,
        upload: UploadId,
        metadata: &[TextPair],
    ) -> Result<(), Problem> {
        let parts = joined_uploads(noted(metadata, UPLOAD_CONCAT.as_str()).unwrap_or_default())?;
        for (at, from) in parts.into_iter().enumerate() {
            match self.objects.call(self.storage(), &JoinUpload { upload, from }).await {
                // It is joined already, or the length will show that it is missing.
                Err(problem) if problem.class.status == 404 => {}
                Err(problem) if at > 0 && problem.class.status < 429 => {
                    return Err(after_change(problem));
                }
                joined => joined?,
            }
        }
        let view = self.objects.ask(self.storage(), &FindUpload { upload }).await?;
        if noted(metadata, JOINED_BYTES) != Some(&view.offset.to_string()) {
            self.objects.call(self.storage(), &AbortUpload { upload }).await?;
            return Err(PARTLY_DONE.because(
                "A partial upload has ended before it was joined, and the others are used up. Upload the file again.",
            ));
        }
        self.finish(&view).await
    }
}
