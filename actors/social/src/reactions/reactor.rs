//! Reactor entity: the reactions of one user.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use base::closing::go_on;
use base::page::PageLimit;
use base::suspension::{Suspension, SuspensionSweep, forget_suspension};
use entity::builtin::prelude::*;

use crate::notifications::api::{InboxId, Notice, Notify, Subject, Withdraw, mark_actor};
use crate::posts::api::{PostId, PostRef};
use crate::reactions::post::{
    AddReaction, MarkReactor, ReactionPosition, ReactionTotals, RemoveReaction,
};
use crate::reactions::types::{
    FOUND_MAX, ForgetPost, OwnError, OwnReaction, OwnReactionList, PostLiked, PostShared,
    PostUnliked, PostUnshared, REACTIONS_MAX, ReactError, ReactedPostsPage, Reaction, ReactorId,
};

/// Rows read at once to find reactions to the posts of a page. These are neighbours in time, so mostly it takes one
/// read.
const READ_ROWS: usize = 200;

/// Most reactions undone by one command: each sends a message to its post.
const PAGE: usize = 100;

/// The reactions of a user.
#[data]
#[derive(Default)]
pub struct ReactingUser {
    totals: ReactionTotals,
}

tables! {
    /// The reactions by post.
    1: pub Given "given": (PostId, Reaction) => ReactionPosition;
    /// The user's reactions in the order of time, each with the author of its post.
    2: pub GivenLatest "given_latest": (Reaction, Id) => PostRef;
}

/// A post to which a user has reacted.
#[data]
pub struct ReactionRow {
    /// Nothing if the user has no reaction to it.
    pub of: Option<PostRef>,
}

#[actor("reactions.user", key = ReactorId, tables(Given, GivenLatest, Suspension))]
impl ReactingUser {
    /// Reacts to a post. A repeat changes nothing. It does not check that the post exists.
    #[command(1)]
    fn react(
        &mut self,
        cx: &mut Context,
        of: PostRef,
        reaction: Reaction,
    ) -> Result<(), ReactError> {
        if cx.get::<Given>(&(of.post, reaction)).is_some() {
            return Ok(());
        }
        if self.totals.get(reaction) == REACTIONS_MAX {
            return Err(ReactError::Full);
        }

        let id = cx.id();
        *self.totals.of(reaction) += 1;
        cx.put::<Given>(&(of.post, reaction), &ReactionPosition { id });
        cx.put::<GivenLatest>(&(reaction, id), &of);

        let add = AddReaction { author: of.author, user: cx.key().0, reaction };
        // The post refuses the reaction if it is deleted at the same moment.
        cx.send_or(&of.post, &add, &ForgetPost { post: of.post });
        Ok(())
    }

    /// Takes a reaction back. A repeat changes nothing.
    #[command(2, frees_space, json)]
    fn unreact(
        &mut self,
        cx: &mut Context,
        /// Whose post it is.
        user: UserId,
        /// Which post.
        post: PostId,
        /// Which reaction.
        reaction: Reaction,
    ) {
        let of = PostRef { author: user, post };
        let Some(id) = find(post, reaction, cx) else { return };
        if cx.get::<GivenLatest>(&(reaction, id)) != Some(of) {
            return;
        }

        self.remove(post, reaction, id, cx);
        cx.send(&post, &RemoveReaction { author: user, user: cx.key().0, reaction });
    }

    #[command(3, frees_space)]
    fn forget_post(&mut self, forget: ForgetPost, cx: &mut Context) {
        for reaction in Reaction::ALL {
            if let Some(id) = find(forget.post, reaction, cx) {
                self.remove(forget.post, reaction, id, cx);
            }
        }
    }

    /// Returns how the user has reacted to some posts.
    #[query(1)]
    fn find_own(
        &self,
        cx: &Context,
        /// At most [`FOUND_MAX`].
        posts: Vec<PostId>,
    ) -> Result<OwnReactionList, OwnError> {
        let count = posts.len();
        if count > FOUND_MAX {
            return Err(OwnError::Count { count: count as u64 });
        }
        let wanted: BTreeSet<PostId> = posts.into_iter().collect();
        let Some(first) = wanted.first() else {
            return Ok(OwnReactionList { reactions: Vec::new() });
        };
        let rows = cx.scan::<Given>(&(*first, Reaction::Like), READ_ROWS);
        let read_to = rows.last().filter(|_| rows.len() == READ_ROWS).map(|(key, _)| *key);
        let mut found: Vec<_> = rows.into_iter().map(|(key, _)| key).collect();
        if let Some(read_to) = read_to {
            let keys = wanted.iter().flat_map(|post| Reaction::ALL.map(|it| (*post, it)));
            let unread = keys.filter(|it| *it > read_to);
            found.extend(unread.filter(|it| cx.get::<Given>(it).is_some()));
        }
        found.retain(|(post, _)| wanted.contains(post));
        let own = |(post, reaction)| OwnReaction { post, reaction };
        Ok(OwnReactionList { reactions: found.into_iter().map(own).collect() })
    }

    /// Reads the posts to which the user has reacted in one way, the latest reaction first.
    #[query(2)]
    fn list_own(
        &self,
        cx: &Context,
        reaction: Reaction,
        /// The `next` of the page before; begins with the latest when not given.
        before: Option<Id>,
        /// Most posts wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> ReactedPostsPage {
        let before = (reaction, before.unwrap_or(Id::MAX));
        let mut rows = cx.scan_back::<GivenLatest>(&before, limit.items() + 1);
        rows.retain(|((it, _), _)| *it == reaction);
        let Page { items, next } = Page::of_rows(rows, limit.items()).map(|(_, of)| of);
        ReactedPostsPage { posts: items, next: next.map(|(_, id)| id) }
    }

    /// Reads a post to which the user has reacted.
    #[query(3)]
    fn find_reacted(&self, cx: &Context, post: PostId) -> ReactionRow {
        let of = |it| cx.get::<GivenLatest>(&(it, find(post, it, cx)?));
        ReactionRow { of: Reaction::ALL.into_iter().find_map(of) }
    }

    /// Takes back all reactions, page by page, because the account was deleted.
    #[command(4, frees_space)]
    fn unreact_all(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were under way during the first.
        is_last: bool,
    ) {
        let given = cx.scan_all::<GivenLatest>(PAGE);
        for ((reaction, _), of) in &given {
            self.unreact(cx, of.author, of.post, *reaction);
        }

        forget_suspension(cx);
        go_on(!given.is_empty(), is_last, |is_last| UnreactAll { is_last }, cx);
    }

    /// Propagates a suspension, or its end, to the posts to which the user has reacted.
    #[command(5)]
    fn sweep_reactions(&mut self, cx: &mut Context, sweep: SuspensionSweep) {
        let (key, next) = (|id| (PostId(id), Reaction::Like), |sweep| SweepReactions { sweep });
        let mut rows = sweep.page::<Given, _, _>(key, |(post, _)| post.0, next, cx);
        let mark = sweep.mark(cx.key().0);
        for &((_, reaction), ReactionPosition { id }) in &rows {
            let Some(of) = cx.get::<GivenLatest>(&(reaction, id)) else { continue };
            let category = match reaction {
                Reaction::Like => "like",
                Reaction::Share => "share",
                Reaction::Bookmark => continue,
            };
            let notice = notice(category, of.author, of.post, mark.user);
            mark_actor(of.author, notice, mark.is_suspended, cx);
        }
        rows.dedup_by_key(|((post, _), _)| *post);
        cx.send_many(rows.into_iter().map(|((post, _), _)| post), &MarkReactor { mark });
    }
}

impl ReactingUser {
    fn remove(&mut self, post: PostId, reaction: Reaction, id: Id, cx: &mut Context<'_, Self>) {
        *self.totals.of(reaction) -= 1;
        cx.remove::<Given>(&(post, reaction));
        cx.remove::<GivenLatest>(&(reaction, id));
    }
}

/// The place of a reaction to a post in the order of time, if there is one.
fn find(post: PostId, reaction: Reaction, cx: &Context<'_, ReactingUser>) -> Option<Id> {
    cx.get::<Given>(&(post, reaction)).map(|ReactionPosition { id }| id)
}

// Notices of reactions: authors are notified of likes and shares of their posts, one line per post.

pub(super) fn liked(it: &PostLiked) -> Vec<(InboxId, Notify)> {
    vec![(InboxId(it.author), Notify { notice: notice("like", it.author, it.post, it.actor) })]
}

pub(super) fn unliked(it: &PostUnliked) -> Vec<(InboxId, Withdraw)> {
    vec![(InboxId(it.author), notice("like", it.author, it.post, it.actor).withdrawn())]
}

pub(super) fn shared(it: &PostShared) -> Vec<(InboxId, Notify)> {
    vec![(InboxId(it.author), Notify { notice: notice("share", it.author, it.post, it.actor) })]
}

pub(super) fn unshared(it: &PostUnshared) -> Vec<(InboxId, Withdraw)> {
    vec![(InboxId(it.author), notice("share", it.author, it.post, it.actor).withdrawn())]
}

/// The key deduplicates: a user who reacts and undoes it repeatedly notifies the author once.
fn notice(category: &'static str, author: UserId, post: PostId, actor: UserId) -> Notice {
    let subject = Some(Subject { author, post });
    let key = format!("{post} {actor}");
    Notice { group: post.to_string(), actor: Some(actor), subject, ..Notice::new(category, key) }
}
