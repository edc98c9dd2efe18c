//! The access rule of posts: who may read which one now. Every route, channel and notification applies it.
//!
//! Operations decide it, not the author's entity, so the entity's answers are the same for all readers, and cached.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{AccountProfile, Profile, UserId};
use entity::builtin::prelude::*;
use entity::operation::QueryResults;
use entity::{Kind, Query};

use crate::blocks::api::{BlockedError, BlockerId, FOUND_MAX, FindHidden, HiddenUser};
use crate::posts::author::{IsFollowedBy, ReadPost};
use crate::posts::types::{
    AuthorId, Lookup, PostId, PostRef, PostView, UnknownPostError, Visibility,
};

/// The caller of an operation as a reader of posts. Without an account, as operators are, it reads what is public.
#[derive(Debug)]
pub struct PostReader {
    user: Option<UserId>,
    /// Whether answers may be a second old.
    is_cached: bool,
    /// Whether the reader follows an author, for the authors queried so far.
    follows: BTreeMap<UserId, bool>,
}

impl PostReader {
    /// The caller, with blocks and follows as they are now.
    pub fn of(cx: &RequestContext) -> Self {
        let user = match cx.caller() {
            Caller::Account(account) => Some(UserId(*account)),
            Caller::Anyone | Caller::Operator | Caller::Entity(_) | Caller::Itself => None,
        };
        Self { user, is_cached: false, follows: BTreeMap::new() }
    }

    /// The caller, with answers from the read cache: for the reviews of subscribers, which repeat every second.
    pub fn cached(cx: &RequestContext) -> Self {
        Self { is_cached: true, ..Self::of(cx) }
    }

    pub fn user(&self) -> Option<UserId> {
        self.user
    }

    /// Reads one post.
    pub async fn read(&mut self, of: PostRef, cx: &RequestContext) -> Result<PostView, Problem> {
        self.check_blocked(of.author, cx).await?;
        let post = self.find(of, cx).await?.ok_or(UnknownPostError::Unknown)?;
        let post = self.readable(of.author, vec![post], cx).await?.pop();
        Ok(post.ok_or(UnknownPostError::Unknown)?)
    }

    /// Whether a post is deleted or taken down, or never was.
    pub async fn is_gone(&self, of: PostRef, cx: &RequestContext) -> Result<bool, Problem> {
        Ok(self.find(of, cx).await?.is_none())
    }

    /// Reads those of some posts that the reader may read.
    pub async fn look_up(
        &mut self,
        posts: &[PostRef],
        cx: &RequestContext,
    ) -> Result<BTreeMap<PostId, PostView>, Problem> {
        let (found, _) = look_up_unchecked(posts, &[], cx).await?;
        self.permitted(posts, found, cx).await
    }

    /// Those of `posts` that were found, and that the reader may read.
    async fn permitted(
        &mut self,
        posts: &[PostRef],
        found: BTreeMap<PostId, PostView>,
        cx: &RequestContext,
    ) -> Result<BTreeMap<PostId, PostView>, Problem> {
        let blocked = self.blocked(posts.iter().map(|it| it.author).collect(), cx).await?;
        let posts: Vec<_> =
            posts.iter().filter(|it| !blocked.contains(&it.author)).copied().collect();
        self.select(&posts, found, cx).await
    }

    /// Refuses what belongs to a user on the other side of a block.
    pub async fn check_blocked(&self, user: UserId, cx: &RequestContext) -> Result<(), Problem> {
        let is_blocked = !self.blocked(BTreeSet::from([user]), cx).await?.is_empty();
        if is_blocked { Err(BlockedError::Blocked.into()) } else { Ok(()) }
    }

    /// Whether an account is locked, and the reader is neither that account nor one of its followers.
    pub(crate) async fn is_locked_out(
        &self,
        of: UserId,
        cx: &RequestContext,
    ) -> Result<bool, Problem> {
        let profiles = self.ask(vec![(of, Profile {})], cx).await?;
        let is_locked = profiles.into_iter().flatten().any(|it| it.is_locked);
        let Some(user) = self.user.filter(|_| is_locked) else { return Ok(is_locked) };
        let follows = self.ask(vec![(AuthorId(of), IsFollowedBy { user })], cx).await?;
        Ok(user != of && !follows.into_iter().flatten().any(|it| it.is_followed))
    }

    /// Those of some users who are on the other side of a block.
    pub(super) async fn blocked(
        &self,
        mut users: BTreeSet<UserId>,
        cx: &RequestContext,
    ) -> Result<BTreeSet<UserId>, Problem> {
        let reader = self.user.filter(|_| !probe::mutant!(BlockedReadsPost));
        let Some(reader) = reader else { return Ok(BTreeSet::new()) };
        users.remove(&reader);
        let users = Vec::from_iter(users);
        let questions = users.chunks(FOUND_MAX).map(|it| FindHidden { users: it.to_vec() });
        let answers = self.ask(questions.map(|it| (BlockerId(reader), it)).collect(), cx).await?;
        Ok(across_block(answers.into_iter().flatten().flat_map(|it| it.users)).collect())
    }

    /// The posts of one author that are for the reader, who is not blocked.
    pub(super) async fn readable(
        &mut self,
        author: UserId,
        mut posts: Vec<PostView>,
        cx: &RequestContext,
    ) -> Result<Vec<PostView>, Problem> {
        self.learn(posts.iter().map(|it| (author, it.visibility)).collect(), cx).await?;
        posts.retain(|it| self.may_read(author, it));
        Ok(posts)
    }

    /// Those of `posts` that were found, and are for the reader, who is not blocked.
    async fn select(
        &mut self,
        posts: &[PostRef],
        mut found: BTreeMap<PostId, PostView>,
        cx: &RequestContext,
    ) -> Result<BTreeMap<PostId, PostView>, Problem> {
        let authors: BTreeMap<PostId, UserId> =
            posts.iter().map(|it| (it.post, it.author)).collect();
        let audiences =
            found.values().filter_map(|it| Some((*authors.get(&it.post)?, it.visibility)));
        self.learn(audiences.collect(), cx).await?;
        found.retain(|post, view| authors.get(post).is_some_and(|it| self.may_read(*it, view)));
        Ok(found)
    }

    /// Learns whether the reader follows the authors for whose posts it matters. Mostly there are none.
    async fn learn(
        &mut self,
        posts: Vec<(UserId, Visibility)>,
        cx: &RequestContext,
    ) -> Result<(), Problem> {
        let Some(user) = self.user else { return Ok(()) };
        let is_unknown = |author: &UserId| *author != user && !self.follows.contains_key(author);
        let of_followers = posts.into_iter().filter(|(_, it)| *it == Visibility::Followers);
        let unknown = of_followers.map(|(author, _)| author).filter(is_unknown);
        let unknown: BTreeSet<UserId> = unknown.collect();
        let asked = unknown.iter().map(|it| (AuthorId(*it), IsFollowedBy { user }));
        let answers = self.ask(asked.collect(), cx).await?;
        self.follows.extend(
            unknown.into_iter().zip(answers.into_iter().flatten().map(|it| it.is_followed)),
        );
        Ok(())
    }

    /// Whether a post is for the reader, once [`PostReader::learn`] has seen it.
    fn may_read(&self, author: UserId, post: &PostView) -> bool {
        let Some(user) = self.user else { return post.visibility == Visibility::Public };
        let is_follower = self.follows.get(&author) == Some(&true);
        user == author || post.visibility.admits(user, &post.mentions, is_follower)
    }

    async fn find(&self, of: PostRef, cx: &RequestContext) -> Result<Option<PostView>, Problem> {
        let question = (AuthorId(of.author), ReadPost { post: of.post });
        Ok(self.ask(vec![question], cx).await?.pop().and_then(Result::ok))
    }

    async fn ask<Q: Query>(
        &self,
        questions: Vec<(<Q::Kind as Kind>::Key, Q)>,
        cx: &RequestContext,
    ) -> Result<QueryResults<Q>, Problem> {
        if self.is_cached {
            cx.ask_many_recent(questions).await
        } else {
            cx.ask_many(questions).await
        }
    }
}

/// Reads one post as the caller may read it.
pub async fn read_post(of: PostRef, cx: &RequestContext) -> Result<PostView, Problem> {
    PostReader::of(cx).read(of, cx).await
}

/// Reads those of some posts that the caller may read.
pub async fn look_up(
    posts: &[PostRef],
    cx: &RequestContext,
) -> Result<BTreeMap<PostId, PostView>, Problem> {
    PostReader::of(cx).look_up(posts, cx).await
}

/// As [`look_up`], but past the read cache.
pub(crate) async fn current_posts(
    posts: &[PostRef],
    cx: &RequestContext,
) -> Result<BTreeMap<PostId, PostView>, Problem> {
    let found = by_id(cx.ask_many(lookups(posts)).await?);
    PostReader::of(cx).permitted(posts, found, cx).await
}

/// Reads the posts of a feed that are for the caller, and the profiles of some users in the same step. Feeds know the
/// blocks of their owners, so those are not queried.
pub(crate) async fn look_up_for_feed(
    posts: &[PostRef],
    users: &[UserId],
    cx: &RequestContext,
) -> Result<(BTreeMap<PostId, PostView>, Vec<AccountProfile>), Problem> {
    let (found, profiles) = look_up_unchecked(posts, users, cx).await?;
    if found.values().all(|it| it.visibility == Visibility::Public) || probe::mutant!(FeedUnchecked)
    {
        return Ok((found, profiles));
    }
    Ok((PostReader::of(cx).select(posts, found, cx).await?, profiles))
}

/// Reads posts without the access rule, mostly with one query to each author, and profiles in the same step.
async fn look_up_unchecked(
    posts: &[PostRef],
    users: &[UserId],
    cx: &RequestContext,
) -> Result<(BTreeMap<PostId, PostView>, Vec<AccountProfile>), Problem> {
    let profiles = users.iter().map(|it| (*it, Profile {}));
    let (answers, profiles) =
        join(cx.ask_many_recent(lookups(posts)), cx.ask_many_recent(profiles)).await?;
    Ok((by_id(answers), profiles.into_iter().flatten().collect()))
}

fn lookups(posts: &[PostRef]) -> impl Iterator<Item = (AuthorId, Lookup)> {
    let mut wanted = BTreeMap::<UserId, BTreeSet<PostId>>::new();
    for PostRef { author, post } in posts {
        wanted.entry(*author).or_default().insert(*post);
    }
    wanted.into_iter().flat_map(|(author, posts)| Lookup::all(author, posts))
}

fn by_id(answers: QueryResults<Lookup>) -> BTreeMap<PostId, PostView> {
    let mut found = BTreeMap::new();
    for answer in answers {
        let answer = answer.expect("each question has as many posts as a lookup may have");
        found.extend(answer.posts.into_iter().flatten().map(|it| (it.post, it)));
    }
    found
}

/// Whether one of some posts is not public.
pub(crate) async fn has_private(posts: &[PostRef], cx: &RequestContext) -> Result<bool, Problem> {
    let (found, _) = look_up_unchecked(posts, &[], cx).await?;
    Ok(found.values().any(|it| it.visibility != Visibility::Public))
}

/// Which of some readers may read other posts among `posts` than a caller without an account: all if a post is not
/// public, and otherwise those on the other side of a block. It queries each author, not each reader.
pub(crate) async fn differing_readers(
    posts: &[PostRef],
    readers: &[Id],
    cx: &RequestContext,
) -> Result<Vec<Id>, Problem> {
    if has_private(posts, cx).await? {
        return Ok(readers.to_vec());
    }
    let authors: BTreeSet<UserId> = posts.iter().map(|it| it.author).collect();
    let question = FindHidden { users: readers.iter().copied().map(UserId).collect() };
    let answers =
        cx.ask_many(authors.into_iter().map(|it| (BlockerId(it), question.clone()))).await?;
    let blocked = across_block(answers.into_iter().flatten().flat_map(|it| it.users));
    Ok(blocked.map(|it| it.0).collect::<BTreeSet<_>>().into_iter().collect())
}

pub(super) fn across_block(
    hidden: impl Iterator<Item = HiddenUser>,
) -> impl Iterator<Item = UserId> {
    hidden.filter(|it| it.is_blocked || it.is_blocking).map(|it| it.user)
}
