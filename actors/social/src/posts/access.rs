//! Access to posts: who may read which one. Operations decide it, not the author's entity, so its answers are the same
//! for all, and cached.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::UserId;
use entity::{Answer, Caller, Context, Never, Operating, Stop, data};

use crate::blocks::api::{BlockerId, FOUND_MAX, FindHidden};
use crate::posts::api::{AuthorId, PostView, Visibility};
use crate::posts::author::{Author, Followers};
use crate::posts::post::Post;

/// Asks whether a user follows the author.
#[data]
pub struct IsFollowedBy {
    /// Who.
    pub user: UserId,
}

/// Whether a user follows an author.
#[data]
pub struct IsFollowed {
    /// False until the author knows the follower.
    pub is_followed: bool,
}

impl Answer<IsFollowedBy> for Author {
    fn answer(&self, by: IsFollowedBy, view: &Context<'_, Self>) -> Result<IsFollowed, Never> {
        Ok(IsFollowed { is_followed: view.get::<Followers>(&by.user).is_some() })
    }
}

impl Post {
    /// Whether a user may read it. Only its author's entity can tell.
    pub(super) fn is_read_by(&self, user: UserId, cx: &Context<'_, Author>) -> bool {
        let is_mentioned = || self.mentioned().contains(&user);
        let is_follower = || cx.get::<Followers>(&user).is_some();
        match self.visibility() {
            Visibility::Public => true,
            Visibility::Followers => user == cx.key().0 || is_mentioned() || is_follower(),
            Visibility::Mentioned => user == cx.key().0 || is_mentioned(),
        }
    }
}

/// The caller of an operation as a reader of posts. Without an account, as live channels and operators are, it reads
/// what is public.
#[derive(Debug)]
pub(super) struct Reader {
    user: Option<UserId>,
    /// Whether the reader follows an author, as far as it was asked.
    follows: BTreeMap<UserId, bool>,
}

impl Reader {
    /// Who asks.
    pub(super) fn of(cx: &Operating<'_>) -> Self {
        let user = match cx.caller() {
            Caller::Account(account) => Some(UserId(*account)),
            Caller::Anyone | Caller::Operator | Caller::Entity(_) | Caller::Itself => None,
        };
        Self { user, follows: BTreeMap::new() }
    }

    /// The posts of one author that the reader may read. Takes a question if there are some for followers.
    pub(super) fn readable(
        &mut self,
        author: UserId,
        mut posts: Vec<PostView>,
        cx: &mut Operating<'_>,
    ) -> Result<Vec<PostView>, Stop> {
        self.learn(posts.iter().map(|it| (author, it)), cx)?;
        posts.retain(|it| self.may_read(author, it));
        Ok(posts)
    }

    /// Learns whether the reader follows the authors for whose posts it matters.
    pub(super) fn learn<'a>(
        &mut self,
        posts: impl Iterator<Item = (UserId, &'a PostView)>,
        cx: &mut Operating<'_>,
    ) -> Result<(), Stop> {
        let Some(user) = self.user else { return Ok(()) };
        let is_unknown = |author: &UserId| *author != user && !self.follows.contains_key(author);
        let of_followers = posts.filter(|(_, it)| it.visibility == Visibility::Followers);
        let unknown = of_followers.map(|(author, _)| author).filter(is_unknown);
        let unknown: BTreeSet<UserId> = unknown.collect();
        let asked = unknown.iter().map(|it| (AuthorId(*it), IsFollowedBy { user }));
        let answers: Result<Vec<_>, Never> = cx.ask_many(asked)?.into_iter().collect();
        self.follows.extend(unknown.into_iter().zip(answers?.into_iter().map(|it| it.is_followed)));
        Ok(())
    }

    /// Whether the reader may read a post, once [`Reader::learn`] has seen it.
    pub(super) fn may_read(&self, author: UserId, post: &PostView) -> bool {
        let is_of_reader = self.user == Some(author);
        let is_mentioned = post.mentions.iter().any(|it| Some(it.user) == self.user);
        is_of_reader
            || is_mentioned
            || match post.visibility {
                Visibility::Public => true,
                Visibility::Followers => {
                    self.follows.get(&author) == Some(&true) || probe::mutant!(FollowersPostShown)
                }
                Visibility::Mentioned => false,
            }
    }
}

/// Which of some users are on the other side of a block: the caller reads none of their posts, nor they the caller's.
pub(super) fn blocked(
    users: BTreeSet<UserId>,
    cx: &mut Operating<'_>,
) -> Result<BTreeSet<UserId>, Stop> {
    let Some(reader) = Reader::of(cx).user else { return Ok(BTreeSet::new()) };
    let others: Vec<UserId> = users.into_iter().filter(|it| *it != reader).collect();
    let questions = others.chunks(FOUND_MAX).map(|it| FindHidden { users: it.to_vec() });
    let answers = cx.ask_many(questions.map(|it| (BlockerId(reader), it)))?;
    let answers: Result<Vec<_>, Never> = answers.into_iter().collect();
    let found = answers?.into_iter().flat_map(|it| it.users);
    Ok(found.filter(|it| it.is_blocked || it.is_blocking).map(|it| it.user).collect())
}
