//! Publishing a post: its checks, mentions and attachments.

use base::accounts::api::{FindOwner, HandleOwner, Profile, UserId};
use base::custom::Custom;
use base::write_check::{CHECK_PROBLEMS, WriteKind, check_write};
use entity::builtin::prelude::*;
use entity::export::serde::Serialize;
use files::media::api::{FileId, FileView, LibraryId, ReadFile, UnknownFileError};
use files::videos::api::{ReadVideo, VideoId, VideoState, VideoView};

use crate::blocks::api::BlockedError;
use crate::polls::api::{PollId, PollView, Results, UnknownPollError, check_attachable};
use crate::posts::access::{PostReader, read_post};
use crate::posts::author::PublishWithCustom;
use crate::posts::markup::{MENTIONS_MAX, mentions};
use crate::posts::types::{
    ATTACHMENTS_MAX, AttachedPicture, Attachment, AuthorId, BODY_CHARS_MAX, Mention, PICTURES_MAX,
    PostRef, PostView, PublishError, PublishPost, Visibility, WARNING_CHARS_MAX,
};
use crate::reactions::api::check_root;

/// Publishes a post: it comes into the author's own feed and into those of all followers. An answer to another
/// user's post is a comment: it is shown below that post, and comes into no feed.
#[json]
#[schemars(inline)]
pub struct NewPost {
    /// The text, at most 4096 characters, one of them visible at least. It may be empty if pictures are attached.
    #[schemars(length(max = BODY_CHARS_MAX))]
    pub body: String,
    /// The post that it answers.
    pub reply_to: Option<PostRef>,
    /// What readers are told before they see the text: 1 to 200 characters.
    #[schemars(length(min = 1, max = WARNING_CHARS_MAX))]
    pub warning: Option<String>,
    /// Who may read it. When not given: as for the post that it answers, or else everyone. A locked account writes for its
    /// followers at most. The author whom it answers may always read it.
    pub visibility: Option<Visibility>,
    /// The post that it quotes, which has to be public.
    pub quote: Option<PostRef>,
    /// What is attached to it, at most 4.
    #[serde(default)]
    #[schemars(length(max = ATTACHMENTS_MAX))]
    pub attachments: Vec<NewAttachment>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// A new post as its check sees it. Readers see the texts of a poll as a part of the post.
#[derive(Serialize)]
#[serde(crate = "entity::export::serde")]
struct PostDraft<'a> {
    #[serde(flatten)]
    post: &'a NewPost,
    polls: Vec<PollView>,
}

impl NewPost {
    pub(super) fn problems() -> Vec<ProblemClass> {
        let attached = [UnknownPollError::PROBLEMS, UnknownFileError::PROBLEMS].concat();
        [PublishError::PROBLEMS, BlockedError::PROBLEMS, CHECK_PROBLEMS, &attached].concat()
    }

    /// Publishes the post, and returns it without reading it again.
    pub(super) async fn publish(&self, cx: &RequestContext) -> Result<PostView, Problem> {
        let author = AuthorId(UserId(cx.account()?));
        let Self { body, reply_to, warning, visibility, quote, attachments, custom } = self.clone();
        let attachments = attach(&attachments, author.0, cx).await?;
        let answered = match reply_to {
            Some(of) => Some(read_post(of, cx).await?),
            None => None,
        };
        if let Some(above) = answered.as_ref().and_then(|it| it.reply_to) {
            check_root(above, cx).await?;
        }
        let visibility = visibility.or(answered.map(|it| it.visibility)).unwrap_or_default();
        let is_locked = cx.try_ask(&author.0, &Profile {}).await?.is_ok_and(|it| it.is_locked);
        let visibility = visibility.at_most(Visibility::widest(is_locked));
        let mentions = Vec::new();
        let post =
            PublishPost { body, reply_to, warning, mentions, visibility, quote, attachments };
        post.check()?;
        if let Some(of) = quote
            && read_post(of, cx).await?.visibility != Visibility::Public
        {
            return Err(PublishError::NotPublic.into());
        }

        let mut polls = Vec::new();
        for attachment in &post.attachments {
            if let Attachment::Poll(poll) = attachment {
                polls.push(cx.ask(poll, &Results {}).await?);
            }
        }
        check_write(WriteKind::NewPost, &PostDraft { post: self, polls }, cx).await?;
        let mentions = post.readers(author.0, cx).await?;
        let post = PublishPost { mentions, ..post };
        let published = match custom.clone() {
            Some(custom) => {
                cx.call(&author, &PublishWithCustom { post: post.clone(), custom }).await?
            }
            None => cx.call(&author, &post).await?,
        };
        Ok(post.row(custom).view(published.post))
    }
}

impl PublishPost {
    /// The accounts that the text mentions, and the author whom it answers if it is not public.
    async fn readers(&self, author: UserId, cx: &RequestContext) -> Result<Vec<Mention>, Problem> {
        let mut mentions = mentioned(&self.body, cx).await?;
        let answered = self.reply_to.map(|it| it.author);
        let answered = answered.filter(|it| *it != author && self.visibility != Visibility::Public);
        if let Some(user) = answered.filter(|user| mentions.iter().all(|it| it.user != *user)) {
            let handle =
                cx.try_ask(&user, &Profile {}).await?.or(Err(PublishError::Unknown))?.handle;
            mentions.truncate(MENTIONS_MAX - 1);
            mentions.push(Mention { user, handle });
        }
        Ok(mentions)
    }
}

/// The accounts that a text mentions. A handle is only text if no account has it, or one of the two blocks the other.
pub async fn mentioned(text: &str, cx: &RequestContext) -> Result<Vec<Mention>, Problem> {
    let owners = cx.ask_many(mentions(text).into_iter().map(|it| (it, FindOwner {}))).await?;
    let owners: Vec<HandleOwner> = owners.into_iter().flatten().collect();
    let blocked = PostReader::of(cx).blocked(owners.iter().map(|it| it.user).collect(), cx).await?;
    let reached = owners.into_iter().filter(|it| !blocked.contains(&it.user));
    Ok(reached.map(|HandleOwner { user, handle }| Mention { user, handle }).collect())
}

/// Blurred preview of a video that is not loaded yet: black.
const BLACK: &str = "000000";

/// Something that an author attaches to a post.
#[json]
pub enum NewAttachment {
    /// A poll.
    Poll(PollId),
    /// Own pictures that are ready and videos whose size is known, 1 to 4 in the order in which they are shown.
    Files(Vec<FileId>),
}

/// Checks what an author attaches, and copies what feeds show of it.
async fn attach(
    wanted: &[NewAttachment],
    author: UserId,
    cx: &RequestContext,
) -> Result<Vec<Attachment>, Problem> {
    check(wanted)?;
    for attachment in wanted {
        if let NewAttachment::Poll(poll) = attachment {
            check_attachable(*poll, cx).await?;
        }
    }
    let files = wanted.iter().flat_map(|it| match it {
        NewAttachment::Poll(_) => &[],
        NewAttachment::Files(files) => &files[..],
    });
    let files =
        cx.ask_many(files.map(|file| (LibraryId(author), ReadFile { file: *file }))).await?;
    let files: Vec<FileView> = files.into_iter().collect::<Result<_, _>>()?;
    if !files.iter().all(FileView::is_shown) {
        return Err(PublishError::NoPicture.into());
    }
    let videos = files.iter().filter(|it| it.is_video).map(|it| (VideoId(it.file), ReadVideo {}));
    let mut videos = cx.ask_many(videos).await?.into_iter();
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
/// One that will never play is refused.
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
