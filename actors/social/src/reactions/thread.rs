//! Threads: the comments on a post, and access to them, which follows the access to the post.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use base::page::page;
use entity::{Answer, Context, Handle, Kind, Never, Operating, Query, Stop, Table, data};

use crate::notifications::api::{InboxId, Notice, Notify};
use crate::posts::api::{
    PostCard, PostId, PostRef, PostView, Reader, UnknownPostError, blocked_answers, cards,
};
use crate::reactions::api::{
    CommentEntry, CommentOrder, CommentState, CommentsPage, FindParent, ListComments,
    ListRestricted, OpenComment, Parent, PlaceComment, PlaceRestricted, RESTRICTED_MAX, ReactorId,
    RestrictedComments,
};
use crate::reactions::post::{Changes, ReactedPost, ThreadChange, Users};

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

// Comments on one post, and the place of a comment below the post that it answers.

/// How many public comments hang on a post. A count or a gap would tell strangers of the others.
#[data]
#[derive(Copy, Default)]
pub struct Below {
    /// Comments that are not deleted.
    pub(super) shown: u32,
    /// Gaps: deleted comments that have comments of their own.
    pub(super) gaps: u32,
}

/// Where a comment hangs.
#[data]
#[derive(Copy)]
pub struct CommentPlace {
    /// Who published the comment.
    pub author: UserId,
    /// The post that it answers.
    pub reply_to: PostRef,
    /// What that post was told last.
    pub told: CommentState,
}

/// Comments on the post, oldest first.
pub enum CommentsBelow {}

impl Table for CommentsBelow {
    const NAME: &'static str = "comments";
    const TAG: u8 = 4;
    type Key = PostId;
    type Row = Comment;
}

/// The rows of [`CommentsBelow`] that are not public, and therefore not in [`Below`].
pub enum Uncounted {}

impl Table for Uncounted {
    const NAME: &'static str = "uncounted";
    const TAG: u8 = 6;
    type Key = PostId;
    type Row = ();
}

/// A comment, or the gap that it left.
#[data]
#[derive(Copy)]
pub struct Comment {
    /// Who published it.
    pub author: UserId,
    /// Whether it is deleted.
    pub is_deleted: bool,
}

impl Handle<OpenComment> for ReactedPost {
    fn handle(&mut self, open: OpenComment, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let OpenComment { author, reply_to } = open;
        if self.place.is_none() {
            self.place = Some(CommentPlace { author, reply_to, told: CommentState::Gone });
            self.report_to_parent(cx);
        }
        Ok(())
    }
}

impl Handle<PlaceComment> for ReactedPost {
    fn handle(&mut self, place: PlaceComment, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let before = self.comments;
        if let Some(row) = self.list(place.comment, place.state, cx) {
            *self.comments.of(row.is_deleted) += 1;
        }
        self.report_comments(before, cx);
        Ok(())
    }
}

impl Handle<PlaceRestricted> for ReactedPost {
    fn handle(&mut self, place: PlaceRestricted, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let before = self.comments;
        if self.list(place.comment, place.state, cx).is_some() {
            cx.put::<Uncounted>(&place.comment.post, &());
        }
        self.report_comments(before, cx);
        Ok(())
    }
}

impl Answer<ListComments> for ReactedPost {
    fn answer(&self, list: ListComments, view: &Context<'_, Self>) -> Result<CommentsPage, Never> {
        let ListComments { order, cursor, limit } = list;
        let wanted = limit.items() + 1;
        let rows = match order {
            CommentOrder::Oldest => {
                let from = cursor.map_or(PostId::MIN, PostId::next);
                view.scan::<CommentsBelow>(&from, wanted)
            }
            CommentOrder::Newest => {
                view.scan_back::<CommentsBelow>(&cursor.unwrap_or(PostId::MAX), wanted)
            }
        };
        let (rows, next) = page(rows, limit.items());
        let entry = |(post, Comment { author, is_deleted })| CommentEntry {
            comment: PostRef { author, post },
            is_deleted,
        };
        Ok(CommentsPage { comments: rows.into_iter().map(entry).collect(), next })
    }
}

impl Answer<ListRestricted> for ReactedPost {
    fn answer(
        &self,
        _: ListRestricted,
        view: &Context<'_, Self>,
    ) -> Result<RestrictedComments, Never> {
        let newest = view.scan_back::<Uncounted>(&PostId::MAX, RESTRICTED_MAX);
        let comments = newest.into_iter().filter_map(|(post, ())| {
            let row = view.get::<CommentsBelow>(&post).filter(|it| !it.is_deleted)?;
            Some(PostRef { author: row.author, post })
        });
        Ok(RestrictedComments { comments: comments.collect() })
    }
}

impl Answer<FindParent> for ReactedPost {
    fn answer(&self, _: FindParent, _: &Context<'_, Self>) -> Result<Parent, Never> {
        Ok(Parent { reply_to: self.place.map(|it| it.reply_to) })
    }
}

impl Below {
    /// The comments of one kind, to be changed together with the rows that are counted.
    fn of(&mut self, is_deleted: bool) -> &mut u32 {
        if is_deleted { &mut self.gaps } else { &mut self.shown }
    }
}

impl ReactedPost {
    /// Tells the post that this one answers how it is shown there, if that has changed.
    pub(super) fn report_to_parent(&mut self, cx: &mut Context<'_, Self>) {
        let state = match (self.is_hidden(cx), self.comments == Below::default()) {
            (false, _) => CommentState::Shown,
            (true, false) => CommentState::Gap,
            (true, true) => CommentState::Gone,
        };
        let Some(place) = self.place.as_mut().filter(|it| it.told != state) else { return };

        place.told = state;
        place.send(cx);
    }

    /// Replaces the row of a comment, and takes the former one out of the counts. Returns the new row, not yet counted.
    fn list(
        &mut self,
        comment: PostRef,
        state: CommentState,
        cx: &mut Context<'_, Self>,
    ) -> Option<Comment> {
        let PostRef { author, post } = comment;
        let before = cx.get::<CommentsBelow>(&post);
        if let Some(before) = before {
            match cx.get::<Uncounted>(&post) {
                Some(()) => cx.remove::<Uncounted>(&post),
                None => *self.comments.of(before.is_deleted) -= 1,
            }
        }
        let row = match state {
            CommentState::Shown => Some(Comment { author, is_deleted: false }),
            CommentState::Gap => Some(Comment { author, is_deleted: true }),
            CommentState::Gone => None,
        };
        match &row {
            Some(row) => cx.put::<CommentsBelow>(&post, row),
            None => cx.remove::<CommentsBelow>(&post),
        }

        let is_shown = |row: Option<Comment>| row.is_some_and(|it| !it.is_deleted);
        let change = match (is_shown(before), is_shown(row)) {
            (false, true) => Some(ThreadChange::Commented(comment)),
            (true, false) => Some(ThreadChange::CommentDeleted(comment)),
            (false, false) | (true, true) => None,
        };
        if let Some(change) = change {
            cx.append::<Changes>(&change);
        }
        row
    }

    /// Tells the channel and the post above of a change of the counts.
    fn report_comments(&mut self, before: Below, cx: &mut Context<'_, Self>) {
        if self.comments.shown != before.shown {
            self.counted(cx);
        }
        self.report_to_parent(cx);
    }
}

impl CommentPlace {
    /// Tells the post that is answered how the comment is shown, and whether it counts.
    pub(super) fn send(self, cx: &mut Context<'_, ReactedPost>) {
        let (comment, state) = (PostRef { author: self.author, post: cx.key() }, self.told);
        if is_restricted(cx) && !probe::mutant!(PrivateCommentCounted) {
            cx.send(&self.reply_to.post, &PlaceRestricted { comment, state });
        } else {
            cx.send(&self.reply_to.post, &PlaceComment { comment, state });
        }
    }
}
