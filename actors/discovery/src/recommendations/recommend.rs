//! Recommend operation: people, posts or videos for the caller, each with its reason.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{Profile, UserId};
use base::page::PageLimit;
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};
use social::blocks::api::hidden;
use social::follows::api::{
    AllFollowed, Counts, FindRejecters, FindRelation, FollowerId, ListedUser, Person, with_profiles,
};
use social::posts::api::{PostCard, PostId, PostRef, Visibility, look_up};

use crate::recommendations::api::{
    ChartId, GetDiscoverability, ReadViewer, RecommendError, ViewHistory, ViewerId, ViewerState,
};
use crate::recommendations::posts::{for_everyone, most_viewed, posts, with_newest};

/// Asks for people to follow, or for posts or videos to see. For more of them, report views and ask again.
#[data]
#[derive(Copy)]
pub struct Recommend {
    /// What is wanted, posts when not given.
    #[serde(default)]
    pub kind: RecommendationKind,
    /// The post that the caller looks at: what its viewers have seen next comes first.
    pub after: Option<PostId>,
    /// Most recommendations wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// The kind of things that are recommended.
#[data]
#[derive(Copy, Default)]
#[schemars(inline)]
pub enum RecommendationKind {
    /// Posts, with a video or without.
    #[default]
    Posts,
    /// Posts with a video.
    Videos,
    /// People to follow.
    People,
}

/// Recommendations for a user.
#[data]
pub struct Recommendations {
    /// The best first, at most as many as wanted.
    pub items: Vec<Recommendation>,
}

/// A post or a person that is recommended.
#[data]
pub struct Recommendation {
    /// The post, unless people were asked for.
    pub post: Option<PostCard>,
    /// The person, if people were asked for.
    pub person: Option<Person>,
    /// What has added most to its score.
    pub reason: RecommendationReason,
}

/// Why something is recommended. For a person, `popular`, `trending` and `new` are said of a post of theirs.
#[data]
#[derive(Copy)]
#[serde(tag = "kind")]
pub enum RecommendationReason {
    /// A followed user follows the person.
    FollowedBy(Acquaintance),
    /// A followed user likes the post.
    LikedBy(Acquaintance),
    /// Others have seen it after a post that the caller has seen, or after `after`.
    ViewedTogether,
    /// Many have seen it lately.
    Popular,
    /// Many have liked or shared it lately.
    Trending,
    /// It was published lately.
    New,
}

/// A user whom the caller follows.
#[data]
#[derive(Copy)]
pub struct Acquaintance {
    /// Who.
    pub user: UserId,
}

impl Operation for Recommend {
    type Reply = Recommendations;

    fn problems() -> Vec<ProblemClass> {
        RecommendError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Recommendations, Stop> {
        let items = match (self.kind, self.after) {
            (RecommendationKind::People, Some(_)) => return Err(RecommendError::PeopleAfter.into()),
            (RecommendationKind::People, None) => {
                people(self.limit.items(), &ReaderProfile::read(cx)?, cx)?
            }
            (RecommendationKind::Posts | RecommendationKind::Videos, _) => {
                posts(self, &ReaderProfile::read(cx)?, cx)?
            }
        };
        Ok(Recommendations { items })
    }
}

// The reader of recommendations, and the scores of candidates.

/// Most candidates that are checked against the access rules for one answer.
pub(super) const CHECKED_MAX: usize = 250;

/// The caller, with follows and history as they are now.
pub(super) struct ReaderProfile {
    pub(super) user: UserId,
    /// In the order of their ids.
    pub(super) followed: Vec<UserId>,
    pub(super) history: ViewHistory,
    pub(super) now: Time,
}

impl ReaderProfile {
    pub(super) fn read(cx: &mut Operating<'_>) -> Result<Self, Stop> {
        let user = UserId(cx.account()?);
        let (mut viewer, mut followed) =
            cx.ask_both([(ViewerId(user), ReadViewer {})], [(FollowerId(user), AllFollowed {})])?;
        let ViewerState { history, now } = viewer.remove(0)?;
        Ok(Self { user, followed: followed.remove(0)?.users, history, now })
    }

    pub(super) fn follows(&self, user: UserId) -> bool {
        self.followed.binary_search(&user).is_ok()
    }

    /// Whether a post or a user may be recommended: it is neither dismissed nor the reader.
    pub(super) fn wants(&self, item: Id) -> bool {
        item != self.user.0 && self.history.dismissed.binary_search(&item).is_err()
    }

    /// Those of some users who are not recommended: they are hidden, have rejected the reader, or have opted out.
    pub(super) fn excluded(
        &self,
        users: &BTreeSet<UserId>,
        cx: &mut Operating<'_>,
    ) -> Result<BTreeSet<UserId>, Stop> {
        if users.is_empty() {
            return Ok(BTreeSet::new());
        }
        let mut excluded = hidden(users, cx)?;
        let find = FindRejecters { users: users.iter().copied().collect() };
        excluded.extend(cx.ask(&FollowerId(self.user), &find)??.users);
        let asked = users.iter().map(|it| (ViewerId(*it), GetDiscoverability {}));
        let choices = users.iter().zip(cx.ask_many_recent(asked)?.into_iter().flatten());
        excluded.extend(choices.filter(|it| !it.1.is_discoverable).map(|it| *it.0));
        Ok(excluded)
    }

    /// Some of the followed users, other ones each hour. A reason may name them: none is muted, suspended or deleted.
    pub(super) fn acquaintances(
        &self,
        most: usize,
        cx: &mut Operating<'_>,
    ) -> Result<Vec<UserId>, Stop> {
        let step = self.followed.len().div_ceil(most).max(1);
        let hour =
            usize::try_from(self.now.micros() / 3_600_000_000).expect("years have four digits");
        let sample = self.followed.iter().copied().skip(hour % step).step_by(step);
        let sample: BTreeSet<UserId> = sample.filter(|it| self.wants(it.0)).collect();
        let hidden = hidden(&sample, cx)?;
        let profiles =
            cx.ask_many_recent(sample.difference(&hidden).map(|it| (*it, Profile {})))?;
        Ok(profiles.into_iter().flatten().map(|it| it.user).collect())
    }
}

/// A post or a person with its score.
#[derive(Clone, Copy)]
pub(super) struct ScoredCandidate<T> {
    pub(super) item: T,
    pub(super) score: f64,
    pub(super) reason: RecommendationReason,
}

/// Sums the scores of each item, and keeps the reason of the largest. The highest sum comes first.
pub(super) fn summed<T: Copy + Ord>(
    candidates: impl IntoIterator<Item = ScoredCandidate<T>>,
) -> Vec<ScoredCandidate<T>> {
    let mut sums = BTreeMap::new();
    for candidate in candidates {
        let (sum, largest) = sums.entry(candidate.item).or_insert((0.0, candidate));
        *sum += candidate.score;
        if candidate.score > largest.score {
            *largest = candidate;
        }
    }
    let mut sums: Vec<_> =
        sums.into_values().map(|(score, it)| ScoredCandidate { score, ..it }).collect();
    sums.sort_by(|one, other| other.score.total_cmp(&one.score));
    sums
}

// People to follow: those whom followed users follow, then the authors of popular and new posts.

/// Most followed users whose follows are considered.
const ACQUAINTANCES_MAX: usize = 200;

/// Most follows of theirs that are read. Short lists come first: they say the most.
const FOLLOWS_MAX: u32 = 5_000;

/// Candidates that are checked beyond the wanted ones, for those that turn out to be gone or requested.
const SPARE: usize = 20;

pub(super) fn people(
    limit: usize,
    reader: &ReaderProfile,
    cx: &mut Operating<'_>,
) -> Result<Vec<Recommendation>, Stop> {
    let near = from_graph(reader, cx)?;
    let mut items = shown(&near, limit, reader, cx)?;
    if items.len() < limit {
        let mut authors = authors(reader, cx)?;
        let is_shown = |user| items.iter().flat_map(|it| &it.person).any(|it| it.user == user);
        authors.retain(|it| !is_shown(it.item));
        items.extend(shown(&authors, limit - items.len(), reader, cx)?);
    }
    Ok(items)
}

/// Resource allocation: each followed user spreads a vote over those whom they follow. The vote is larger the more
/// follows they have in common with the reader.
fn from_graph(
    reader: &ReaderProfile,
    cx: &mut Operating<'_>,
) -> Result<Vec<ScoredCandidate<UserId>>, Stop> {
    let users = reader.acquaintances(ACQUAINTANCES_MAX, cx)?;
    let counts = cx.ask_many_recent(users.iter().map(|it| (FollowerId(*it), Counts {})))?;
    let mut voters: Vec<_> =
        counts.into_iter().flatten().map(|it| it.following).zip(users).collect();
    voters.sort_unstable();
    let mut follows = 0;
    voters.retain(|(count, _)| {
        follows += count;
        follows <= FOLLOWS_MAX
    });

    let lists = cx.ask_many_recent(voters.iter().map(|it| (FollowerId(it.1), AllFollowed {})))?;
    let shares =
        voters.into_iter().zip(lists.into_iter().flatten()).flat_map(|((count, user), list)| {
            let mut others = list.users;
            let common = others.extract_if(.., |it| reader.follows(*it)).map(|_| 1.0).sum::<f64>();
            let score = (1.0 + common).sqrt() / f64::from(count.max(1));
            let reason = RecommendationReason::FollowedBy(Acquaintance { user });
            others.into_iter().map(move |item| ScoredCandidate { item, score, reason })
        });
    Ok(summed(shares))
}

/// The authors of the public posts that a new account would get.
fn authors(
    reader: &ReaderProfile,
    cx: &mut Operating<'_>,
) -> Result<Vec<ScoredCandidate<UserId>>, Stop> {
    let popular = for_everyone(&most_viewed(ChartId::POSTS, cx)?, reader, cx)?;
    let mut posts = with_newest(popular, |of| !reader.follows(of.author), reader, cx)?;
    posts.truncate(CHECKED_MAX);
    let found = look_up(&posts.iter().map(|it| it.item).collect::<Vec<_>>(), cx)?;
    posts.retain(|it| {
        found.get(&it.item.post).is_some_and(|it| it.visibility == Visibility::Public)
    });
    let author = |ScoredCandidate { item, score, reason }: ScoredCandidate<PostRef>| {
        ScoredCandidate { item: item.author, score, reason }
    };
    Ok(summed(posts.into_iter().map(author)))
}

/// The first candidates that the reader wants, may see, and has not asked to follow.
fn shown(
    candidates: &[ScoredCandidate<UserId>],
    limit: usize,
    reader: &ReaderProfile,
    cx: &mut Operating<'_>,
) -> Result<Vec<Recommendation>, Stop> {
    let wanted = candidates.iter().filter(|it| reader.wants(it.item.0)).take(CHECKED_MAX);
    let excluded = reader.excluded(&wanted.clone().map(|it| it.item).collect(), cx)?;
    let best: Vec<_> =
        wanted.filter(|it| !excluded.contains(&it.item)).take(limit + SPARE).collect();

    let asked = best.iter().map(|it| (FollowerId(reader.user), FindRelation { user: it.item }));
    let relations = cx.ask_many(asked)?.into_iter().flatten();
    let open = best.iter().zip(relations).filter(|(_, it)| !it.is_requested);
    let listed: Vec<_> = open.map(|(it, _)| ListedUser { user: it.item, since: None }).collect();
    let items = with_profiles(&listed, cx)?.into_iter().filter_map(|person| {
        let reason = best.iter().find(|it| it.item == person.user)?.reason;
        Some(Recommendation { post: None, person: Some(person), reason })
    });
    Ok(items.take(limit).collect())
}
