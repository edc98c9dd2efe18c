//! People to follow: those whom followed users follow, then the authors of popular and new posts.

use base::accounts::api::UserId;
use entity::{Operating, Stop};
use social::follows::api::{
    AllFollowed, Counts, FindRelation, FollowerId, ListedUser, with_profiles,
};
use social::posts::api::{PostRef, Visibility, look_up};

use crate::recommendations::api::ChartId;
use crate::recommendations::posts::{for_everyone, most_viewed, with_newest};
use crate::recommendations::reader::{CHECKED_MAX, ReaderProfile, ScoredCandidate, summed};
use crate::recommendations::recommend::{Acquaintance, Recommendation, RecommendationReason};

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
