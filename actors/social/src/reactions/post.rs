//! Post entity of reactions: who has reacted to one post, and what comments on it.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use base::page::{PageLimit, page};
use entity::builtin::prelude::*;

use crate::posts::api::{AuthorId, PostId, PostRef, RemoveShare};
use crate::reactions::thread::{Below, CommentPlace, CommentsBelow, Limited, Uncounted};
use crate::reactions::types::{
    CHANGES_MAX, CLEARED_MAX, COUNTS_INTERVAL, ForgetPost, PostCounts, PostDeletedError, PostLiked,
    PostShared, PostUnliked, PostUnshared, Reaction, ReactorId, ReactorsPage,
};

/// A post as what users react to. It exists from the first reaction or comment on.
#[data(json)]
#[derive(Default)]
pub struct ReactedPost {
    pub(super) totals: Totals,
    pub(super) comments: Below,
    /// Where the post hangs, if it is a comment.
    pub(super) place: Option<CommentPlace>,
    /// Whether the post is deleted. It stays so, and takes no more reactions.
    pub(super) is_deleted: bool,
    /// When the channel was told the counts last.
    told_at: Time,
    /// Whether a wake-up will tell them.
    is_telling: bool,
}

tables! {
    /// Users who have reacted.
    1: pub Users "users": (Reaction, UserId) => Place;
    /// Reactions to the post, in the order of time.
    2: pub Latest "latest": (Reaction, Id) => UserId;
}

/// Where a reaction stands in the order of time.
#[data(json)]
pub struct Place {
    /// Later reactions have larger ones.
    pub id: Id,
}

/// What has happened to a post.
#[data]
#[derive(Copy)]
pub enum ThreadChange {
    /// Users have reacted or commented, or taken it back.
    Counted(PostCounts),
    /// A comment has come.
    Commented(PostRef),
    /// A comment is deleted.
    CommentDeleted(PostRef),
    /// The post is deleted.
    Deleted,
}

streams! {
    /// Stream of recent changes.
    3: pub Changes "changes": [ThreadChange; CHANGES_MAX];
}

#[actor(
    "reactions.post", key = PostId, tables(Users, Latest, CommentsBelow, Limited, Uncounted),
    streams(Changes), handlers(reactor, thread)
)]
impl ReactedPost {
    /// Adds a reaction. A repeat changes nothing.
    #[command(1)]
    fn add_reaction(
        &mut self,
        cx: &mut Context,
        /// Whose post it is.
        author: UserId,
        /// Who reacts.
        user: UserId,
        /// How.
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
        cx.put::<Users>(&(reaction, user), &Place { id });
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
        /// Whose post it is.
        author: UserId,
        /// Who had reacted.
        user: UserId,
        /// How.
        reaction: Reaction,
    ) {
        let Some(Place { id }) = cx.get::<Users>(&(reaction, user)) else { return };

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

    /// Tells that the post is deleted: it takes no more reactions, and those that it has are removed page by page.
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
        for &((reaction, user), Place { id }) in &rows {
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

    /// Tells the counts on the post's channel. The post sends this to itself, at most once per [`COUNTS_INTERVAL`].
    #[command(5)]
    fn tell_counts(&mut self, cx: &mut Context) {
        self.is_telling = false;
        if !self.is_deleted {
            self.report_counts(cx);
        }
    }

    /// Asks how many users have reacted.
    #[query(1)]
    fn count_reactions(&self) -> PostCounts {
        self.counts()
    }

    /// Asks who has reacted in one way, the latest first.
    #[query(2)]
    fn list_reactors(
        &self,
        cx: &Context,
        /// In which way.
        reaction: Reaction,
        /// The `next` of the page before; begins with the latest when not given.
        before: Option<Id>,
        /// Most users wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> ReactorsPage {
        let before = (reaction, before.unwrap_or(Id::MAX));
        let mut rows = cx.scan_back::<Latest>(&before, limit.items() + 1);
        rows.retain(|((it, _), _)| *it == reaction);
        let (rows, next) = page(rows, limit.items());
        let users = rows.into_iter().map(|(_, user)| user).collect();
        ReactorsPage { users, next: next.map(|(_, id)| id) }
    }
}

impl ReactedPost {
    /// Takes a reaction out of the totals and the list, unless a suspension has done that.
    pub(super) fn uncount(&mut self, reaction: Reaction, id: Id, cx: &mut Context<'_, Self>) {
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

    /// Has the channel told the new counts: now, or once [`COUNTS_INTERVAL`] has passed since the last time.
    pub(super) fn counted(&mut self, cx: &mut Context<'_, Self>) {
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

// Numbers of reactions by kind.

/// How many reactions of each kind a post or a user has.
#[data(json)]
#[derive(Copy, Default)]
pub struct Totals {
    likes: u32,
    shares: u32,
    bookmarks: u32,
}

impl Totals {
    /// How many reactions of a kind there are.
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
