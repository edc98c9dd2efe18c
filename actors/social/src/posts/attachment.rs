//! Visibility and attachments of posts.

use entity::data;
use files::media::api::FileId;

use crate::polls::api::PollId;

/// Who may read a post, besides its author.
#[data(json)]
#[derive(Copy, Default)]
pub enum Visibility {
    /// Everyone. While their account is locked, such posts are shown as posts for followers.
    #[default]
    Public,
    /// Followers of the author, and accounts that the text mentions.
    Followers,
    /// Accounts that the text mentions. The post comes into no feed.
    Mentioned,
}

/// What is attached to a post.
#[data(json)]
pub enum Attachment {
    /// A poll.
    Poll(PollId),
    /// Pictures and videos of the author, 1 to 4.
    Files(Vec<AttachedPicture>),
}

/// A picture or a video of a post: what is needed to show it before it is loaded. The address of a picture is
/// `/media/AUTHOR/FILE/SIZE`; `/v2/videos/FILE` has that of a video.
#[data(json)]
pub struct AttachedPicture {
    /// Which file of the author.
    pub file: FileId,
    /// Width of the original, in pixels.
    pub width: u32,
    /// Height of the original, in pixels.
    pub height: u32,
    /// Blurred preview until it is loaded (<https://blurha.sh>), at most 30 bytes.
    pub blurhash: String,
    /// Whether it is a picture that moves.
    pub is_animated: bool,
    /// The text for those who cannot see it, as it was when the post was published: at most 1,500 characters.
    pub description: Option<String>,
    /// How long it is, in milliseconds, if it is a video. Pictures have none.
    pub duration_ms: Option<u64>,
}
