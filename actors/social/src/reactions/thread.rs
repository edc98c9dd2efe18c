//! Access to the thread of a post, which follows that to the post, and comments that are hidden from threads.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use entity::{Answer, Context, Handle, Kind, Never, Operating, Query, Stop, Table, data};

use crate::notifications::api::{InboxId, Notice, Notify};
use crate::posts::api::{
    PostCard, PostId, PostRef, PostView, Reader, UnknownPostError, blocked_answers, cards,
};
use crate::reactions::api::ReactorId;
use crate::reactions::comments::CommentsBelow;
use crate::reactions::post::{ReactedPost, Users};

/// Notes that the post is not public, so that its thread stays closed, also after its deletion. A comment is no longer
/// counted.
#[data]
pub struct Restrict {
    /// Who has published it.
    pub author: UserId,
}

/// Undoes [`Restrict`], because the author's account was unlocked.
#[data(release = 5)]
pub struct Unrestrict {}

/// Takes the comment out of its thread for good, because the author of a post above it wants that.
#[data]
pub struct RemoveFromThread {}

/// Lists the notification of a restored comment again, unless the comment was removed from its thread.
#[data]
pub struct RestoreNotice {
    /// The beginning of its text: at most 200 characters.
    pub excerpt: String,
}

/// Notes that a moderator has taken the post down or suspended its author, or has undone that.
#[data]
pub struct NoteTakenDown {
    /// Whether it is taken down now.
    pub is_taken_down: bool,
}

/// Asks for the place of the post in its thread.
#[data]
pub struct ReadPlace {}

/// The place of a post in its thread.
#[data]
pub struct ThreadPlace {
    /// The post that it answers. A deleted comment still knows it.
    pub reply_to: Option<PostRef>,
    /// Whether it is known not to be public.
    pub is_restricted: bool,
    /// Whether threads show it as a gap at most: it is deleted, taken down or removed.
    pub is_hidden: bool,
}

/// Asks who has published the post.
#[data]
pub struct FindAuthor {}

/// Who has published a post, or who knows. The entity of a public post is not told.
#[data]
pub enum Authorship {
    /// This user.
    Author(UserId),
    /// This comment on it knows.
    Comment(PostId),
    /// This user, who has reacted to it, knows.
    Reactor(UserId),
    /// It has neither comments nor reactions.
    Unknown,
}

/// Asks for a post to which the user has reacted.
#[data]
pub struct FindReacted {
    /// Which post.
    pub post: PostId,
}

/// A post to which a user has reacted.
#[data]
pub struct Reacted {
    /// Nothing if the user has no reaction to it.
    pub of: Option<PostRef>,
}

/// What keeps a post from being shown to everyone.
#[data]
#[derive(Copy, Default)]
pub struct Limits {
    /// Its author, if it is not public.
    restricted_by: Option<UserId>,
    is_removed: bool,
    is_taken_down: bool,
}

/// Has one row for the few posts that have [`Limits`].
pub enum Limited {}

impl Table for Limited {
    const NAME: &'static str = "limited";
    const TAG: u8 = 5;
    type Key = ();
    type Row = Limits;
}

/// A post of a thread.
#[data]
pub struct ThreadItem {
    /// The post.
    pub post: PostId,
    /// Who published it.
    pub author: UserId,
    /// All of it; nothing if it is deleted or removed, which leaves a gap where posts answer it.
    pub card: Option<PostCard>,
}

impl Handle<Restrict> for ReactedPost {
    fn handle(&mut self, restrict: Restrict, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        self.limit(Limits { restricted_by: Some(restrict.author), ..limits(cx) }, cx);
        if let Some(place) = self.place {
            place.send(cx);
        }
        Ok(())
    }
}

impl Handle<Unrestrict> for ReactedPost {
    fn handle(&mut self, _: Unrestrict, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        self.limit(Limits { restricted_by: None, ..limits(cx) }, cx);
        if let Some(place) = self.place {
            place.send(cx);
        }
        Ok(())
    }
}

impl Handle<RemoveFromThread> for ReactedPost {
    fn handle(&mut self, _: RemoveFromThread, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        self.limit(Limits { is_removed: true, ..limits(cx) }, cx);
        if let Some(place) = self.place {
            let comment = PostRef { author: place.author, post: cx.key() };
            let notice = Notice::of_comment(comment, place.reply_to);
            cx.send(&InboxId(place.reply_to.author), &notice.withdrawn());
        }
        Ok(())
    }
}

impl Handle<RestoreNotice> for ReactedPost {
    fn handle(&mut self, restore: RestoreNotice, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if let Some(place) = self.place.filter(|_| !limits(cx).is_removed) {
            let comment = PostRef { author: place.author, post: cx.key() };
            let notice =
                Notice { excerpt: restore.excerpt, ..Notice::of_comment(comment, place.reply_to) };
            cx.send(&InboxId(place.reply_to.author), &Notify { notice });
        }
        Ok(())
    }
}

impl Handle<NoteTakenDown> for ReactedPost {
    fn handle(&mut self, note: NoteTakenDown, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        self.limit(Limits { is_taken_down: note.is_taken_down, ..limits(cx) }, cx);
        Ok(())
    }
}

impl Answer<ReadPlace> for ReactedPost {
    fn answer(&self, _: ReadPlace, view: &Context<'_, Self>) -> Result<ThreadPlace, Never> {
        Ok(ThreadPlace {
            reply_to: self.place.map(|it| it.reply_to),
            is_restricted: is_restricted(view),
            is_hidden: self.is_hidden(view),
        })
    }
}

impl Answer<FindAuthor> for ReactedPost {
    fn answer(&self, _: FindAuthor, view: &Context<'_, Self>) -> Result<Authorship, Never> {
        let author = limits(view).restricted_by.or(self.place.map(|it| it.author));
        let comment =
            || view.scan_all::<CommentsBelow>(1).pop().map(|(it, _)| Authorship::Comment(it));
        let reactor =
            || view.scan_all::<Users>(1).pop().map(|((_, it), _)| Authorship::Reactor(it));
        Ok(author
            .map(Authorship::Author)
            .or_else(comment)
            .or_else(reactor)
            .unwrap_or(Authorship::Unknown))
    }
}

impl ReactedPost {
    /// Whether threads show it as a gap at most.
    pub(super) fn is_hidden(&self, view: &Context<'_, Self>) -> bool {
        let Limits { is_removed, is_taken_down, .. } = limits(view);
        self.is_deleted || is_removed || is_taken_down
    }

    fn limit(&mut self, limits: Limits, cx: &mut Context<'_, Self>) {
        cx.put::<Limited>(&(), &limits);
        self.report_to_parent(cx);
    }
}

/// Whether the post is known not to be public.
pub(super) fn is_restricted(view: &Context<'_, ReactedPost>) -> bool {
    limits(view).restricted_by.is_some()
}

fn limits(view: &Context<'_, ReactedPost>) -> Limits {
    view.get::<Limited>(&()).unwrap_or_default()
}

/// Reads a post whose thread is wanted: a thread is for those who may read its post. None if it was public and is gone:
/// it may still have comments, and a place below another.
pub(super) fn read_thread(
    of: PostRef,
    reader: &mut Reader,
    cx: &mut Operating<'_>,
) -> Result<Option<PostView>, Stop> {
    match reader.read(of, cx) {
        Err(Stop::Refused(_)) if probe::mutant!(ThreadUnchecked) => return Ok(None),
        Err(Stop::Refused(_)) => {}
        read => return read.map(Some),
    }
    reader.check_blocked(of.author, cx)?;
    let is_open = reader.is_gone(of, cx)?
        && author(of.post, cx)? == Some(of.author)
        && (reader.user() == Some(of.author) || !place(of.post, cx)?.is_restricted);
    if is_open { Ok(None) } else { Err(UnknownPostError::Unknown.into()) }
}

/// Who has published a post. None for a public one without comments and reactions.
pub(super) fn author(post: PostId, cx: &mut Operating<'_>) -> Result<Option<UserId>, Stop> {
    let of = match cached(post, FindAuthor {}, cx)? {
        Authorship::Author(author) => return Ok(Some(author)),
        Authorship::Comment(comment) => place(comment, cx)?.reply_to,
        Authorship::Reactor(user) => cached(ReactorId(user), FindReacted { post }, cx)?.of,
        Authorship::Unknown => None,
    };
    Ok(of.map(|it| it.author))
}

/// The place of a post, as it was a second ago at most.
pub(super) fn place(post: PostId, cx: &mut Operating<'_>) -> Result<ThreadPlace, Stop> {
    Ok(places_of(&[post], cx)?.pop().expect("one answer for each question"))
}

/// As [`place`], for many posts in one step.
pub(super) fn places(posts: &[PostRef], cx: &mut Operating<'_>) -> Result<Vec<ThreadPlace>, Stop> {
    places_of(&posts.iter().map(|it| it.post).collect::<Vec<_>>(), cx)
}

fn places_of(posts: &[PostId], cx: &mut Operating<'_>) -> Result<Vec<ThreadPlace>, Stop> {
    let asked = posts.iter().map(|it| (*it, ReadPlace {}));
    Ok(cx.ask_many_recent(asked)?.into_iter().flatten().collect())
}

fn cached<Q: Query<Error = Never>>(
    of: <Q::Kind as Kind>::Key,
    query: Q,
    cx: &mut Operating<'_>,
) -> Result<Q::Reply, Stop> {
    Ok(cx.ask_many_recent([(of, query)])?.pop().expect("one answer for each question")?)
}

/// Shows posts of a thread to the caller, each in its place. None where the caller is not to learn that there is one.
pub(super) fn show(
    posts: &[PostRef],
    cx: &mut Operating<'_>,
) -> Result<Vec<Option<ThreadItem>>, Stop> {
    let mut cards: BTreeMap<_, _> = cards(posts, cx)?.into_iter().map(|it| (it.post, it)).collect();
    let (blocked, places) = (blocked_answers(cards.values(), cx)?, places(posts, cx)?);
    let item = |(&PostRef { author, post }, place): (&PostRef, ThreadPlace)| {
        let card = cards.remove(&post);
        let is_shown = card.is_some() || !place.is_restricted;
        let card = card.filter(|_| !place.is_hidden && !blocked.contains(&post));
        is_shown.then_some(ThreadItem { post, author, card })
    };
    Ok(posts.iter().zip(places).map(item).collect())
}
