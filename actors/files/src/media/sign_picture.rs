//! Signed addresses of pictures in any size.

use base::accounts::api::UserId;
use entity::{Operating, Stop, data};

use crate::media::api::{
    AnySize, CustomSize, FileAudience, FileId, FindFileError, LibraryId, LocateFile, PictureShape,
    SignPictureError, Size, ViewerKey, WIDTH_MAX, WIDTH_MIN,
};

/// Signs the address of a picture in any size. The address needs no token. If the picture is not public, the address
/// names the caller, and works for a day while the caller may see the picture.
#[data]
#[derive(Copy)]
pub struct SignPicture {
    /// Whose picture it is.
    pub user: UserId,
    /// Which one.
    pub file: FileId,
    /// Its width in pixels: 16 to 2,560. A smaller picture is not enlarged.
    #[schemars(range(min = WIDTH_MIN, max = WIDTH_MAX))]
    pub width: u32,
    /// What is shown of it: all when not given.
    #[serde(default)]
    pub shape: PictureShape,
}

/// An address of a picture.
#[data]
pub struct PictureAddress {
    /// The path on every node, at most 200 characters.
    pub address: String,
}

impl SignPicture {
    /// Signs the address for a caller who may fetch the picture.
    pub fn sign(
        &self,
        audience: FileAudience,
        cx: &mut Operating<'_>,
    ) -> Result<PictureAddress, Stop> {
        let Self { user, file, width, shape } = *self;
        if !(WIDTH_MIN..=WIDTH_MAX).contains(&width) {
            return Err(SignPictureError::Width { width }.into());
        }
        let locate = LocateFile { file, size: AnySize::Named(Size::Small), takes_webp: true };
        let located = cx.ask(&LibraryId(user), &locate)??;
        let picture = located.picture.ok_or(FindFileError::NoPicture)?;

        let size = CustomSize { width, shape };
        let address = if let Some(size) = size.named(&picture) {
            format!("/media/{user}/{file}/{size}")
        } else {
            // The address itself is signed, so that no other spelling of it is valid.
            let address = format!("/media/{user}/{file}/{size}");
            format!("{address}-{}", cx.sign(&address)?)
        };
        let query = ViewerKey::sign(&address, audience, cx)?.map(|key| format!("?viewer={key}"));
        Ok(PictureAddress { address: address + query.as_deref().unwrap_or_default() })
    }
}
