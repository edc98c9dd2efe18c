//! List operations: what trends, for the reader who asks.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Operating, Operation, ProblemClass, Stop, data};
use social::blocks::api::hidden;
use social::posts::api::{PostCard, PostRef, TagName, Visibility, cards};

use crate::trends::api::{BoardId, Leader, ListLeaders};
use crate::trends::subject::Subject;

/// Asks for the hashtags that many accounts use lately.
#[data]
pub struct TrendingTags {
    /// Most hashtags wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Hashtags that trend.
#[data]
pub struct TagTrends {
    /// The highest score first, at most as many as wanted.
    pub tags: Vec<TagTrend>,
}

/// A hashtag that trends.
#[data]
pub struct TagTrend {
    /// The tag, without `#`.
    pub tag: TagName,
    /// Public posts with it, of the day when it was used last and the day before.
    pub posts: u32,
    /// 100 for each account that uses it, half of that after 8 hours, a quarter after 16.
    pub score: u32,
}

/// Asks for the public posts that many accounts like and share lately.
#[data]
pub struct TrendingPosts {
    /// Most posts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Posts that trend.
#[data]
pub struct PostTrends {
    /// The highest score first, at most as many as wanted.
    pub items: Vec<PostCard>,
}

impl Operation for TrendingTags {
    type Reply = TagTrends;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<TagTrends, Stop> {
        let trend = |Leader { subject, score, posts }| match subject {
            Subject::Tag(tag) => Some(TagTrend { tag, posts, score }),
            Subject::Post(_) => None,
        };
        let tags = leaders(BoardId::TAGS, cx)?.into_iter().filter_map(trend);
        Ok(TagTrends { tags: tags.take(self.limit.items()).collect() })
    }
}

impl Operation for TrendingPosts {
    type Reply = PostTrends;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostTrends, Stop> {
        let post = |it: Leader| match it.subject {
            Subject::Post(of) => Some(of),
            Subject::Tag(_) => None,
        };
        let posts = leaders(BoardId::POSTS, cx)?.into_iter().filter_map(post);
        let mut posts: Vec<PostRef> = posts.collect();
        let authors: BTreeSet<UserId> = posts.iter().map(|it| it.author).collect();
        let hidden = hidden(&authors, cx)?;
        posts.retain(|it| !hidden.contains(&it.author));

        let limit = self.limit.items();
        let (first, others) = posts.split_at(limit.min(posts.len()));
        let mut items = public(first, cx)?;
        // Some are not public, or were deleted a moment ago: the others fill up the page.
        if items.len() < first.len() {
            items.extend(public(others, cx)?);
            items.truncate(limit);
        }
        Ok(PostTrends { items })
    }
}

fn leaders(of: BoardId, cx: &mut Operating<'_>) -> Result<Vec<Leader>, Stop> {
    let mut lists = cx.ask_many_recent([(of, ListLeaders {})])?;
    Ok(lists.pop().expect("one answer for each question")?.leaders)
}

fn public(posts: &[PostRef], cx: &mut Operating<'_>) -> Result<Vec<PostCard>, Stop> {
    let mut cards = cards(posts, cx)?;
    cards.retain(|it| it.visibility == Visibility::Public);
    Ok(cards)
}
