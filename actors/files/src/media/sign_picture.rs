//! Operation that signs the address of a picture in a size that is made on request.

use base::accounts::api::UserId;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::media::api::{
    AnySize, CustomSize, FileId, FindFileError, LibraryId, LocateFile, PictureShape,
    SignPictureError, Size, WIDTH_MAX, WIDTH_MIN,
};

/// Signs the address of a picture in any size. Everyone who has the address sees the picture, without an account, for as
/// long as there is the file.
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

impl Operation for SignPicture {
    type Reply = PictureAddress;

    fn problems() -> Vec<ProblemClass> {
        [SignPictureError::PROBLEMS, FindFileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PictureAddress, Stop> {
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
        Ok(PictureAddress { address })
    }
}
