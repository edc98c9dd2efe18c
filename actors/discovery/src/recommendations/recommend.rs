//! Recommend operation: people, posts or videos for the caller, each with its reason.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{Profile, UserId};
use base::page::PageLimit;
use entity::builtin::prelude::*;
use files::media::api::{FileView, LibraryId, ReadFile};
use social::blocks::api::hidden;
use social::feeds::api::{FeedId, Page};
use social::follows::api::{
    AllFollowed, Counts, FindRejecters, FindRelation, FollowerId, ListedUser, Person, with_profiles,
};
use social::posts::api::{PostCard, PostId, PostRef, Visibility, cards, look_up};
use social::reactions::api::{ListOwn, Reaction, ReactorId};

use crate::recommendations::chart::ListChart;
use crate::recommendations::types::{
    ChartId, DecayingViewScore, RecommendError, ViewHistory, ViewedPostId, ViewerId, ViewerState,
};
use crate::recommendations::viewed_post::{ListCovisits, ReadAudience, TasteVector};
use crate::recommendations::viewer::{GetDiscoverability, ReadViewer, videos};
use crate::trends::api::{BoardId, ListLeaders, TrendSubject};

/// Asks for people to follow, or for posts or videos to see. For more of them, report views and ask again.
#[json]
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
#[json]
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
#[json]
pub struct Recommendations {
    /// The best first, at most as many as wanted.
    pub items: Vec<Recommendation>,
}

/// A post or a person that is recommended.
#[json]
pub struct Recommendation {
    /// The post, unless people were asked for.
    pub post: Option<PostCard>,
    /// The person, if people were asked for.
    pub person: Option<Person>,
    /// What has added most to its score.
    pub reason: RecommendationReason,
}

/// Why something is recommended. For a person, `popular`, `trending` and `new` are said of a post of theirs.
#[json]
#[derive(Copy)]
#[serde(tag = "kind")]
pub enum RecommendationReason {
    /// A followed user follows the person.
    FollowedBy(FollowedAccount),
    /// A followed user likes the post.
    LikedBy(FollowedAccount),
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
#[json]
#[derive(Copy)]
pub struct FollowedAccount {
    /// Who.
    pub user: UserId,
}

#[operation(errors(RecommendError))]
async fn recommend(request: &Recommend, cx: &RequestContext) -> Result<Recommendations, Problem> {
    let items = match (request.kind, request.after) {
        (RecommendationKind::People, Some(_)) => return Err(RecommendError::PeopleAfter.into()),
        (RecommendationKind::People, None) => {
            people(request.limit.items(), &ReaderProfile::read(cx).await?, cx).await?
        }
        (RecommendationKind::Posts | RecommendationKind::Videos, _) => {
            posts(request, &ReaderProfile::read(cx).await?, cx).await?
        }
    };
    Ok(Recommendations { items })
}

/// Most candidates that are checked against the access rules for one answer.
const CHECKED_MAX: usize = 250;

/// The caller, with follows and history as they are now.
struct ReaderProfile {
    user: UserId,
    /// In the order of their ids.
    followed: Vec<UserId>,
    history: ViewHistory,
    now: Time,
}

impl ReaderProfile {
    async fn read(cx: &RequestContext) -> Result<Self, Problem> {
        let user = UserId(cx.account()?);
        let viewer = cx.ask(&ViewerId(user), &ReadViewer {});
        let followed = cx.ask(&FollowerId(user), &AllFollowed {});
        let (ViewerState { history, now }, followed) = join(viewer, followed).await?;
        Ok(Self { user, followed: followed.users, history, now })
    }

    fn follows(&self, user: UserId) -> bool {
        self.followed.binary_search(&user).is_ok()
    }

    /// Whether a post or a user may be recommended: it is neither dismissed nor the reader.
    fn wants(&self, item: Id) -> bool {
        item != self.user.0 && self.history.dismissed.binary_search(&item).is_err()
    }

    /// Those of some users who are not recommended: they are hidden, have rejected the reader, or have opted out.
    async fn excluded(
        &self,
        users: &BTreeSet<UserId>,
        cx: &RequestContext,
    ) -> Result<BTreeSet<UserId>, Problem> {
        if users.is_empty() {
            return Ok(BTreeSet::new());
        }
        let mut excluded = hidden(users, cx).await?;
        let find = FindRejecters { users: users.iter().copied().collect() };
        excluded.extend(cx.ask(&FollowerId(self.user), &find).await?.users);
        let asked = users.iter().map(|it| (ViewerId(*it), GetDiscoverability {}));
        let choices = users.iter().zip(cx.ask_many_recent(asked).await?.into_iter().flatten());
        excluded.extend(choices.filter(|it| !it.1.is_discoverable).map(|it| *it.0));
        Ok(excluded)
    }

    /// Some of the followed users, other ones each hour. A reason may name them: none is muted, suspended or deleted.
    async fn acquaintances(
        &self,
        most: usize,
        cx: &RequestContext,
    ) -> Result<Vec<UserId>, Problem> {
        let step = self.followed.len().div_ceil(most).max(1);
        let hour =
            usize::try_from(self.now.micros() / 3_600_000_000).expect("years have four digits");
        let sample = self.followed.iter().copied().skip(hour % step).step_by(step);
        let sample: BTreeSet<UserId> = sample.filter(|it| self.wants(it.0)).collect();
        let hidden = hidden(&sample, cx).await?;
        let profiles =
            cx.ask_many_recent(sample.difference(&hidden).map(|it| (*it, Profile {}))).await?;
        Ok(profiles.into_iter().flatten().map(|it| it.user).collect())
    }
}

/// A post or a person with its score.
#[derive(Clone, Copy)]
struct ScoredCandidate<T> {
    item: T,
    score: f64,
    reason: RecommendationReason,
}

/// Sums the scores of each item, and keeps the reason of the largest. The highest sum comes first.
fn summed<T: Copy + Ord>(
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

// Posts and videos: candidates come from charts, trends, co-visits and likes, and are ranked by taste, freshness and variety.

/// Score of the first post of the trends. That of a chart has 1.
const TRENDING_SCORE: f64 = 0.5;

/// Most that the co-visits of one seen post add to all scores together.
const COVISIT_SCORE: f64 = 3.0;

/// Number of new co-visits with which a seen post gives half of that.
const COVISIT_SHRINKAGE: f64 = 10.0;

/// Score of the best co-visit of `after`: above all that is only popular.
const NEXT_SCORE: f64 = 4.0;

/// Score of a new post for each followed user who likes it.
const LIKED_SCORE: f64 = 0.3;

/// Score of a new post of the public feed.
const NEW_SCORE: f64 = 0.05;

/// Score of any new post, when other candidates run short. It fills the end of the list.
const FALLBACK_SCORE: f64 = 1e-6;

/// With fewer candidates than this, new posts are added: the largest page and half as many to spare.
const CANDIDATES_MIN: usize = 150;

/// Best candidates whose audiences are compared with the reader's taste. More gave no better recall.
const RERANKED_MAX: usize = 25;

/// Most batches of candidates that are read for one answer. Each takes up to a quarter of an operation's steps.
const BATCHES_MAX: usize = 3;

/// The share of its score that a post keeps for each better one of its author.
const REPEATED_AUTHOR_SHARE: f64 = 0.5;

/// Latest posts of a history whose co-visits are read.
const SEEDS_MAX: usize = 10;

/// Most followed users whose latest likes are read.
const LIKERS_MAX: usize = 10;

type PostCandidates = Vec<ScoredCandidate<PostRef>>;

/// The posts of a chart with their heat.
type ViewScoresByPost = BTreeMap<PostRef, DecayingViewScore>;

async fn posts(
    wanted: &Recommend,
    reader: &ReaderProfile,
    cx: &RequestContext,
) -> Result<Vec<Recommendation>, Problem> {
    let only_videos = wanted.kind == RecommendationKind::Videos;
    let chart = most_viewed(if only_videos { ChartId::VIDEOS } else { ChartId::POSTS }, cx).await?;
    let seen: BTreeSet<_> =
        reader.history.seen.iter().map(|it| it.post).chain(wanted.after).collect();
    let related = match wanted.after {
        Some(post) => seen_next(post, &seen, reader, cx).await?,
        None => covisited(wanted.kind, &chart, reader, cx).await?,
    };
    let all = [liked(reader, cx).await?, related, for_everyone(&chart, reader, cx).await?].concat();

    let is_wanted = |of: PostRef| {
        !seen.contains(&of.post) && reader.wants(of.post.0) && reader.wants(of.author.0)
    };
    let mut ranked = with_newest(all, is_wanted, reader, cx).await?;
    if wanted.after.is_none() {
        rerank(&mut ranked, reader, cx).await?;
    }
    let mut ranked = varied(ranked);
    let hidden = hidden(&ranked.iter().map(|it| it.item.author).collect(), cx).await?;
    ranked.retain(|it| !hidden.contains(&it.item.author));

    // The first candidates usually fill the page, so the others are not read.
    let (limit, mut items) = (wanted.limit.items(), Vec::new());
    let (first, others) = ranked.split_at(ranked.len().min(limit + limit / 2));
    for some in [first].into_iter().chain(others.chunks(PageLimit::MAX.items())).take(BATCHES_MAX) {
        let mut cards = cards(&some.iter().map(|it| it.item).collect::<Vec<_>>(), cx).await?;
        cards.retain(|it| !only_videos || videos(&it.attachments).next().is_some());
        cards.retain(is_recommendable);
        let cards = without_unavailable(cards, reader, cx).await?;
        items.extend(cards.into_iter().filter_map(|card| {
            let reason = some.iter().find(|it| it.item.post == card.post)?.reason;
            Some(Recommendation { post: Some(card), person: None, reason })
        }));
        if items.len() >= limit {
            break;
        }
    }
    items.truncate(limit);
    Ok(items)
}

async fn most_viewed(chart: ChartId, cx: &RequestContext) -> Result<ViewScoresByPost, Problem> {
    let posts = cx.ask_many_recent([(chart, ListChart {})]).await?.remove(0)?.posts;
    Ok(posts.into_iter().map(|it| (it.of, it.heat)).collect())
}

/// Candidates that need no history: those of a chart, of the trends, and of the public feed.
async fn for_everyone(
    chart: &ViewScoresByPost,
    reader: &ReaderProfile,
    cx: &RequestContext,
) -> Result<PostCandidates, Problem> {
    let newest = Page { before: None, limit: PageLimit::default() };
    let (mut newest, mut trends) = join(
        cx.ask_many_recent([(FeedId::PUBLIC, newest)]),
        cx.ask_many_recent([(BoardId::POSTS, ListLeaders {})]),
    )
    .await?;
    let (newest, trends) = (newest.remove(0)?.items, trends.remove(0)?.leaders);

    // A chart whose first post weighs less than one new view has faded.
    let best = chart.values().map(|it| it.0).fold(reader.now, Ord::max);
    let popular =
        chart.iter().map(|(of, heat)| (*of, heat.weight(best), RecommendationReason::Popular));
    let best = trends.first().map_or(1.0, |it| f64::from(it.score));
    let trending = trends.iter().filter_map(|it| {
        let TrendSubject::Post(of) = it.subject else { return None };
        Some((of, TRENDING_SCORE * f64::from(it.score) / best, RecommendationReason::Trending))
    });
    let new = newest.iter().map(|it| PostRef { author: it.author, post: it.post });
    let new = new.map(|of| (of, NEW_SCORE * freshness(of, reader), RecommendationReason::New));
    let all = popular.chain(trending).chain(new);
    Ok(all.map(|(item, score, reason)| ScoredCandidate { item, score, reason }).collect())
}

/// The wanted candidates, summed and sorted, and behind them new posts if they are few.
async fn with_newest(
    all: PostCandidates,
    is_wanted: impl Fn(PostRef) -> bool,
    reader: &ReaderProfile,
    cx: &RequestContext,
) -> Result<PostCandidates, Problem> {
    let ranked = summed(all.into_iter().filter(|it| is_wanted(it.item)));
    if ranked.len() >= CANDIDATES_MIN {
        return Ok(ranked);
    }
    let charts = cx.ask_many_recent(ChartId::NEWEST.map(|it| (it, ListChart {}))).await?;
    let new = charts.into_iter().flatten().flat_map(|it| it.posts).filter(|it| is_wanted(it.of));
    let new = new.map(|it| {
        let score = FALLBACK_SCORE * freshness(it.of, reader);
        ScoredCandidate { item: it.of, score, reason: RecommendationReason::New }
    });
    Ok(summed(ranked.into_iter().chain(new)))
}

/// Weights the best candidates by how well their audiences match the reader's taste, and sorts again.
async fn rerank(
    ranked: &mut [ScoredCandidate<PostRef>],
    reader: &ReaderProfile,
    cx: &RequestContext,
) -> Result<(), Problem> {
    let history = reader.history.seen.iter().map(|it| it.post).filter(|it| reader.wants(it.0));
    let Some(taste) = TasteVector::of(history) else { return Ok(()) };
    let best = ranked.iter().take(RERANKED_MAX);
    let asked: Vec<_> = best.map(|it| (ViewedPostId(it.item.post), ReadAudience {})).collect();
    let audiences: Vec<_> = cx.ask_many_recent(asked).await?.into_iter().flatten().collect();
    for (candidate, lift) in ranked.iter_mut().zip(taste.lifts(&audiences)) {
        candidate.score *= lift;
    }
    ranked.sort_by(|one, other| other.score.total_cmp(&one.score));
    Ok(())
}

/// The posts that others have seen after one.
async fn seen_next(
    post: PostId,
    seen: &BTreeSet<PostId>,
    reader: &ReaderProfile,
    cx: &RequestContext,
) -> Result<PostCandidates, Problem> {
    let mut next =
        cx.ask_many_recent([(ViewedPostId(post), ListCovisits {})]).await?.remove(0)?.posts;
    next.retain(|it| !seen.contains(&it.of.post));
    let best = next.iter().map(|it| it.heat.0).max().unwrap_or(reader.now);
    let scored = next.iter().map(|it| {
        let score = NEXT_SCORE * it.heat.weight(best);
        ScoredCandidate { item: it.of, score, reason: RecommendationReason::ViewedTogether }
    });
    Ok(scored.collect())
}

/// The posts that others have seen after the reader's latest ones, by squared cosine similarity. So a niche scores as
/// much as a crowd, and a post that follows everything scores little.
async fn covisited(
    kind: RecommendationKind,
    chart: &ViewScoresByPost,
    reader: &ReaderProfile,
    cx: &RequestContext,
) -> Result<PostCandidates, Problem> {
    let history = reader.history.seen.iter();
    let seeds = history.filter(|it| it.is_video || kind != RecommendationKind::Videos);
    let seeds = seeds.map(|it| it.post).filter(|it| reader.wants(it.0)).take(SEEDS_MAX);
    let lists = cx.ask_many_recent(seeds.map(|it| (ViewedPostId(it), ListCovisits {}))).await?;
    let scored = lists.into_iter().flatten().flat_map(|list| {
        let total: f64 = list.posts.iter().map(|it| it.heat.weight(reader.now)).sum();
        list.posts.into_iter().map(move |it| {
            // A single co-visit may be chance.
            let common = (it.heat.weight(reader.now) - 1.0).max(0.0);
            let views = chart.get(&it.of).map_or(it.heat, |all| it.heat.max(*all));
            let sizes = views.weight(reader.now).max(1.0) * (total + COVISIT_SHRINKAGE);
            let score = COVISIT_SCORE * common * common / sizes;
            ScoredCandidate { item: it.of, score, reason: RecommendationReason::ViewedTogether }
        })
    });
    Ok(scored.collect())
}

/// The posts that followed users have liked last.
async fn liked(reader: &ReaderProfile, cx: &RequestContext) -> Result<PostCandidates, Problem> {
    let users = reader.acquaintances(LIKERS_MAX, cx).await?;
    let latest = ListOwn { reaction: Reaction::Like, before: None, limit: PageLimit::default() };
    let pages = cx.ask_many_recent(users.iter().map(|it| (ReactorId(*it), latest.clone()))).await?;
    let liked = users.into_iter().zip(pages.into_iter().flatten()).flat_map(|(user, page)| {
        let reason = RecommendationReason::LikedBy(FollowedAccount { user });
        let of_others = page.posts.into_iter().filter(move |it| it.author != user);
        of_others.map(move |item| ScoredCandidate {
            item,
            score: LIKED_SCORE * freshness(item, reader),
            reason,
        })
    });
    Ok(liked.collect())
}

/// 1 for a new post. It decays as a view does.
fn freshness(of: PostRef, reader: &ReaderProfile) -> f64 {
    DecayingViewScore(of.post.0.time().min(reader.now)).weight(reader.now)
}

/// The best candidates, after the second and later posts of each author have moved down.
fn varied(mut ranked: PostCandidates) -> PostCandidates {
    let mut shares = BTreeMap::new();
    for it in &mut ranked {
        let share = shares.entry(it.item.author).or_insert(1.0);
        it.score *= *share;
        *share *= REPEATED_AUTHOR_SHARE;
    }
    ranked.sort_by(|one, other| other.score.total_cmp(&one.score));
    ranked.truncate(CHECKED_MAX);
    ranked
}

/// Drops posts of excluded authors, posts with a video that does not play, and quotes of posts that are gone or by
/// excluded or dismissed authors.
async fn without_unavailable(
    mut cards: Vec<PostCard>,
    reader: &ReaderProfile,
    cx: &RequestContext,
) -> Result<Vec<PostCard>, Problem> {
    let quoted: Vec<_> = cards.iter().filter_map(|it| it.quote).collect();
    let authors = cards.iter().map(|it| it.author).chain(quoted.iter().map(|it| it.author));
    let excluded = reader.excluded(&authors.collect(), cx).await?;
    let found = look_up(&quoted, cx).await?;
    let is_shown = |of: PostRef| {
        let is_wanted = of.author == reader.user || reader.wants(of.author.0);
        is_wanted && found.contains_key(&of.post) && !excluded.contains(&of.author)
    };
    cards.retain(|it| !excluded.contains(&it.author) && it.quote.is_none_or(is_shown));

    let files = cards.iter().flat_map(|it| {
        videos(&it.attachments).map(|file| (LibraryId(it.author), ReadFile { file }))
    });
    let files = cx.ask_many_recent(files.collect::<Vec<_>>()).await?.into_iter().flatten();
    let playing: BTreeSet<_> = files.filter(FileView::is_shown).map(|it| it.file).collect();
    cards.retain(|it| videos(&it.attachments).all(|it| playing.contains(&it)));
    Ok(cards)
}

/// Whether a post is public, answers none, and has no content warning. One that the reader has reacted to counts as seen.
fn is_recommendable(card: &PostCard) -> bool {
    let own = card.engagement;
    let is_seen = own.is_liked || own.is_shared || own.is_bookmarked;
    card.visibility == Visibility::Public
        && card.reply_to.is_none()
        && card.warning.is_none()
        && !is_seen
}

// People to follow: those whom followed users follow, then the authors of popular and new posts.

/// Most followed users whose follows are considered.
const ACQUAINTANCES_MAX: usize = 200;

/// Most follows of theirs that are read. Short lists come first: they carry the most signal.
const FOLLOWS_MAX: u32 = 5_000;

/// Candidates that are checked beyond the wanted ones, for those that turn out to be gone or requested.
const SPARE: usize = 20;

async fn people(
    limit: usize,
    reader: &ReaderProfile,
    cx: &RequestContext,
) -> Result<Vec<Recommendation>, Problem> {
    let near = from_graph(reader, cx).await?;
    let mut items = shown(&near, limit, reader, cx).await?;
    if items.len() < limit {
        let mut authors = authors(reader, cx).await?;
        let is_shown = |user| items.iter().flat_map(|it| &it.person).any(|it| it.user == user);
        authors.retain(|it| !is_shown(it.item));
        items.extend(shown(&authors, limit - items.len(), reader, cx).await?);
    }
    Ok(items)
}

/// Resource allocation: each followed user spreads a vote over those whom they follow. The vote is larger the more
/// follows they have in common with the reader.
async fn from_graph(
    reader: &ReaderProfile,
    cx: &RequestContext,
) -> Result<Vec<ScoredCandidate<UserId>>, Problem> {
    let users = reader.acquaintances(ACQUAINTANCES_MAX, cx).await?;
    let counts = cx.ask_many_recent(users.iter().map(|it| (FollowerId(*it), Counts {}))).await?;
    let mut voters: Vec<_> =
        counts.into_iter().flatten().map(|it| it.following).zip(users).collect();
    voters.sort_unstable();
    let mut follows = 0;
    voters.retain(|(count, _)| {
        follows += count;
        follows <= FOLLOWS_MAX
    });

    let lists =
        cx.ask_many_recent(voters.iter().map(|it| (FollowerId(it.1), AllFollowed {}))).await?;
    let shares =
        voters.into_iter().zip(lists.into_iter().flatten()).flat_map(|((count, user), list)| {
            let mut others = list.users;
            let common = others.extract_if(.., |it| reader.follows(*it)).map(|_| 1.0).sum::<f64>();
            let score = (1.0 + common).sqrt() / f64::from(count.max(1));
            let reason = RecommendationReason::FollowedBy(FollowedAccount { user });
            others.into_iter().map(move |item| ScoredCandidate { item, score, reason })
        });
    Ok(summed(shares))
}

/// The authors of the public posts that a new account would get.
async fn authors(
    reader: &ReaderProfile,
    cx: &RequestContext,
) -> Result<Vec<ScoredCandidate<UserId>>, Problem> {
    let popular = for_everyone(&most_viewed(ChartId::POSTS, cx).await?, reader, cx).await?;
    let mut posts = with_newest(popular, |of| !reader.follows(of.author), reader, cx).await?;
    posts.truncate(CHECKED_MAX);
    let found = look_up(&posts.iter().map(|it| it.item).collect::<Vec<_>>(), cx).await?;
    posts.retain(|it| {
        found.get(&it.item.post).is_some_and(|it| it.visibility == Visibility::Public)
    });
    let author = |ScoredCandidate { item, score, reason }: ScoredCandidate<PostRef>| {
        ScoredCandidate { item: item.author, score, reason }
    };
    Ok(summed(posts.into_iter().map(author)))
}

/// The first candidates that the reader wants, may see, and has no follow request for.
async fn shown(
    candidates: &[ScoredCandidate<UserId>],
    limit: usize,
    reader: &ReaderProfile,
    cx: &RequestContext,
) -> Result<Vec<Recommendation>, Problem> {
    let wanted = candidates.iter().filter(|it| reader.wants(it.item.0)).take(CHECKED_MAX);
    let mut best: Vec<_> = wanted.collect();
    let excluded = reader.excluded(&best.iter().map(|it| it.item).collect(), cx).await?;
    best.retain(|it| !excluded.contains(&it.item));
    best.truncate(limit + SPARE);

    let asked = best.iter().map(|it| (FollowerId(reader.user), FindRelation { user: it.item }));
    let relations = cx.ask_many(asked).await?.into_iter().flatten();
    let open = best.iter().zip(relations).filter(|(_, it)| !it.is_requested);
    let listed: Vec<_> = open.map(|(it, _)| ListedUser { user: it.item, since: None }).collect();
    let items = with_profiles(&listed, cx).await?.into_iter().filter_map(|person| {
        let reason = best.iter().find(|it| it.item == person.user)?.reason;
        Some(Recommendation { post: None, person: Some(person), reason })
    });
    Ok(items.take(limit).collect())
}
