//! Simulation workload: users who comment on posts and on comments, and delete both. Each thread lists what was
//! acknowledged, with gaps where a deleted post has comments.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::Id;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::posts::api::{AuthorId, Delete, PostId, PostRef, PublishPost, PublishedPost};
use crate::reactions::post::{CountReactions, ListComments};
use crate::reactions::types::{CommentEntry, CommentOrder};

/// The first user of this workload.
const USERS_FROM: u128 = 7_500_000;

#[derive(Clone, Copy, Debug)]
enum CommentAction {
    Publish { author: UserId, reply_to: Option<PostRef> },
    Delete(PostId),
}

/// A post that was acknowledged.
#[derive(Clone, Copy, Debug)]
struct CommentModel {
    author: UserId,
    reply_to: Option<PostId>,
    deleted: Option<OperationFate>,
}

#[derive(Debug)]
pub(super) struct CommentsWorkload {
    clients: usize,
    users: u64,
    pending: PendingOperations<CommentAction>,
    posts: BTreeMap<PostId, CommentModel>,
    /// Comments that may be there or not, by the post that they answer.
    unknown: BTreeMap<PostId, usize>,
}

impl CommentsWorkload {
    pub(super) fn new(chance: &mut Rng) -> Self {
        Self {
            clients: chance.within(1..=8).try_into().expect("a few"),
            users: chance.within(1..=8),
            pending: PendingOperations::default(),
            posts: BTreeMap::new(),
            unknown: BTreeMap::new(),
        }
    }

    fn publish(&mut self, client: usize, reply_to: Option<PostRef>, chance: &mut Rng) -> Call {
        let author = UserId(Id(USERS_FROM + u128::from(chance.below(self.users))));
        self.pending.begin(client, CommentAction::Publish { author, reply_to });
        let publish = PublishPost { reply_to, ..PublishPost::of("What do you think?".to_owned()) };
        Call::command(&AuthorId(author), &publish)
    }

    fn check_post(&self, post: PostId, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let listed = comments(view, post, CommentOrder::Oldest)?;
        let mut newest = comments(view, post, CommentOrder::Newest)?;
        newest.reverse();
        holds(listed == newest, || format!("{post} lists {listed:?}, and backwards {newest:?}"))?;
        let shown = listed.iter().filter(|it| !it.is_deleted).count();
        let counts = view.ask(&post, &CountReactions {})?;
        holds(counts.comments as usize == shown, || {
            format!("{post} counts {counts:?}, and lists {listed:?}")
        })?;

        let mut left: BTreeMap<PostId, CommentEntry> =
            listed.into_iter().map(|it| (it.comment.post, it)).collect();
        for (comment, known) in self.posts.iter().filter(|(_, it)| it.reply_to == Some(post)) {
            let found = left.remove(comment);
            let has_author = found.is_none_or(|it| it.comment.author == known.author);
            holds(has_author, || format!("{comment} has another author: {found:?}"))?;
            let has_comments = !comments(view, *comment, CommentOrder::Oldest)?.is_empty();
            let found = found.map(|it| it.is_deleted);
            let as_deleted = found == has_comments.then_some(true);
            let is_right = match known.deleted {
                None | Some(OperationFate::Refused) => found == Some(false),
                Some(OperationFate::Done) => as_deleted,
                Some(OperationFate::Unknown) => found == Some(false) || as_deleted,
            };
            holds(is_right, || format!("{comment} is {known:?}, and below {post} {found:?}"))?;
        }
        let unknown = self.unknown.get(&post).copied().unwrap_or(0);
        holds(left.len() <= unknown, || format!("{post} lists {left:?}, which no client published"))
    }
}

/// All comments on a post.
fn comments(
    view: &mut SettledWorld<'_>,
    post: PostId,
    order: CommentOrder,
) -> Result<Vec<CommentEntry>, String> {
    let (mut found, mut cursor) = (Vec::new(), None);
    loop {
        let page = view.ask(&post, &ListComments { order, cursor, limit: PageLimit::default() })?;
        found.extend(page.items);
        cursor = page.next;
        if cursor.is_none() {
            return Ok(found);
        }
    }
}

impl Workload for CommentsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let kept = self.posts.iter().filter(|(_, it)| it.deleted.is_none());
        let kept: Vec<_> =
            kept.map(|(post, it)| PostRef { author: it.author, post: *post }).collect();
        if kept.is_empty() || chance.hits(Probability(50_000)) {
            return Some(self.publish(client, None, chance));
        }
        let of = *chance.pick(&kept);
        if !chance.hits(Probability(250_000)) {
            return Some(self.publish(client, Some(of), chance));
        }
        self.posts.get_mut(&of.post).expect("it is kept").deleted = Some(OperationFate::Unknown);
        self.pending.begin(client, CommentAction::Delete(of.post));
        Some(Call::command(&AuthorId(of.author), &Delete { post: of.post }))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (operation, fate) = (self.pending.end(client), OperationFate::of(done));
        holds(fate != OperationFate::Refused, || format!("{operation:?} was refused"))?;
        match operation {
            CommentAction::Delete(post) => {
                self.posts.get_mut(&post).expect("it was published").deleted = Some(fate);
            }
            CommentAction::Publish { author, reply_to } => {
                let reply_to = reply_to.map(|it| it.post);
                if let Some(PublishedPost { post }) = done.reply() {
                    self.posts.insert(post, CommentModel { author, reply_to, deleted: None });
                } else if let Some(post) = reply_to {
                    *self.unknown.entry(post).or_default() += 1;
                }
            }
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for operation in self.pending.unfinished() {
            if let CommentAction::Publish { reply_to: Some(PostRef { post, .. }), .. } = operation {
                *self.unknown.entry(*post).or_default() += 1;
            }
        }
        for post in self.posts.keys() {
            self.check_post(*post, view).under(post)?;
        }
        Ok(())
    }
}
