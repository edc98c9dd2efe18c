//! Threads: the comments on a post, and access to them, which follows the access to the post.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use base::page::{PageLimit, page};
use entity::builtin::prelude::*;
use entity::{Kind, Query};

use crate::notifications::api::{InboxId, Notice, Notify};
use crate::posts::api::{
    PostCard, PostId, PostRef, PostView, Reader, UnknownPostError, blocked_answers, cards,
};
use crate::reactions::post::{Changes, ReactedPost, ThreadChange, Users};
use crate::reactions::types::{
    CommentEntry, CommentOrder, CommentState, CommentsPage, Parent, RESTRICTED_MAX, ReactorId,
    RestrictedComments,
};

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

tables! {
    /// Has one row for the few posts that have [`Limits`].
    5: pub Limited "limited": () => Limits;
    /// Comments on the post, oldest first.
    4: pub CommentsBelow "comments": PostId => Comment;
    /// The rows of [`CommentsBelow`] that are not public, and therefore not in [`Below`].
    6: pub Uncounted "uncounted": PostId => ();
}

/// A post of a thread.
#[json]
pub struct ThreadItem {
    /// The post.
    pub post: PostId,
    /// Who published it.
    pub author: UserId,
    /// All of it; nothing if it is deleted or removed, which leaves a gap where posts answer it.
    pub card: Option<PostCard>,
}

#[handlers(thread)]
impl ReactedPost {
    /// Notes that the post is not public, so that its thread stays closed, also after its deletion. A comment is no longer
    /// counted.
    #[command(8)]
    fn restrict(
        &mut self,
        cx: &mut Context,
        /// Who has published it.
        author: UserId,
    ) {
        self.limit(Limits { restricted_by: Some(author), ..limits(cx) }, cx);
        if let Some(place) = self.place {
            place.send(cx);
        }
    }

    /// Undoes [`Restrict`], because the author's account was unlocked.
    #[command(14)]
    #[data(release = 5)]
    fn unrestrict(&mut self, cx: &mut Context) {
        self.limit(Limits { restricted_by: None, ..limits(cx) }, cx);
        if let Some(place) = self.place {
            place.send(cx);
        }
    }

    /// Takes the comment out of its thread for good, because the author of a post above it wants that.
    #[command(9, frees_space)]
    fn remove_from_thread(&mut self, cx: &mut Context) {
        self.limit(Limits { is_removed: true, ..limits(cx) }, cx);
        if let Some(place) = self.place {
            let comment = PostRef { author: place.author, post: cx.key() };
            let notice = Notice::of_comment(comment, place.reply_to);
            cx.send(&InboxId(place.reply_to.author), &notice.withdrawn());
        }
    }

    /// Lists the notification of a restored comment again, unless the comment was removed from its thread.
    #[command(11)]
    fn restore_notice(
        &mut self,
        cx: &mut Context,
        /// The beginning of its text: at most 200 characters.
        excerpt: String,
    ) {
        if let Some(place) = self.place.filter(|_| !limits(cx).is_removed) {
            let comment = PostRef { author: place.author, post: cx.key() };
            let notice = Notice { excerpt, ..Notice::of_comment(comment, place.reply_to) };
            cx.send(&InboxId(place.reply_to.author), &Notify { notice });
        }
    }

    /// Notes that a moderator has taken the post down or suspended its author, or has undone that.
    #[command(10)]
    fn note_taken_down(
        &mut self,
        cx: &mut Context,
        /// Whether it is taken down now.
        is_taken_down: bool,
    ) {
        self.limit(Limits { is_taken_down, ..limits(cx) }, cx);
    }

    /// Asks for the place of the post in its thread.
    #[query(5)]
    fn read_place(&self, cx: &Context) -> ThreadPlace {
        ThreadPlace {
            reply_to: self.place.map(|it| it.reply_to),
            is_restricted: is_restricted(cx),
            is_hidden: self.is_hidden(cx),
        }
    }

    /// Asks who has published the post.
    #[query(6)]
    fn find_author(&self, cx: &Context) -> Authorship {
        let author = limits(cx).restricted_by.or(self.place.map(|it| it.author));
        let comment =
            || cx.scan_all::<CommentsBelow>(1).pop().map(|(it, _)| Authorship::Comment(it));
        let reactor = || cx.scan_all::<Users>(1).pop().map(|((_, it), _)| Authorship::Reactor(it));
        author
            .map(Authorship::Author)
            .or_else(comment)
            .or_else(reactor)
            .unwrap_or(Authorship::Unknown)
    }

    /// Tells that the post is a comment: it is placed below the post that it answers. A repeat changes nothing.
    #[command(6)]
    fn open_comment(
        &mut self,
        cx: &mut Context,
        /// Who published it.
        author: UserId,
        /// The post that it answers.
        reply_to: PostRef,
    ) {
        if self.place.is_none() {
            self.place = Some(CommentPlace { author, reply_to, told: CommentState::Gone });
            self.report_to_parent(cx);
        }
    }

    /// Tells a post how one of its comments is shown. Comments send this, each in the order of its own changes.
    #[command(7, frees_space)]
    fn place_comment(
        &mut self,
        cx: &mut Context,
        comment: PostRef,
        /// How.
        state: CommentState,
    ) {
        let before = self.comments;
        if let Some(row) = self.list(comment, state, cx) {
            *self.comments.of(row.is_deleted) += 1;
        }
        self.report_comments(before, cx);
    }

    /// As [`PlaceComment`], for a comment that is not public: it is listed, and not counted.
    #[command(12, frees_space)]
    fn place_restricted(
        &mut self,
        cx: &mut Context,
        comment: PostRef,
        /// How it is shown to its readers.
        state: CommentState,
    ) {
        let before = self.comments;
        if self.list(comment, state, cx).is_some() {
            cx.put::<Uncounted>(&comment.post, &());
        }
        self.report_comments(before, cx);
    }

    /// Asks for the comments on the post.
    #[query(3)]
    fn list_comments(
        &self,
        cx: &Context,
        /// Which come first.
        order: CommentOrder,
        /// The `next` of the page before; begins with the first when not given.
        cursor: Option<PostId>,
        /// Most comments wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> CommentsPage {
        let wanted = limit.items() + 1;
        let rows = match order {
            CommentOrder::Oldest => {
                let from = cursor.map_or(PostId::MIN, PostId::next);
                cx.scan::<CommentsBelow>(&from, wanted)
            }
            CommentOrder::Newest => {
                cx.scan_back::<CommentsBelow>(&cursor.unwrap_or(PostId::MAX), wanted)
            }
        };
        let (rows, next) = page(rows, limit.items());
        let entry = |(post, Comment { author, is_deleted })| CommentEntry {
            comment: PostRef { author, post },
            is_deleted,
        };
        CommentsPage { comments: rows.into_iter().map(entry).collect(), next }
    }

    /// Asks for the newest comments on the post that are not public.
    #[query(7)]
    fn list_restricted(&self, cx: &Context) -> RestrictedComments {
        let newest = cx.scan_back::<Uncounted>(&PostId::MAX, RESTRICTED_MAX);
        let comments = newest.into_iter().filter_map(|(post, ())| {
            let row = cx.get::<CommentsBelow>(&post).filter(|it| !it.is_deleted)?;
            Some(PostRef { author: row.author, post })
        });
        RestrictedComments { comments: comments.collect() }
    }

    /// Asks which post this one answers.
    #[query(4)]
    fn find_parent(&self) -> Parent {
        Parent { reply_to: self.place.map(|it| it.reply_to) }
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
pub(super) async fn read_thread(
    of: PostRef,
    reader: &mut Reader,
    cx: &RequestContext,
) -> Result<Option<PostView>, Problem> {
    match reader.read(of, cx).await {
        Err(_) if probe::mutant!(ThreadUnchecked) => return Ok(None),
        Err(_) => {}
        read => return read.map(Some),
    }
    reader.check_blocked(of.author, cx).await?;
    let is_open = reader.is_gone(of, cx).await?
        && author(of.post, cx).await? == Some(of.author)
        && (reader.user() == Some(of.author) || !place(of.post, cx).await?.is_restricted);
    if is_open { Ok(None) } else { Err(UnknownPostError::Unknown.into()) }
}

/// Who has published a post. None for a public one without comments and reactions.
pub(super) async fn author(post: PostId, cx: &RequestContext) -> Result<Option<UserId>, Problem> {
    let of = match cached(post, FindAuthor {}, cx).await? {
        Authorship::Author(author) => return Ok(Some(author)),
        Authorship::Comment(comment) => place(comment, cx).await?.reply_to,
        Authorship::Reactor(user) => cached(ReactorId(user), FindReacted { post }, cx).await?.of,
        Authorship::Unknown => None,
    };
    Ok(of.map(|it| it.author))
}

/// The place of a post, as it was a second ago at most.
pub(super) async fn place(post: PostId, cx: &RequestContext) -> Result<ThreadPlace, Problem> {
    Ok(places_of(&[post], cx).await?.pop().expect("one answer for each question"))
}

/// As [`place`], for many posts in one step.
pub(super) async fn places(
    posts: &[PostRef],
    cx: &RequestContext,
) -> Result<Vec<ThreadPlace>, Problem> {
    places_of(&posts.iter().map(|it| it.post).collect::<Vec<_>>(), cx).await
}

async fn places_of(posts: &[PostId], cx: &RequestContext) -> Result<Vec<ThreadPlace>, Problem> {
    let asked = posts.iter().map(|it| (*it, ReadPlace {}));
    Ok(cx.ask_many_recent(asked).await?.into_iter().flatten().collect())
}

async fn cached<Q: Query<Error = Never>>(
    of: <Q::Kind as Kind>::Key,
    query: Q,
    cx: &RequestContext,
) -> Result<Q::Reply, Problem> {
    Ok(cx.ask_many_recent([(of, query)]).await?.pop().expect("one answer for each question")?)
}

/// Shows posts of a thread to the caller, each in its place. None where the caller is not to learn that there is one.
pub(super) async fn show(
    posts: &[PostRef],
    cx: &RequestContext,
) -> Result<Vec<Option<ThreadItem>>, Problem> {
    let mut cards: BTreeMap<_, _> =
        cards(posts, cx).await?.into_iter().map(|it| (it.post, it)).collect();
    let (blocked, places) = (blocked_answers(cards.values(), cx).await?, places(posts, cx).await?);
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
#[data(json)]
#[derive(Copy, Default)]
pub struct Below {
    /// Comments that are not deleted.
    pub(super) shown: u32,
    /// Gaps: deleted comments that have comments of their own.
    pub(super) gaps: u32,
}

/// Where a comment hangs.
#[data(json)]
#[derive(Copy)]
pub struct CommentPlace {
    /// Who published the comment.
    pub author: UserId,
    /// The post that it answers.
    pub reply_to: PostRef,
    /// What that post was told last.
    pub told: CommentState,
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
