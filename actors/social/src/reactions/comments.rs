//! Comments on one post, and the place of a comment below the post that it answers.

use base::accounts::api::UserId;
use base::page::page;
use entity::{Answer, Context, Handle, Never, Table, data};

use crate::posts::api::{PostId, PostRef};
use crate::reactions::api::{
    CommentEntry, CommentOrder, CommentState, CommentsPage, FindParent, ListComments, OpenComment,
    Parent, PlaceComment,
};
use crate::reactions::post::{Changes, ReactedPost, ThreadChange};

/// How many comments hang on a post.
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
        let PlaceComment { comment, state } = place;
        let PostRef { author, post } = comment;
        let before = cx.get::<CommentsBelow>(&post);
        if let Some(before) = before {
            *self.comments.of(before.is_deleted) -= 1;
        }
        let is_deleted = match state {
            CommentState::Shown => Some(false),
            CommentState::Gap => Some(true),
            CommentState::Gone => None,
        };
        match is_deleted {
            Some(is_deleted) => {
                *self.comments.of(is_deleted) += 1;
                cx.put::<CommentsBelow>(&post, &Comment { author, is_deleted });
            }
            None => cx.remove::<CommentsBelow>(&post),
        }

        let was_shown = before.is_some_and(|it| !it.is_deleted);
        let event = match (was_shown, state) {
            (false, CommentState::Shown) => Some(ThreadChange::Commented(comment)),
            (true, CommentState::Gap | CommentState::Gone) => {
                Some(ThreadChange::CommentDeleted(comment))
            }
            (true, CommentState::Shown) | (false, CommentState::Gap | CommentState::Gone) => None,
        };
        if let Some(event) = event {
            cx.append::<Changes>(&event);
            self.counted(cx);
        }
        self.report_to_parent(cx);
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
        let comment = PostRef { author: place.author, post: cx.key() };
        cx.send(&place.reply_to.post, &PlaceComment { comment, state });
    }
}
