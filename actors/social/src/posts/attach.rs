//! Attachments of a new post: checks, and the copy that feeds show.

use base::accounts::api::UserId;
use entity::{Operating, Stop, data};
use files::media::api::{FileId, FileView, LibraryId, ReadFile};
use files::videos::api::{ReadVideo, VideoId, VideoState, VideoView};

use crate::polls::api::{PollId, check_attachable};
use crate::posts::api::{ATTACHMENTS_MAX, AttachedPicture, Attachment, PICTURES_MAX, PublishError};

/// Blurred preview of a video that is not loaded yet: black.
const BLACK: &str = "000000";

/// Something that an author attaches to a post.
#[data]
pub enum NewAttachment {
    /// A poll.
    Poll(PollId),
    /// Own pictures that are ready and videos whose size is known, 1 to 4 in the order in which they are shown.
    Files(Vec<FileId>),
}

/// Checks what an author attaches, and copies what feeds show of it.
pub(super) fn attach(
    wanted: &[NewAttachment],
    author: UserId,
    cx: &mut Operating<'_>,
) -> Result<Vec<Attachment>, Stop> {
    check(wanted)?;
    let polls = wanted.iter().filter_map(|it| match it {
        NewAttachment::Poll(poll) => Some(*poll),
        NewAttachment::Files(_) => None,
    });
    for poll in polls {
        check_attachable(poll, cx)?;
    }
    let files = wanted.iter().flat_map(|it| match it {
        NewAttachment::Poll(_) => &[],
        NewAttachment::Files(files) => &files[..],
    });
    let files = cx.ask_many(files.map(|file| (LibraryId(author), ReadFile { file: *file })))?;
    let files: Vec<FileView> = files.into_iter().collect::<Result<_, _>>()?;
    if !files.iter().all(FileView::is_shown) {
        return Err(PublishError::NoPicture.into());
    }
    let videos = files.iter().filter(|it| it.is_video).map(|it| (VideoId(it.file), ReadVideo {}));
    let mut videos = cx.ask_many(videos)?.into_iter();
    let shown = files.into_iter().map(|file| {
        if file.is_video { video(file, videos.next().and_then(Result::ok)) } else { picture(file) }
    });
    let mut shown: Vec<AttachedPicture> = shown.collect::<Result<_, _>>()?;
    // There is one attachment of files at most.
    let attached = wanted.iter().map(|it| match it {
        NewAttachment::Poll(poll) => Attachment::Poll(*poll),
        NewAttachment::Files(_) => Attachment::Files(std::mem::take(&mut shown)),
    });
    Ok(attached.collect())
}

/// Checks the numbers of attachments and of pictures.
pub fn check(wanted: &[NewAttachment]) -> Result<(), PublishError> {
    if wanted.len() > ATTACHMENTS_MAX {
        return Err(PublishError::AttachmentCount { count: wanted.len() as u64 });
    }
    let counts = wanted.iter().filter_map(|it| match it {
        NewAttachment::Poll(_) => None,
        NewAttachment::Files(files) => Some(files.len()),
    });
    let counts: Vec<usize> = counts.collect();
    match &counts[..] {
        [] | [1..=PICTURES_MAX] => Ok(()),
        counts => Err(PublishError::PictureCount { count: counts.iter().sum::<usize>() as u64 }),
    }
}

fn picture(file: FileView) -> Result<AttachedPicture, PublishError> {
    let FileView { file, picture, description, .. } = file;
    let picture = picture.ok_or(PublishError::NoPicture)?;
    Ok(AttachedPicture {
        file,
        width: picture.width,
        height: picture.height,
        blurhash: picture.blurhash,
        is_animated: picture.is_animated,
        description,
        duration_ms: None,
    })
}

/// A video can be attached before it can be watched, as soon as its size is known.
///
/// # Errors
///
/// [`PublishError`] while its size is unknown, or if it will never play.
pub fn video(file: FileView, video: Option<VideoView>) -> Result<AttachedPicture, PublishError> {
    let is_hopeless = |it: &VideoView| it.state == VideoState::Failed && !it.is_playable;
    let video = video.filter(|it| !is_hopeless(it)).ok_or(PublishError::NoPicture)?;
    let source = video.source.ok_or(PublishError::NoPicture)?;
    Ok(AttachedPicture {
        file: file.file,
        width: source.width,
        height: source.height,
        blurhash: BLACK.to_owned(),
        is_animated: false,
        description: file.description,
        duration_ms: Some(source.duration_ms),
    })
}
