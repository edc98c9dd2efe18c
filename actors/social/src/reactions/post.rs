//! Post entity of reactions: the reactions to one post, the comments on it, and its own place in a thread.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use base::page::PageLimit;
use base::suspension::SuspensionMark;
use entity::builtin::prelude::*;

use crate::notifications::api::{InboxId, Notice, Notify};
use crate::posts::api::{AuthorId, PostId, PostRef, RemoveShare};
use crate::reactions::types::{
    CHANGES_MAX, CLEARED_MAX, COUNTS_INTERVAL, CommentEntry, CommentOrder, CommentState,
    ForgetPost, PostCounts, PostDeletedError, PostLiked, PostShared, PostUnliked, PostUnshared,
    RESTRICTED_MAX, Reaction, ReactorId, RestrictedComments, ThreadParent,
};

/// The reactions and comments of a post. It exists from the first reaction or comment on.
#[data(json)]
#[derive(Default)]
pub struct ReactedPost {
    totals: ReactionTotals,
    comments: PublicCommentCounts,
    /// The post's place in its thread, if it is a comment.
    place: Option<CommentPlace>,
    /// Whether the post is deleted. It stays so, and takes no more reactions.
    is_deleted: bool,
    /// When the counts were last published on the channel.
    told_at: Time,
    /// Whether a publication of the counts is scheduled.
    is_telling: bool,
}

tables! {
    /// Users who have reacted.
    1: pub Users "users": (Reaction, UserId) => ReactionPosition;
    /// Reactions to the post, in the order of time.
    2: pub Latest "latest": (Reaction, Id) => UserId;
    /// Comments on the post, oldest first.
    4: pub CommentsBelow "comments": PostId => CommentRow;
    /// Has one row for the few posts that have [`PostRestrictions`].
    5: pub Limited "limited": () => PostRestrictions;
    /// The rows of [`CommentsBelow`] that are not public, and therefore not in [`PublicCommentCounts`].
    6: pub Uncounted "uncounted": PostId => ();
}

/// The position of a reaction in chronological order.
#[data(json)]
pub struct ReactionPosition {
    /// Later reactions have larger ones.
    pub id: Id,
}

/// A change of a post, for its live channel.
#[data]
#[derive(Copy)]
pub enum ThreadChange {
    /// Users have reacted or commented, or taken it back.
    Counted(PostCounts),
    Commented(PostRef),
    CommentDeleted(PostRef),
    Deleted,
}

streams! {
    /// Stream of recent changes.
    3: pub Changes "changes": [ThreadChange; CHANGES_MAX];
}

#[actor(
    "reactions.post", key = PostId, tables(Users, Latest, CommentsBelow, Limited, Uncounted),
    streams(Changes), handlers(thread)
)]
impl ReactedPost {
    /// Adds a reaction. A repeat changes nothing.
    #[command(1)]
    fn add_reaction(
        &mut self,
        cx: &mut Context,
        author: UserId,
        user: UserId,
        reaction: Reaction,
    ) -> Result<(), PostDeletedError> {
        if self.is_deleted {
            return Err(PostDeletedError::Deleted);
        }
        if cx.get::<Users>(&(reaction, user)).is_some() {
            return Ok(());
        }

        let id = cx.id();
        *self.totals.of(reaction) += 1;
        cx.put::<Users>(&(reaction, user), &ReactionPosition { id });
        cx.put::<Latest>(&(reaction, id), &user);

        let (post, actor) = (cx.key(), user);
        match reaction {
            Reaction::Like => cx.publish(&PostLiked { author, post, actor }),
            Reaction::Share => cx.publish(&PostShared { author, post, actor }),
            Reaction::Bookmark => return Ok(()),
        }
        self.counted(cx);
        Ok(())
    }

    /// Removes a reaction. A repeat changes nothing.
    #[command(2, frees_space)]
    fn remove_reaction(
        &mut self,
        cx: &mut Context,
        author: UserId,
        user: UserId,
        reaction: Reaction,
    ) {
        let Some(ReactionPosition { id }) = cx.get::<Users>(&(reaction, user)) else { return };

        cx.remove::<Users>(&(reaction, user));
        self.uncount(reaction, id, cx);

        let (post, actor) = (cx.key(), user);
        match reaction {
            Reaction::Like => cx.publish(&PostUnliked { author, post, actor }),
            Reaction::Share => cx.publish(&PostUnshared { author, post, actor }),
            Reaction::Bookmark => return,
        }
        self.counted(cx);
    }

    /// Closes a deleted post: it takes no more reactions, and those that it has are removed page by page.
    #[command(3, frees_space)]
    fn close_reactions(&mut self, cx: &mut Context) {
        if self.is_deleted {
            return;
        }

        self.is_deleted = true;
        cx.append::<Changes>(&ThreadChange::Deleted);
        self.report_to_parent(cx);
        Self::go_on_clearing(cx);
    }

    /// Removes up to [`CLEARED_MAX`] reactions of a deleted post. The post sends this to itself until none is left.
    #[command(4, frees_space)]
    fn clear_reactions(&mut self, cx: &mut Context) {
        let rows = cx.scan_all::<Users>(CLEARED_MAX);
        for &((reaction, user), ReactionPosition { id }) in &rows {
            // Reactions of suspended users have left the totals already.
            *self.totals.of(reaction) = self.totals.get(reaction).saturating_sub(1);
            cx.remove::<Users>(&(reaction, user));
            cx.remove::<Latest>(&(reaction, id));
        }
        let sharers = rows.iter().filter(|((reaction, _), _)| *reaction == Reaction::Share);
        let sharers: Vec<_> = sharers.map(|((_, user), _)| AuthorId(*user)).collect();
        let users: BTreeSet<_> = rows.into_iter().map(|((_, user), _)| ReactorId(user)).collect();
        let post = cx.key();
        cx.send_many(users, &ForgetPost { post });
        cx.send_many(sharers, &RemoveShare { post });
        Self::go_on_clearing(cx);
    }

    /// Publishes the counts on the post's channel. The post sends this to itself, at most once per [`COUNTS_INTERVAL`].
    #[command(5)]
    fn tell_counts(&mut self, cx: &mut Context) {
        self.is_telling = false;
        if !self.is_deleted {
            self.report_counts(cx);
        }
    }

    /// Leaves a user's like and share out of the counts, or counts them again. It publishes no event.
    /// The rows in [`Users`] stay.
    #[command(13)]
    fn mark_reactor(&mut self, cx: &mut Context, mark: SuspensionMark) {
        let (SuspensionMark { user, is_suspended }, before) = (mark, self.totals);
        for reaction in [Reaction::Like, Reaction::Share] {
            let Some(ReactionPosition { id }) = cx.get::<Users>(&(reaction, user)) else {
                continue;
            };
            if is_suspended {
                self.uncount(reaction, id, cx);
            } else if cx.get::<Latest>(&(reaction, id)).is_none() {
                *self.totals.of(reaction) += 1;
                cx.put::<Latest>(&(reaction, id), &user);
            }
        }
        if self.totals != before && !self.is_deleted {
            self.counted(cx);
        }
    }

    /// Returns how many users have reacted.
    #[query(1)]
    fn count_reactions(&self) -> PostCounts {
        self.counts()
    }

    /// Returns who has reacted in one way, the latest first.
    #[query(2)]
    fn list_reactors(
        &self,
        cx: &Context,
        reaction: Reaction,
        /// The `next` of the page before; begins with the latest when not given.
        before: Option<Id>,
        /// Most users wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> Page<UserId, Id> {
        let before = (reaction, before.unwrap_or(Id::MAX));
        let mut rows = cx.scan_back::<Latest>(&before, limit.items() + 1);
        rows.retain(|((it, _), _)| *it == reaction);
        Page::of_rows(rows, limit.items()).map(|(_, user)| user).map_next(|(_, id)| id)
    }
}

impl ReactedPost {
    /// Takes a reaction out of the totals and the list, unless a suspension has done that.
    fn uncount(&mut self, reaction: Reaction, id: Id, cx: &mut Context<'_, Self>) {
        if cx.get::<Latest>(&(reaction, id)).is_some() {
            *self.totals.of(reaction) = self.totals.get(reaction).saturating_sub(1);
            cx.remove::<Latest>(&(reaction, id));
        }
    }

    /// Removes the next reactions of a deleted post, if there are any.
    fn go_on_clearing(cx: &mut Context<'_, Self>) {
        if !cx.scan_all::<Users>(1).is_empty() {
            cx.send(&cx.key(), &ClearReactions {});
        }
    }

    fn counts(&self) -> PostCounts {
        self.totals.with_comments(self.comments.shown)
    }

    /// Publishes the new counts on the channel: now, or once [`COUNTS_INTERVAL`] has passed since the last time.
    fn counted(&mut self, cx: &mut Context<'_, Self>) {
        if self.is_telling {
            return;
        }
        let next = self.told_at + COUNTS_INTERVAL;
        if next <= cx.now() {
            self.report_counts(cx);
        } else {
            self.is_telling = true;
            cx.wake_at(next, &TellCounts {});
        }
    }

    fn report_counts(&mut self, cx: &mut Context<'_, Self>) {
        self.told_at = cx.now();
        cx.append::<Changes>(&ThreadChange::Counted(self.counts()));
    }
}

/// How many reactions of each kind a post or a user has.
#[data(json)]
#[derive(Copy, Default)]
pub struct ReactionTotals {
    likes: u32,
    shares: u32,
    bookmarks: u32,
}

impl ReactionTotals {
    pub(crate) fn get(self, reaction: Reaction) -> u32 {
        match reaction {
            Reaction::Like => self.likes,
            Reaction::Share => self.shares,
            Reaction::Bookmark => self.bookmarks,
        }
    }

    /// The count of a reaction, to be changed together with the rows that are counted.
    pub(crate) fn of(&mut self, reaction: Reaction) -> &mut u32 {
        match reaction {
            Reaction::Like => &mut self.likes,
            Reaction::Share => &mut self.shares,
            Reaction::Bookmark => &mut self.bookmarks,
        }
    }

    /// The public counts, with the number of comments.
    pub(crate) fn with_comments(self, comments: u32) -> PostCounts {
        PostCounts { likes: self.likes, shares: self.shares, comments }
    }
}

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

/// The author of a post, or an entity that knows the author. The entity of a public post does not store its author.
#[data]
pub enum Authorship {
    Author(UserId),
    /// A comment on the post, whose entity knows the author.
    Comment(PostId),
    /// A user who has reacted to the post, whose entity knows the author.
    Reactor(UserId),
    /// It has neither comments nor reactions.
    Unknown,
}

/// The restrictions that keep a post from being shown to everyone.
#[data]
#[derive(Copy, Default)]
pub struct PostRestrictions {
    /// Its author, if it is not public.
    restricted_by: Option<UserId>,
    is_removed: bool,
    is_taken_down: bool,
}

#[handlers(thread)]
impl ReactedPost {
    /// Notes that the post is not public, so that its thread stays closed, also after its deletion. A comment is no longer
    /// counted.
    #[command(8)]
    fn restrict(&mut self, cx: &mut Context, author: UserId) {
        self.limit(PostRestrictions { restricted_by: Some(author), ..limits(cx) }, cx);
        if let Some(place) = self.place {
            place.send(cx);
        }
    }

    /// Undoes [`Restrict`], because the author's account was unlocked.
    #[command(14)]
    #[data(release = 5)]
    fn unrestrict(&mut self, cx: &mut Context) {
        self.limit(PostRestrictions { restricted_by: None, ..limits(cx) }, cx);
        if let Some(place) = self.place {
            place.send(cx);
        }
    }

    /// Permanently removes the comment from its thread, on request of the author of a post above it.
    #[command(9, frees_space)]
    fn remove_from_thread(&mut self, cx: &mut Context) {
        self.limit(PostRestrictions { is_removed: true, ..limits(cx) }, cx);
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
        self.limit(PostRestrictions { is_taken_down, ..limits(cx) }, cx);
    }

    /// Reads the place of the post in its thread.
    #[query(5)]
    fn read_place(&self, cx: &Context) -> ThreadPlace {
        ThreadPlace {
            reply_to: self.place.map(|it| it.reply_to),
            is_restricted: is_restricted(cx),
            is_hidden: self.is_hidden(cx),
        }
    }

    /// Returns who has published the post.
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

    /// Places a comment below the post that it answers. A repeat changes nothing.
    #[command(6)]
    fn open_comment(&mut self, cx: &mut Context, author: UserId, reply_to: PostRef) {
        if self.place.is_none() {
            self.place = Some(CommentPlace { author, reply_to, told: CommentState::Gone });
            self.report_to_parent(cx);
        }
    }

    /// Updates how one of the post's comments is shown. Comments send this, each in the order of its own changes.
    #[command(7, frees_space)]
    fn place_comment(&mut self, cx: &mut Context, comment: PostRef, state: CommentState) {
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

    /// Reads the comments on the post.
    #[query(3)]
    fn list_comments(
        &self,
        cx: &Context,
        order: CommentOrder,
        /// The `next` of the page before; begins with the first when not given.
        cursor: Option<PostId>,
        /// Most comments wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> Page<CommentEntry, PostId> {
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

        let entry = |(post, CommentRow { author, is_deleted })| CommentEntry {
            comment: PostRef { author, post },
            is_deleted,
        };
        Page::of_rows(rows, limit.items()).map(entry)
    }

    /// Reads the newest comments on the post that are not public.
    #[query(7)]
    fn list_restricted(&self, cx: &Context) -> RestrictedComments {
        let newest = cx.scan_back::<Uncounted>(&PostId::MAX, RESTRICTED_MAX);
        let comments = newest.into_iter().filter_map(|(post, ())| {
            let row = cx.get::<CommentsBelow>(&post).filter(|it| !it.is_deleted)?;
            Some(PostRef { author: row.author, post })
        });
        RestrictedComments { comments: comments.collect() }
    }

    /// Returns which post this one answers.
    #[query(4)]
    fn find_parent(&self) -> ThreadParent {
        ThreadParent { reply_to: self.place.map(|it| it.reply_to) }
    }
}

impl ReactedPost {
    /// Whether threads show it as a gap at most.
    fn is_hidden(&self, cx: &Context<'_, Self>) -> bool {
        let PostRestrictions { is_removed, is_taken_down, .. } = limits(cx);
        self.is_deleted || is_removed || is_taken_down
    }

    fn limit(&mut self, limits: PostRestrictions, cx: &mut Context<'_, Self>) {
        cx.put::<Limited>(&(), &limits);
        self.report_to_parent(cx);
    }
}

/// Whether the post is known not to be public.
fn is_restricted(cx: &Context<'_, ReactedPost>) -> bool {
    limits(cx).restricted_by.is_some()
}

fn limits(cx: &Context<'_, ReactedPost>) -> PostRestrictions {
    cx.get::<Limited>(&()).unwrap_or_default()
}

/// The number of public comments on a post. A count or a gap would reveal the other comments to strangers.
#[data(json)]
#[derive(Copy, Default)]
pub struct PublicCommentCounts {
    /// Comments that are not deleted.
    shown: u32,
    /// Gaps: deleted comments that have comments of their own.
    gaps: u32,
}

/// The place of a comment in its thread.
#[data(json)]
#[derive(Copy)]
pub struct CommentPlace {
    /// Who published the comment.
    pub author: UserId,
    /// The post that it answers.
    pub reply_to: PostRef,
    /// The state that was last reported to the parent post.
    pub told: CommentState,
}

/// A comment, or the gap that it left.
#[data]
#[derive(Copy)]
pub struct CommentRow {
    pub author: UserId,
    pub is_deleted: bool,
}

impl PublicCommentCounts {
    /// The comments of one kind, to be changed together with the rows that are counted.
    fn of(&mut self, is_deleted: bool) -> &mut u32 {
        if is_deleted { &mut self.gaps } else { &mut self.shown }
    }
}

impl ReactedPost {
    /// Reports the state of this comment to its parent, if that has changed.
    fn report_to_parent(&mut self, cx: &mut Context<'_, Self>) {
        let state = match (self.is_hidden(cx), self.comments == PublicCommentCounts::default()) {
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
    ) -> Option<CommentRow> {
        let PostRef { author, post } = comment;
        let before = cx.get::<CommentsBelow>(&post);
        if let Some(before) = before {
            match cx.get::<Uncounted>(&post) {
                Some(()) => cx.remove::<Uncounted>(&post),
                None => *self.comments.of(before.is_deleted) -= 1,
            }
        }
        let row = match state {
            CommentState::Shown => Some(CommentRow { author, is_deleted: false }),
            CommentState::Gap => Some(CommentRow { author, is_deleted: true }),
            CommentState::Gone => None,
        };
        match &row {
            Some(row) => cx.put::<CommentsBelow>(&post, row),
            None => cx.remove::<CommentsBelow>(&post),
        }

        let is_shown = |row: Option<CommentRow>| row.is_some_and(|it| !it.is_deleted);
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

    /// Reports a change of the comment counts to the channel and to the parent.
    fn report_comments(&mut self, before: PublicCommentCounts, cx: &mut Context<'_, Self>) {
        if self.comments.shown != before.shown {
            self.counted(cx);
        }
        self.report_to_parent(cx);
    }
}

impl CommentPlace {
    /// Sends the state of the comment to its parent, and with it whether the comment counts.
    fn send(self, cx: &mut Context<'_, ReactedPost>) {
        let (comment, state) = (PostRef { author: self.author, post: cx.key() }, self.told);
        if is_restricted(cx) && !probe::mutant!(PrivateCommentCounted) {
            cx.send(&self.reply_to.post, &PlaceRestricted { comment, state });
        } else {
            cx.send(&self.reply_to.post, &PlaceComment { comment, state });
        }
    }
}
