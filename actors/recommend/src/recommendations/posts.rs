//! Posts and videos to see: candidates from charts, trends, co-visits and likes, ranked with freshness and variety.

use std::collections::{BTreeMap, BTreeSet};

use base::page::PageLimit;
use entity::{Operating, Stop};
use files::media::api::{FileView, LibraryId, ReadFile};
use social::blocks::api::hidden;
use social::feeds::api::{FeedId, Page};
use social::posts::api::{PostCard, PostRef, Visibility, cards, look_up};
use social::reactions::api::{ListOwn, Reaction, ReactorId};
use trends::trends::api::{BoardId, ListLeaders, Subject};

use crate::recommendations::api::{ChartId, Heat, ListChart, ListCovisits, ViewedPostId};
use crate::recommendations::reader::{CHECKED_MAX, Candidate, Reader, summed};
use crate::recommendations::recommend::{
    Acquaintance, Recommend, Recommendation, RecommendationKind, RecommendationReason as Reason,
};
use crate::recommendations::record::videos;

/// Score of the first post of the trends. That of a chart has 1.
const TRENDING_SCORE: f64 = 0.5;

/// Score of the best co-visit of a history. More shows more different posts, and fewer that users go on to see.
const COVISIT_SCORE: f64 = 0.15;

/// Score of the best co-visit of `after`: above all that is only popular.
const NEXT_SCORE: f64 = 4.0;

/// Score of a new post for each followed user who likes it.
const LIKED_SCORE: f64 = 0.3;

/// Score of a new post of the public feed.
const NEW_SCORE: f64 = 0.05;

/// The share of its score that a post keeps for each better one of its author.
const REPEATED_AUTHOR_SHARE: f64 = 0.5;

/// Latest posts of a history whose co-visits are read.
const SEEDS_MAX: usize = 10;

/// Most followed users whose latest likes are read.
const LIKERS_MAX: usize = 10;

type Candidates = Vec<Candidate<PostRef>>;

pub(super) fn posts(
    wanted: &Recommend,
    reader: &Reader,
    cx: &mut Operating<'_>,
) -> Result<Vec<Recommendation>, Stop> {
    let only_videos = wanted.kind == RecommendationKind::Videos;
    let chart = if only_videos { ChartId::VIDEOS } else { ChartId::POSTS };
    let all =
        [liked(reader, cx)?, covisited(wanted, reader, cx)?, for_everyone(chart, reader, cx)?];

    let seen: BTreeSet<_> =
        reader.history.seen.iter().map(|it| it.post).chain(wanted.after).collect();
    let is_wanted = |of: PostRef| {
        !seen.contains(&of.post) && reader.wants(of.post.0) && reader.wants(of.author.0)
    };
    let mut ranked = varied(summed(all.into_iter().flatten().filter(|it| is_wanted(it.item))));
    let hidden = hidden(&ranked.iter().map(|it| it.item.author).collect(), cx)?;
    ranked.retain(|it| !hidden.contains(&it.item.author));

    // Mostly the first ones fill the page, and the others are not read.
    let (limit, mut items) = (wanted.limit.items(), Vec::new());
    let (first, others) = ranked.split_at(ranked.len().min(limit + limit / 2));
    for some in [first].into_iter().chain(others.chunks(PageLimit::MAX.items())) {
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

/// Candidates that need no history: those of a chart, of the trends, and of the public feed.
pub(super) fn for_everyone(
    chart: ChartId,
    reader: &Reader,
    cx: &mut Operating<'_>,
) -> Result<Candidates, Stop> {
    let newest = Page { before: None, limit: PageLimit::default() };
    let newest = cx.ask_many_recent([(FeedId::PUBLIC, newest)])?.remove(0)?.items;
    let (mut chart, mut trends) =
        cx.ask_both_recent([(chart, ListChart {})], [(BoardId::POSTS, ListLeaders {})])?;
    let (chart, trends) = (chart.remove(0)?.posts, trends.remove(0)?.leaders);

    // A chart whose first post weighs less than one new view has faded.
    let best = chart.iter().map(|it| it.heat.0).fold(reader.now, Ord::max);
    let popular = chart.iter().map(|it| (it.of, it.heat.weight(best), Reason::Popular));
    let best = trends.first().map_or(1.0, |it| f64::from(it.score));
    let trending = trends.iter().filter_map(|it| {
        let Subject::Post(of) = it.subject else { return None };
        Some((of, TRENDING_SCORE * f64::from(it.score) / best, Reason::Trending))
    });
    let new = newest.iter().map(|it| PostRef { author: it.author, post: it.post });
    let new = new.map(|of| (of, NEW_SCORE * freshness(of, reader), Reason::New));
    let all = popular.chain(trending).chain(new);
    Ok(all.map(|(item, score, reason)| Candidate { item, score, reason }).collect())
}

/// The posts that others have seen after `after`, or after the reader's latest ones.
fn covisited(
    wanted: &Recommend,
    reader: &Reader,
    cx: &mut Operating<'_>,
) -> Result<Candidates, Stop> {
    let seen = reader.history.seen.iter();
    let seeds = seen.filter(|it| it.is_video || wanted.kind != RecommendationKind::Videos);
    let seeds = seeds.map(|it| it.post).filter(|it| reader.wants(it.0)).take(SEEDS_MAX);
    let (seeds, best_score) = match wanted.after {
        Some(post) => (vec![post], NEXT_SCORE),
        None => (seeds.collect(), COVISIT_SCORE),
    };
    let lists = cx.ask_many_recent(seeds.iter().map(|it| (ViewedPostId(*it), ListCovisits {})))?;
    let shares = lists.into_iter().flatten().flat_map(|list| {
        // With the 1, a seed with few and old co-visits has less to give.
        let total = 1.0 + list.posts.iter().map(|it| it.heat.weight(reader.now)).sum::<f64>();
        list.posts.into_iter().map(move |it| {
            let score = it.heat.weight(reader.now) / total;
            Candidate { item: it.of, score, reason: Reason::ViewedTogether }
        })
    });
    let mut all = summed(shares);
    let is_unseen = |of: PostRef| reader.history.seen.iter().all(|it| it.post != of.post);
    let best = all.iter().find(|it| is_unseen(it.item)).map_or(1.0, |it| it.score);
    for it in &mut all {
        it.score *= best_score / best;
    }
    Ok(all)
}

/// The posts that followed users have liked last.
fn liked(reader: &Reader, cx: &mut Operating<'_>) -> Result<Candidates, Stop> {
    let users = reader.acquaintances(LIKERS_MAX, cx)?;
    let latest = ListOwn { reaction: Reaction::Like, before: None, limit: PageLimit::default() };
    let pages = cx.ask_many_recent(users.iter().map(|it| (ReactorId(*it), latest.clone())))?;
    let liked = users.into_iter().zip(pages.into_iter().flatten()).flat_map(|(user, page)| {
        let reason = Reason::LikedBy(Acquaintance { user });
        let of_others = page.posts.into_iter().filter(move |it| it.author != user);
        of_others.map(move |item| Candidate {
            item,
            score: LIKED_SCORE * freshness(item, reader),
            reason,
        })
    });
    Ok(liked.collect())
}

/// 1 for a new post. It decays as a view does.
fn freshness(of: PostRef, reader: &Reader) -> f64 {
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

/// Drops posts with a video that does not play, and quotes of posts that are gone or by hidden or dismissed authors.
fn without_unavailable(
    mut cards: Vec<PostCard>,
    reader: &Reader,
    cx: &mut Operating<'_>,
) -> Result<Vec<PostCard>, Stop> {
    let quoted: Vec<_> = cards.iter().filter_map(|it| it.quote).collect();
    let hidden = hidden(&quoted.iter().map(|it| it.author).collect(), cx)?;
    let found = look_up(&quoted, cx)?;
    let is_shown = |of: PostRef| {
        let is_wanted = of.author == reader.user || reader.wants(of.author.0);
        is_wanted && found.contains_key(&of.post) && !hidden.contains(&of.author)
    };
    cards.retain(|it| it.quote.is_none_or(is_shown));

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
