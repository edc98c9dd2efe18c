//! Simulation workload: authors who publish for everyone, for followers or for mentioned accounts, and share posts.
//! Readers read what they may and nothing else, and feeds get each share once.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Caller, Id};
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::posts::author::{AddFollower, AddShare, PostIds, RemoveShare};
use crate::posts::operations::UserPostHistory;
use crate::posts::types::{
    AuthorId, Lookup, Mention, PostId, PostRef, PostView, PublishPost, PublishedPost, Visibility,
};

/// The first author of this workload, and the first reader.
const AUTHORS_FROM: u128 = 3_500_000;
const READERS_FROM: u128 = 3_600_000;

/// Readers: some follow, some are mentioned, some are neither.
const READERS: u64 = 4;

#[derive(Clone, Copy, Debug)]
enum AudienceAction {
    Publish(AudiencePostModel),
    Follow(AuthorId, UserId),
    Share(AuthorId, PostId),
    Unshare(AuthorId, PostId),
}

/// A post, who may read it, and whom it mentions.
#[derive(Clone, Copy, Debug)]
struct AudiencePostModel {
    author: AuthorId,
    visibility: Visibility,
    mentioned: UserId,
}

/// Outcomes of a share and of its removal.
#[derive(Clone, Copy, Debug)]
struct ShareModel {
    begun: OperationFate,
    ended: Option<OperationFate>,
}

#[derive(Debug, Default)]
pub(super) struct AudienceWorkload {
    clients: usize,
    authors: u64,
    pending: PendingOperations<AudienceAction>,
    posts: BTreeMap<PostId, AudiencePostModel>,
    follows: BTreeMap<(AuthorId, UserId), OperationFate>,
    shares: BTreeMap<(AuthorId, PostId), ShareModel>,
}

impl AudienceWorkload {
    pub(super) fn new(chance: &mut Rng) -> Self {
        Self {
            clients: chance.within(1..=8).try_into().expect("a few"),
            authors: chance.within(1..=4),
            ..Self::default()
        }
    }

    fn publish(&mut self, client: usize, author: AuthorId, chance: &mut Rng) -> Call {
        let visibility =
            *chance.pick(&[Visibility::Public, Visibility::Followers, Visibility::Mentioned]);
        let mentioned = reader(chance.below(READERS));
        self.pending.begin(
            client,
            AudienceAction::Publish(AudiencePostModel { author, visibility, mentioned }),
        );
        let handle = "reader".parse().expect("a handle");
        let mentions = vec![Mention { user: mentioned, handle }];
        let post = PublishPost::of("Hello @reader".to_owned());
        Call::command(&author, &PublishPost { mentions, visibility, ..post })
    }

    fn follow(&mut self, client: usize, author: AuthorId, chance: &mut Rng) -> Call {
        let follower = reader(chance.below(READERS));
        self.follows.entry((author, follower)).or_insert(OperationFate::Unknown);
        self.pending.begin(client, AudienceAction::Follow(author, follower));
        Call::command(&author, &AddFollower { follower })
    }

    /// Shares a post, or ends that if it is shared already.
    fn share(&mut self, client: usize, author: AuthorId, post: PostId) -> Option<Call> {
        let of = PostRef { author: self.posts[&post].author.0, post };
        match self.shares.get_mut(&(author, post)) {
            None => {
                self.shares.insert(
                    (author, post),
                    ShareModel { begun: OperationFate::Unknown, ended: None },
                );
                self.pending.begin(client, AudienceAction::Share(author, post));
                Some(Call::command(&author, &AddShare { of }))
            }
            Some(shared @ ShareModel { begun: OperationFate::Done, ended: None }) => {
                shared.ended = Some(OperationFate::Unknown);
                self.pending.begin(client, AudienceAction::Unshare(author, post));
                Some(Call::command(&author, &RemoveShare { post }))
            }
            Some(_) => None,
        }
    }

    /// Whether a reader reads a post; nothing if it is unknown.
    fn is_readable(&self, post: &AudiencePostModel, by: UserId) -> Option<bool> {
        let follow = self.follows.get(&(post.author, by));
        match post.visibility {
            Visibility::Public => Some(true),
            _ if post.mentioned == by => Some(true),
            Visibility::Followers if follow == Some(&OperationFate::Unknown) => None,
            Visibility::Followers => Some(follow.is_some()),
            Visibility::Mentioned => Some(false),
        }
    }

    fn check_post(&self, post: PostId, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let known = &self.posts[&post];
        for by in (0..READERS).map(reader) {
            let read = UserPostHistory { user: known.author.0, post };
            let read = view.perform(&Caller::Account(by.0), &read);
            let expected = self.is_readable(known, by);
            holds(expected.is_none_or(|it| it == read.is_ok()), || {
                format!("{post} is {known:?}, and {by} reads {read:?}")
            })?;
        }
        Ok(())
    }

    fn check_author(&self, author: AuthorId, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let listed = listed(view, author)?;
        for (post, known) in self.posts.iter().filter(|(_, it)| it.author == author) {
            let is_listed = listed.iter().any(|it| it.post == *post);
            holds(is_listed == (known.visibility != Visibility::Mentioned), || {
                format!("{post} is {known:?}, and for feeds {is_listed}")
            })?;
        }
        for ((_, post), shared) in self.shares.iter().filter(|((it, _), _)| *it == author) {
            let of = listed.iter().filter(|it| it.share_of.is_some_and(|it| it.post == *post));
            let count = of.count() as u64;
            let is_right = match shared.ended {
                None => shared.begun.allows(count),
                Some(OperationFate::Unknown) => count <= 1,
                Some(OperationFate::Done | OperationFate::Refused) => count == 0,
            };
            holds(is_right, || format!("{author} shares {post} {count} times: {shared:?}"))?;
        }
        Ok(())
    }
}

fn reader(number: u64) -> UserId {
    UserId(Id(READERS_FROM + u128::from(number)))
}

/// An author's posts as feeds get them.
fn listed(view: &mut SettledWorld<'_>, author: AuthorId) -> Result<Vec<PostView>, String> {
    let (mut listed, mut before) = (Vec::new(), PostId::MAX);
    loop {
        let page = view.ask(&author, &PostIds { before, limit: PageLimit::MAX })?;
        let found = view.ask(&author, &Lookup { posts: page.posts })?;
        listed.extend(found.posts.into_iter().flatten());
        let Some(next) = page.next else { return Ok(listed) };
        before = next;
    }
}

impl Workload for AudienceWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let author = AuthorId(UserId(Id(AUTHORS_FROM + u128::from(chance.below(self.authors)))));
        let posts: Vec<PostId> = self.posts.keys().copied().collect();
        if !posts.is_empty() && chance.hits(Probability(400_000)) {
            let post = *chance.pick(&posts);
            if let Some(call) = self.share(client, author, post) {
                return Some(call);
            }
        }
        if chance.hits(Probability(100_000)) {
            return Some(self.follow(client, author, chance));
        }
        Some(self.publish(client, author, chance))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (operation, fate) = (self.pending.end(client), OperationFate::of(done));
        holds(fate != OperationFate::Refused, || format!("{operation:?} was refused"))?;
        if fate == OperationFate::Unknown {
            return Ok(());
        }
        match operation {
            AudienceAction::Publish(known) => {
                let PublishedPost { post } = done.reply().expect("it was published");
                self.posts.insert(post, known);
            }
            AudienceAction::Follow(author, reader) => {
                self.follows.insert((author, reader), fate);
            }
            AudienceAction::Share(author, post) => {
                self.shares.insert((author, post), ShareModel { begun: fate, ended: None });
            }
            AudienceAction::Unshare(author, post) => {
                self.shares.insert((author, post), ShareModel { begun: fate, ended: Some(fate) });
            }
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for post in self.posts.keys() {
            self.check_post(*post, view).under(post)?;
        }
        for number in 0..self.authors {
            let author = AuthorId(UserId(Id(AUTHORS_FROM + u128::from(number))));
            self.check_author(author, view).under(&author)?;
        }
        Ok(())
    }
}
