//! Operation that finds the object of a file in a size. Its caller has checked access.

use base::accounts::api::UserId;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::media::api::{AnySize, FileId, FindFileError, LibraryId, LocateFile, Located};

/// Asks which object has the bytes of a file in a size.
#[data]
#[derive(Copy)]
pub struct FindFile {
    /// Whose file it is.
    pub owner: UserId,
    /// Which one.
    pub file: FileId,
    /// In which size.
    pub size: AnySize,
    /// Whether the client takes WebP.
    pub takes_webp: bool,
}

impl Operation for FindFile {
    type Reply = Located;

    fn problems() -> Vec<ProblemClass> {
        FindFileError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Located, Stop> {
        let Self { owner, file, size, takes_webp } = *self;
        Ok(cx.ask(&LibraryId(owner), &LocateFile { file, size, takes_webp })??)
    }
}
