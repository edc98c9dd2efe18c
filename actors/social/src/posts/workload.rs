//! Simulation workload: authors who publish and delete posts. In half of the seeds it is about who reads them instead.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::Id;
use entity::setting::SettingValues;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::posts::audience_workload::AudienceWorkload;
use crate::posts::author::{Counts, Delete, Posts, Publish};
use crate::posts::types::{AuthorId, PostId, PublishedPost};

/// The first user of this workload.
const USERS_FROM: u128 = 3_000_000;

/// The workload of posts: either publishing and deletion, or audiences.
pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    // Drawn before the choice, so that the seeds which run this workload keep their meaning.
    let publishing = PostsWorkload::new(chance);
    if chance.flips() {
        return Box::new(AudienceWorkload::new(chance));
    }
    Box::new(publishing)
}

#[derive(Debug)]
struct PostsWorkload {
    clients: usize,
    authors: u64,
    operations: u64,
    pending: PendingOperations<PostAction>,
    /// The outcome of each publication, by author and text.
    published: BTreeMap<(AuthorId, String), OperationFate>,
    posts: BTreeMap<PostId, PostModel>,
}

#[derive(Clone, Debug)]
enum PostAction {
    Publish(AuthorId, String),
    Delete(PostId),
}

#[derive(Clone, Debug)]
struct PostModel {
    author: AuthorId,
    body: String,
    deleted: Option<OperationFate>,
}

impl PostsWorkload {
    fn new(chance: &mut Rng) -> Self {
        Self {
            clients: chance.within(1..=8).try_into().expect("a few"),
            authors: chance.within(1..=12),
            operations: 0,
            pending: PendingOperations::default(),
            published: BTreeMap::new(),
            posts: BTreeMap::new(),
        }
    }

    fn publish(&mut self, client: usize, chance: &mut Rng) -> Call {
        self.operations += 1;
        let author = AuthorId(UserId(Id(USERS_FROM + u128::from(chance.below(self.authors)))));
        // Every fifth post is refused.
        let body = match self.operations % 5 {
            0 => " ".repeat(chance.magnitude(1..=100).try_into().expect("small")),
            _ => format!("post {}", self.operations),
        };
        self.pending.begin(client, PostAction::Publish(author, body.clone()));
        Call::command(&author, &Publish { body })
    }

    fn delete(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let kept = self.posts.iter_mut().filter(|(_, post)| post.deleted.is_none());
        let mut kept: Vec<_> = kept.collect();
        let chosen = chance.index(kept.len().max(1));
        let (post, state) = kept.get_mut(chosen)?;
        state.deleted = Some(OperationFate::Unknown);
        self.pending.begin(client, PostAction::Delete(**post));
        Some(Call::command(&state.author, &Delete { post: **post }))
    }

    fn check_author(&self, author: AuthorId, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let archive = archive(view, author)?;
        let counted = view.ask(&author, &Counts {})?.posts;
        holds(counted as usize == archive.len(), || {
            format!("{author} counts {counted} posts and has {}", archive.len())
        })?;
        let mut left: BTreeMap<&String, u64> = BTreeMap::new();
        for body in archive.values() {
            *left.entry(body).or_default() += 1;
        }
        let deleted = self.posts.values().filter(|post| post.author == author);
        let mut deleted: BTreeMap<_, _> = deleted.map(|post| (&post.body, post.deleted)).collect();
        for ((_, body), fate) in self.published.iter().filter(|((it, _), _)| *it == author) {
            let count = left.remove(body).unwrap_or(0);
            let is_allowed = match deleted.remove(body).flatten() {
                None | Some(OperationFate::Refused) => fate.allows(count),
                Some(OperationFate::Done) => count == 0,
                Some(OperationFate::Unknown) => count <= 1,
            };
            holds(is_allowed, || format!("{body} is {fate:?} and there are {count} of it"))?;
        }
        holds(left.is_empty(), || format!("{left:?} was never published"))
    }
}

/// All posts of an author that are not deleted, and their texts.
pub fn archive(
    view: &mut SettledWorld<'_>,
    of: AuthorId,
) -> Result<BTreeMap<PostId, String>, String> {
    let mut found = BTreeMap::new();
    let mut before = None;
    loop {
        let page = view.ask(&of, &Posts { before, limit: PageLimit::MAX })?;
        for post in page.posts {
            let is_new = found.insert(post.post, post.body).is_none();
            holds(is_new, || format!("{} is there twice", post.post))?;
        }
        before = page.next;
        if before.is_none() {
            return Ok(found);
        }
    }
}

impl Workload for PostsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let is_deletion = chance.hits(Probability(300_000));
        let deletion = if is_deletion { self.delete(client, chance) } else { None };
        Some(deletion.unwrap_or_else(|| self.publish(client, chance)))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let fate = OperationFate::of(done);
        match self.pending.end(client) {
            PostAction::Publish(author, body) => {
                let is_blank = body.trim().is_empty();
                holds(is_blank || fate != OperationFate::Refused, || {
                    format!("{body} was refused")
                })?;
                if let Some(PublishedPost { post }) = done.reply() {
                    let state = PostModel { author, body: body.clone(), deleted: None };
                    let before = self.posts.insert(post, state);
                    holds(before.is_none(), || format!("two posts are {post}"))?;
                }
                self.published.insert((author, body), fate);
            }
            PostAction::Delete(post) => {
                holds(fate != OperationFate::Refused, || format!("{post} was gone"))?;
                self.posts.get_mut(&post).expect("it was published").deleted = Some(fate);
            }
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for number in 0..self.authors {
            let author = AuthorId(UserId(Id(USERS_FROM + u128::from(number))));
            self.check_author(author, view).under(&author)?;
        }
        Ok(())
    }
}
