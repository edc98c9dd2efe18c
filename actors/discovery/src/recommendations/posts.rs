//! Posts and videos to see: candidates from charts, trends, co-visits and likes, ranked with taste, freshness and variety.

use std::collections::{BTreeMap, BTreeSet};

use crate::trends::api::{BoardId, ListLeaders, Subject};
use base::page::PageLimit;
use entity::{Operating, Stop};
use files::media::api::{FileView, LibraryId, ReadFile};
use social::blocks::api::hidden;
use social::feeds::api::{FeedId, Page};
use social::posts::api::{PostCard, PostId, PostRef, Visibility, cards, look_up};
use social::reactions::api::{ListOwn, Reaction, ReactorId};

use crate::recommendations::api::{
    ChartId, Heat, ListChart, ListCovisits, ReadAudience, Taste, ViewedPostId,
};
use crate::recommendations::recommend::{
    Acquaintance, CHECKED_MAX, ReaderProfile, Recommend, Recommendation, RecommendationKind,
    RecommendationReason as Reason, ScoredCandidate, summed,
};
use crate::recommendations::viewer::videos;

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

type Candidates = Vec<ScoredCandidate<PostRef>>;

/// The posts of a chart with their heat.
type Heats = BTreeMap<PostRef, Heat>;

pub(super) fn posts(
    wanted: &Recommend,
    reader: &ReaderProfile,
    cx: &mut Operating<'_>,
) -> Result<Vec<Recommendation>, Stop> {
    let only_videos = wanted.kind == RecommendationKind::Videos;
    let chart = most_viewed(if only_videos { ChartId::VIDEOS } else { ChartId::POSTS }, cx)?;
    let seen: BTreeSet<_> =
        reader.history.seen.iter().map(|it| it.post).chain(wanted.after).collect();
    let related = match wanted.after {
        Some(post) => seen_next(post, &seen, reader, cx)?,
        None => covisited(wanted.kind, &chart, reader, cx)?,
    };
    let all = [liked(reader, cx)?, related, for_everyone(&chart, reader, cx)?].concat();

    let is_wanted = |of: PostRef| {
        !seen.contains(&of.post) && reader.wants(of.post.0) && reader.wants(of.author.0)
    };
    let mut ranked = with_newest(all, is_wanted, reader, cx)?;
    if wanted.after.is_none() {
        rerank(&mut ranked, reader, cx)?;
    }
    let mut ranked = varied(ranked);
    let hidden = hidden(&ranked.iter().map(|it| it.item.author).collect(), cx)?;
    ranked.retain(|it| !hidden.contains(&it.item.author));

    // Mostly the first ones fill the page, and the others are not read.
    let (limit, mut items) = (wanted.limit.items(), Vec::new());
    let (first, others) = ranked.split_at(ranked.len().min(limit + limit / 2));
    for some in [first].into_iter().chain(others.chunks(PageLimit::MAX.items())).take(BATCHES_MAX) {
        let mut cards = cards(&some.iter().map(|it| it.item).collect::<Vec<_>>(), cx)?;
        cards.retain(|it| !only_videos || videos(&it.attachments).next().is_some());
        cards.retain(is_recommendable);
        items.extend(without_unavailable(cards, reader, cx)?.into_iter().filter_map(|card| {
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

/// Reads a chart.
pub(super) fn most_viewed(chart: ChartId, cx: &mut Operating<'_>) -> Result<Heats, Stop> {
    let posts = cx.ask_many_recent([(chart, ListChart {})])?.remove(0)?.posts;
    Ok(posts.into_iter().map(|it| (it.of, it.heat)).collect())
}

/// Candidates that need no history: those of a chart, of the trends, and of the public feed.
pub(super) fn for_everyone(
    chart: &Heats,
    reader: &ReaderProfile,
    cx: &mut Operating<'_>,
) -> Result<Candidates, Stop> {
    let newest = Page { before: None, limit: PageLimit::default() };
    let (mut newest, mut trends) =
        cx.ask_both_recent([(FeedId::PUBLIC, newest)], [(BoardId::POSTS, ListLeaders {})])?;
    let (newest, trends) = (newest.remove(0)?.items, trends.remove(0)?.leaders);

    // A chart whose first post weighs less than one new view has faded.
    let best = chart.values().map(|it| it.0).fold(reader.now, Ord::max);
    let popular = chart.iter().map(|(of, heat)| (*of, heat.weight(best), Reason::Popular));
    let best = trends.first().map_or(1.0, |it| f64::from(it.score));
    let trending = trends.iter().filter_map(|it| {
        let Subject::Post(of) = it.subject else { return None };
        Some((of, TRENDING_SCORE * f64::from(it.score) / best, Reason::Trending))
    });
    let new = newest.iter().map(|it| PostRef { author: it.author, post: it.post });
    let new = new.map(|of| (of, NEW_SCORE * freshness(of, reader), Reason::New));
    let all = popular.chain(trending).chain(new);
    Ok(all.map(|(item, score, reason)| ScoredCandidate { item, score, reason }).collect())
}

/// The wanted candidates, summed and sorted, and behind them new posts if they are few.
pub(super) fn with_newest(
    all: Candidates,
    is_wanted: impl Fn(PostRef) -> bool,
    reader: &ReaderProfile,
    cx: &mut Operating<'_>,
) -> Result<Candidates, Stop> {
    let ranked = summed(all.into_iter().filter(|it| is_wanted(it.item)));
    if ranked.len() >= CANDIDATES_MIN {
        return Ok(ranked);
    }
    let charts = cx.ask_many_recent(ChartId::NEWEST.map(|it| (it, ListChart {})))?;
    let new = charts.into_iter().flatten().flat_map(|it| it.posts).filter(|it| is_wanted(it.of));
    let new = new.map(|it| {
        let score = FALLBACK_SCORE * freshness(it.of, reader);
        ScoredCandidate { item: it.of, score, reason: Reason::New }
    });
    Ok(summed(ranked.into_iter().chain(new)))
}

/// Weights the best candidates by how well their audiences match the reader's taste, and sorts again.
fn rerank(
    ranked: &mut [ScoredCandidate<PostRef>],
    reader: &ReaderProfile,
    cx: &mut Operating<'_>,
) -> Result<(), Stop> {
    let history = reader.history.seen.iter().map(|it| it.post).filter(|it| reader.wants(it.0));
    let Some(taste) = Taste::of(history) else { return Ok(()) };
    let best = ranked.iter().take(RERANKED_MAX);
    let asked: Vec<_> = best.map(|it| (ViewedPostId(it.item.post), ReadAudience {})).collect();
    let audiences: Vec<_> = cx.ask_many_recent(asked)?.into_iter().flatten().collect();
    for (candidate, lift) in ranked.iter_mut().zip(taste.lifts(&audiences)) {
        candidate.score *= lift;
    }
    ranked.sort_by(|one, other| other.score.total_cmp(&one.score));
    Ok(())
}

/// The posts that others have seen after one.
fn seen_next(
    post: PostId,
    seen: &BTreeSet<PostId>,
    reader: &ReaderProfile,
    cx: &mut Operating<'_>,
) -> Result<Candidates, Stop> {
    let mut next = cx.ask_many_recent([(ViewedPostId(post), ListCovisits {})])?.remove(0)?.posts;
    next.retain(|it| !seen.contains(&it.of.post));
    let best = next.iter().map(|it| it.heat.0).max().unwrap_or(reader.now);
    let scored = next.iter().map(|it| {
        let score = NEXT_SCORE * it.heat.weight(best);
        ScoredCandidate { item: it.of, score, reason: Reason::ViewedTogether }
    });
    Ok(scored.collect())
}

/// The posts that others have seen after the reader's latest ones, by squared cosine similarity. So a niche scores as
/// much as a crowd, and a post that follows everything scores little.
fn covisited(
    kind: RecommendationKind,
    chart: &Heats,
    reader: &ReaderProfile,
    cx: &mut Operating<'_>,
) -> Result<Candidates, Stop> {
    let history = reader.history.seen.iter();
    let seeds = history.filter(|it| it.is_video || kind != RecommendationKind::Videos);
    let seeds = seeds.map(|it| it.post).filter(|it| reader.wants(it.0)).take(SEEDS_MAX);
    let lists = cx.ask_many_recent(seeds.map(|it| (ViewedPostId(it), ListCovisits {})))?;
    let scored = lists.into_iter().flatten().flat_map(|list| {
        let total: f64 = list.posts.iter().map(|it| it.heat.weight(reader.now)).sum();
        list.posts.into_iter().map(move |it| {
            // A single co-visit may be chance.
            let common = (it.heat.weight(reader.now) - 1.0).max(0.0);
            let views = chart.get(&it.of).map_or(it.heat, |all| it.heat.max(*all));
            let sizes = views.weight(reader.now).max(1.0) * (total + COVISIT_SHRINKAGE);
            let score = COVISIT_SCORE * common * common / sizes;
            ScoredCandidate { item: it.of, score, reason: Reason::ViewedTogether }
        })
    });
    Ok(scored.collect())
}

/// The posts that followed users have liked last.
fn liked(reader: &ReaderProfile, cx: &mut Operating<'_>) -> Result<Candidates, Stop> {
    let users = reader.acquaintances(LIKERS_MAX, cx)?;
    let latest = ListOwn { reaction: Reaction::Like, before: None, limit: PageLimit::default() };
    let pages = cx.ask_many_recent(users.iter().map(|it| (ReactorId(*it), latest.clone())))?;
    let liked = users.into_iter().zip(pages.into_iter().flatten()).flat_map(|(user, page)| {
        let reason = Reason::LikedBy(Acquaintance { user });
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
    Heat(of.post.0.time().min(reader.now)).weight(reader.now)
}

/// The best candidates, after the second and later posts of each author have moved down.
fn varied(mut ranked: Candidates) -> Candidates {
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
fn without_unavailable(
    mut cards: Vec<PostCard>,
    reader: &ReaderProfile,
    cx: &mut Operating<'_>,
) -> Result<Vec<PostCard>, Stop> {
    let quoted: Vec<_> = cards.iter().filter_map(|it| it.quote).collect();
    let authors = cards.iter().map(|it| it.author).chain(quoted.iter().map(|it| it.author));
    let excluded = reader.excluded(&authors.collect(), cx)?;
    let found = look_up(&quoted, cx)?;
    let is_shown = |of: PostRef| {
        let is_wanted = of.author == reader.user || reader.wants(of.author.0);
        is_wanted && found.contains_key(&of.post) && !excluded.contains(&of.author)
    };
    cards.retain(|it| !excluded.contains(&it.author) && it.quote.is_none_or(is_shown));

    let files = cards.iter().flat_map(|it| {
        videos(&it.attachments).map(|file| (LibraryId(it.author), ReadFile { file }))
    });
    let files = cx.ask_many_recent(files.collect::<Vec<_>>())?.into_iter().flatten();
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
