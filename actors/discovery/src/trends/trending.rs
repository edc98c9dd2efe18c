//! List operations: the trends for one reader.
//!
//! Boards keep the votes of hidden content. Their leaders are checked when they are read, so a trend returns with its source.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use base::accounts::api::Profile;
use base::page::PageLimit;
use entity::builtin::prelude::*;
use search::search::api::{BlocklistId, ReadBlocklist};
use social::blocks::api::hidden;
use social::posts::api::{
    PostCard, PostRef, ReadUsage, TagName, TagUsage, USAGE_AUTHORS_MAX, Visibility, cards,
};

use crate::trends::board::{BoardId, ListLeaders, TrendLeader, TrendSubject, VOTE_POINTS, aged};

/// Fewest votes behind a trend.
const VOTES_MIN: u32 = 2;

/// Leaders that are checked at once to fill up a page. A whole board stays within the steps of one request.
const BATCH_LEADERS: usize = 40;

type ScoredItems<T> = Vec<(u32, T)>;

/// Hashtags that trend.
#[json]
pub struct TagTrends {
    /// The highest score first, at most as many as wanted.
    pub items: Vec<TagTrend>,
}

/// A hashtag that trends.
#[json]
pub struct TagTrend {
    /// The tag, without `#`.
    pub tag: TagName,
    /// Public posts with it, of the day when it was used last and the day before.
    pub posts: u32,
    /// 100 for each account that uses it, half of that after 8 hours, a quarter after 16.
    pub score: u32,
}

/// Posts that trend.
#[json]
pub struct PostTrends {
    /// The highest score first, at most as many as wanted.
    pub items: Vec<PostCard>,
}

/// Asks for the hashtags that many accounts use lately.
#[operation]
async fn trending_tags(
    cx: &RequestContext,
    /// Most hashtags wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<TagTrends, Problem> {
    let (board, list) = ((BoardId::TAGS, ListLeaders {}), (BlocklistId::ONLY, ReadBlocklist {}));
    let (mut boards, mut lists) =
        join(cx.ask_many_recent([board]), cx.ask_many_recent([list])).await?;
    let (board, blocklist) = (boards.remove(0)?, lists.remove(0)?);
    let tags = board.leaders.into_iter().filter_map(|TrendLeader { subject, score, posts }| {
        let TrendSubject::Tag(tag) = subject else { return None };
        Some((score, TagTrend { tag, posts, score }))
    });
    let tags: Vec<_> = tags.collect();
    let check = |mut batch: ScoredItems<TagTrend>| {
        batch.retain(|it| !blocklist.blocks(&it.1.tag.to_string()));
        check_tags(batch, cx)
    };
    Ok(TagTrends { items: best(&tags, limit, check).await? })
}

/// Asks for the public posts that many accounts like and share lately.
#[operation]
async fn trending_posts(
    cx: &RequestContext,
    /// Most posts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<PostTrends, Problem> {
    let board = cx.ask_many_recent([(BoardId::POSTS, ListLeaders {})]).await?.remove(0)?;
    let post = |it: TrendLeader| match it.subject {
        TrendSubject::Post(of) => Some((it.score, of)),
        TrendSubject::Tag(_) => None,
    };
    let mut posts: ScoredItems<PostRef> = board.leaders.into_iter().filter_map(post).collect();
    let hidden = hidden(&posts.iter().map(|it| it.1.author).collect(), cx).await?;
    posts.retain(|it| !hidden.contains(&it.1.author));
    Ok(PostTrends { items: best(&posts, limit, |batch| check_posts(batch, cx)).await? })
}

/// Fills a page from a board. `check` drops leaders or lowers their scores, so those below may take their places.
async fn best<L: Clone, T, F: Future<Output = Result<ScoredItems<T>, Problem>>>(
    leaders: &[(u32, L)],
    limit: PageLimit,
    check: impl Fn(ScoredItems<L>) -> F,
) -> Result<Vec<T>, Problem> {
    let mut found: ScoredItems<T> = Vec::new();
    let (first, others) = leaders.split_at(limit.items().min(leaders.len()));
    for batch in [first].into_iter().chain(others.chunks(BATCH_LEADERS)) {
        if found.get(limit.items() - 1).is_some_and(|last| last.0 >= batch[0].0) {
            break;
        }
        found.extend(check(batch.to_vec()).await?);
        found.sort_by_key(|it| Reverse(it.0));
    }
    Ok(found.into_iter().take(limit.items()).map(|it| it.1).collect())
}

/// Limits the scores of hashtags to what the posts that they list now are worth.
async fn check_tags(
    tags: ScoredItems<TagTrend>,
    cx: &RequestContext,
) -> Result<ScoredItems<TagTrend>, Problem> {
    let asked = tags.iter().map(|it| (it.1.tag.clone(), ReadUsage {}));
    let usages: Vec<TagUsage> = cx.ask_many_recent(asked).await?.into_iter().flatten().collect();
    // The posts of a large account take a while to leave their tags, but its profile goes at once.
    let has_few = |it: &TagUsage| it.authors.len() < USAGE_AUTHORS_MAX;
    let few: BTreeSet<_> =
        usages.iter().filter(|it| has_few(it)).flat_map(|it| &it.authors).collect();
    let profiles = cx.ask_many_recent(few.into_iter().map(|it| (*it, Profile {}))).await?;
    let active: BTreeSet<_> = profiles.into_iter().flatten().map(|it| it.user).collect();

    let checked = tags.into_iter().zip(usages).filter_map(|((_, mut trend), usage)| {
        let voters: u32 = usage.authors.iter().map(|it| u32::from(active.contains(it))).sum();
        // Posts that were not read may have another author.
        let is_shared = !has_few(&usage) || voters + u32::from(!usage.is_complete) >= VOTES_MIN;
        if usage.is_complete {
            let counts = usage.authors_by_age.into_iter().zip(0..);
            let worth = counts.map(|(count, hours)| aged(count * VOTE_POINTS, hours)).sum();
            (trend.score, trend.posts) = (trend.score.min(worth), trend.posts.min(usage.posts));
        }
        (is_shared && trend.score >= VOTE_POINTS).then_some((trend.score, trend))
    });
    Ok(checked.collect())
}

/// Keeps the public posts, and limits their scores to the likes and shares that are counted now.
async fn check_posts(
    posts: ScoredItems<PostRef>,
    cx: &RequestContext,
) -> Result<ScoredItems<PostCard>, Problem> {
    let cards = cards(&posts.iter().map(|it| it.1).collect::<Vec<_>>(), cx).await?;
    let checked = cards.into_iter().filter_map(|card| {
        let votes = card.engagement.likes + card.engagement.shares;
        let score = posts.iter().find(|it| it.1.post == card.post)?.0;
        let is_trending = card.visibility == Visibility::Public && votes >= VOTES_MIN;
        is_trending.then_some((score.min(votes.saturating_mul(VOTE_POINTS)), card))
    });
    Ok(checked.collect())
}
