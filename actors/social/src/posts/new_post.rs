//! Publishing a post: its checks, mentions and attachments.

use std::collections::BTreeSet;

use base::accounts::api::{FindOwner, HandleOwner, Profile, UserId};
use base::custom::Custom;
use base::write_check::{CHECK_PROBLEMS, WriteKind, check_write};
use entity::export::serde::Serialize;
use entity::{Operating, ProblemClass, Refusal, Stop, data};
use files::media::api::UnknownFileError;

use crate::blocks::api::BlockedError;
use crate::polls::api::{PollView, Results, UnknownPollError};
use crate::posts::api::{
    ATTACHMENTS_MAX, Attachment, AuthorId, BODY_CHARS_MAX, MENTIONS_MAX, Mention, NewAttachment,
    PostRef, PostView, PublishError, PublishPost, Reader, Visibility, WARNING_CHARS_MAX, read_post,
};
use crate::posts::attach::attach;
use crate::posts::markup::mentions;
use crate::reactions::api::check_root;

/// Publishes a post: it comes into the author's own feed and into those of all followers. An answer to another
/// user's post is a comment: it is shown below that post, and comes into no feed.
#[data]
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

/// Publishes a post with custom fields.
#[data]
pub struct PublishWithCustom {
    /// The post.
    pub post: PublishPost,
    /// The application's own fields.
    pub custom: Custom,
}

/// A new post as its check sees it. Readers see the texts of a poll as a part of the post.
#[derive(Serialize)]
#[serde(crate = "entity::export::serde")]
struct Draft<'a> {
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
    pub(super) fn publish(&self, cx: &mut Operating<'_>) -> Result<PostView, Stop> {
        let author = AuthorId(UserId(cx.account()?));
        let Self { body, reply_to, warning, visibility, quote, attachments, custom } = self.clone();
        let attachments = attach(&attachments, author.0, cx)?;
        let answered = reply_to.map(|of| read_post(of, cx)).transpose()?;
        if let Some(above) = answered.as_ref().and_then(|it| it.reply_to) {
            check_root(above, cx)?;
        }
        let visibility = visibility.or(answered.map(|it| it.visibility)).unwrap_or_default();
        let is_locked = cx.ask(&author.0, &Profile {})?.is_ok_and(|it| it.is_locked);
        let visibility = visibility.at_most(Visibility::widest(is_locked));
        let mentions = Vec::new();
        let post =
            PublishPost { body, reply_to, warning, mentions, visibility, quote, attachments };
        post.check()?;
        if let Some(of) = quote
            && read_post(of, cx)?.visibility != Visibility::Public
        {
            return Err(PublishError::NotPublic.into());
        }

        let mut polls = Vec::new();
        for attachment in &post.attachments {
            if let Attachment::Poll(poll) = attachment {
                polls.push(cx.ask(poll, &Results {})??);
            }
        }
        check_write(WriteKind::NewPost, &Draft { post: self, polls }, cx)?;
        let mentions = post.readers(author.0, cx)?;
        let post = PublishPost { mentions, ..post };
        let published = match custom.clone() {
            Some(custom) => {
                cx.call(&author, &PublishWithCustom { post: post.clone(), custom })??
            }
            None => cx.call(&author, &post)??,
        };
        Ok(post.row(custom).view(published.post))
    }
}

impl PublishPost {
    /// The accounts that the text mentions, and the author whom it answers if it is not public.
    fn readers(&self, author: UserId, cx: &mut Operating<'_>) -> Result<Vec<Mention>, Stop> {
        let mut mentions = mentioned(&self.body, cx)?;
        let answered = self.reply_to.map(|it| it.author);
        let answered = answered.filter(|it| *it != author && self.visibility != Visibility::Public);
        if let Some(user) = answered.filter(|user| mentions.iter().all(|it| it.user != *user)) {
            let handle = cx.ask(&user, &Profile {})?.or(Err(PublishError::Unknown))?.handle;
            mentions.truncate(MENTIONS_MAX - 1);
            mentions.push(Mention { user, handle });
        }
        Ok(mentions)
    }
}

/// The accounts that a text mentions. A handle is only text if no account has it, or one of the two blocks the other.
pub fn mentioned(text: &str, cx: &mut Operating<'_>) -> Result<Vec<Mention>, Stop> {
    let owners = cx.ask_many(mentions(text).into_iter().map(|it| (it, FindOwner {})))?;
    let owners: Vec<HandleOwner> = owners.into_iter().flatten().collect();
    let blocked =
        Reader::of(cx).blocked(owners.iter().map(|it| it.user).collect::<BTreeSet<_>>(), cx)?;
    let reached = owners.into_iter().filter(|it| !blocked.contains(&it.user));
    Ok(reached.map(|HandleOwner { user, handle }| Mention { user, handle }).collect())
}
