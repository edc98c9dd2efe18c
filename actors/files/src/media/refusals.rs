//! Errors of uploaded files: HTTP status, stable code, and message.

use entity::refusals;

use crate::media::api::{
    DESCRIPTION_CHARS_MAX, FILE_BYTES_MAX, FILES_MAX, NAME_CHARS_MAX, WAITING_MAX, WIDTH_MAX,
    WIDTH_MIN,
};

refusals! {
    /// Why a file is not added.
    pub AddFileError {
        Empty => 422 "file_empty" "The file is empty.",
        FileSize { bytes: u64 } => 413 "file_size" "The file has {bytes} bytes; upload at most {FILE_BYTES_MAX}.",
        Name { chars: u64 } => 422 "file_name" "The name has {chars} characters; use 1 to {NAME_CHARS_MAX}, without line breaks and other control characters.",
        TooMany => 409 "file_count" "You have {FILES_MAX} files; delete some.",
        TooManyWaiting => 429 "files_waiting" "{WAITING_MAX} of your files are still being processed; wait a moment.",
    }

    /// Why a file is not described.
    pub DescribeFileError {
        Unknown => 404 "file_unknown" "You have no such file; it may have been deleted.",
        Size { chars: u64 } => 422 "file_description_size" "The description has {chars} characters; use at most {DESCRIPTION_CHARS_MAX}.",
    }

    /// Why there is nothing to do with a file.
    pub UnknownFileError {
        Unknown => 404 "file_unknown" "You have no such file; it may have been deleted.",
    }

    /// Why a file is not shown.
    pub FindFileError {
        Unknown => 404 "file_unknown" "There is no such file; it may have been deleted.",
        Waiting => 404 "file_waiting" "The file is still being processed; try again in a moment.",
        Refused => 404 "file_refused" "The file cannot be shown; its owner can read why.",
        NoPicture => 404 "file_no_picture" "The file is no picture: it has no other size than `original`.",
    }

    /// Why the address of a picture is not signed.
    pub SignPictureError {
        Width { width: u32 } => 422 "picture_width" "The picture would be {width} pixels wide; ask for {WIDTH_MIN} to {WIDTH_MAX}.",
    }
}
