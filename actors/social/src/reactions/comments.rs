//! Comments on one post, and the place of a comment below the post that it answers.

use base::accounts::api::UserId;
use base::page::page;
use entity::{Answer, Context, Handle, Never, Table, data};

use crate::posts::api::{PostId, PostRef};
use crate::reactions::api::{
    CommentEntry, CommentOrder, CommentState, CommentsPage, FindParent, ListComments,
    ListRestricted, OpenComment, Parent, PlaceComment, PlaceRestricted, RESTRICTED_MAX,
    RestrictedComments,
};
use crate::reactions::post::{Changes, ReactedPost, ThreadChange};
use crate::reactions::thread::is_restricted;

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
