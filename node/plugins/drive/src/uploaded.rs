//! Uploaded files as members of an archive: which object is exported, and under which name.

use files::media::api::{FileId, FileObject, FileState, FileView, Size};

use crate::zip::portable;

/// Most bytes that are kept of the end of a name. With id and suffixes it fits the 255 of file systems, and the list of a
/// full library fits one archive.
const NAME_BYTES_MAX: usize = 180;

/// The object that is exported if the upload is not stored: releases up to 4 have deleted that of a picture. None if the
/// owner cannot download the file.
pub(crate) fn original(file: &FileView) -> Option<FileObject> {
    let stored = file.picture.as_ref().map_or(FileObject::Upload, |it| {
        FileObject::of_picture(it, Size::Original, it.is_animated || !it.is_opaque)
    });
    (file.is_shown() || file.state == FileState::Unreadable).then_some(stored)
}

/// The name in the archive. The id makes it unique, and a picture ends as its stored format does.
pub(crate) fn member_name(file: FileId, name: &str, stored: Option<FileObject>) -> String {
    let mut name = name.replace(|it: char| it == '/' || it.is_control(), "_");
    while name.len() > NAME_BYTES_MAX {
        name.remove(0);
    }
    let suffix = match stored {
        Some(FileObject::Jpeg(_)) => ".jpg",
        Some(FileObject::Webp(_)) => ".webp",
        Some(FileObject::Upload) | None => "",
    };
    portable(&format!("{file}-{}{suffix}", name.strip_suffix(suffix).unwrap_or(&name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_uploads_are_flat_and_short_and_tell_the_format() {
        let (long, cut) = ("한".repeat(250) + ".mp4", "한".repeat(58) + ".mp4");
        let cases = [
            ("a.jpg", FileObject::Jpeg(Size::Small), "a.jpg"),
            ("a.gif", FileObject::Webp(Size::Small), "a.gif.webp"),
            ("/../a\n.txt", FileObject::Upload, "_.._a_.txt"),
            (long.as_str(), FileObject::Upload, cut.as_str()),
        ];
        for (name, stored, expected) in cases {
            let file = FileId::MAX;
            assert_eq!(member_name(file, name, Some(stored)), format!("{file}-{expected}"));
        }
    }
}
