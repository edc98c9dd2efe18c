//! Subjects and scores of trends, and the board entity, which keeps the hashtags or the posts with the highest scores.

use std::cmp::Reverse;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use base::accounts::api::UserId;
use entity::Key;
use entity::builtin::prelude::*;
use social::posts::api::{PostId, PostRef, TagName};

/// Names a board.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct BoardId(pub Id);

entity::key! { BoardId(Id) }

impl BoardId {
    /// The board of hashtags.
    pub const TAGS: Self = Self(Id(1));
    /// The board of posts.
    pub const POSTS: Self = Self(Id(2));
}

/// Shortest time between two messages of a counter to its board. A tag that a million accounts use is reported as often
/// as one that ten do.
pub const REPORT_INTERVAL: Duration = Duration::from_mins(1);

/// Most hashtags or posts on a board. More than a page shows, because some are not for every reader.
pub const LEADERS_MAX: usize = 200;

/// The score and post count of a hashtag or post.
#[data(json)]
#[derive(Copy, Default)]
pub struct TrendRanking {
    /// The votes, which lose weight as they age.
    pub score: TrendScore,
    /// Posts with the hashtag, of the day when it was used last and the day before. A post has none.
    pub posts: u32,
}

/// The subjects on a board.
#[data]
pub struct LeaderList {
    /// The highest score first, at most [`LEADERS_MAX`].
    pub leaders: Vec<TrendLeader>,
}

/// A hashtag or post that trends.
#[data]
pub struct TrendLeader {
    pub subject: TrendSubject,
    /// Its score now: 100 for each vote, halved every eight hours.
    pub score: u32,
    /// [`TrendRanking::posts`]
    pub posts: u32,
}

/// A hashtag or a post.
#[data(json)]
#[derive(Ord, PartialOrd)]
pub enum TrendSubject {
    /// A hashtag.
    Tag(TagName),
    /// A post.
    Post(PostRef),
}

impl TrendSubject {
    /// The board on which it can be.
    pub fn board(&self) -> BoardId {
        match self {
            Self::Tag(_) => BoardId::TAGS,
            Self::Post(_) => BoardId::POSTS,
        }
    }
}

impl Key for TrendSubject {
    fn encode(&self, to: &mut Vec<u8>) {
        match self {
            Self::Tag(tag) => {
                to.push(1);
                tag.encode(to);
            }
            Self::Post(PostRef { author, post }) => {
                to.push(2);
                (*author, *post).encode(to);
            }
        }
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        match u8::decode(from)? {
            1 => TagName::decode(from).map(Self::Tag),
            2 => {
                let (author, post) = <(UserId, PostId)>::decode(from)?;
                Some(Self::Post(PostRef { author, post }))
            }
            _ => None,
        }
    }
}

impl fmt::Display for TrendSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tag(tag) => write!(f, "#{tag}"),
            Self::Post(PostRef { author, post }) => write!(f, "{author}/{post}"),
        }
    }
}

/// The text names nothing that can trend.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoSubject;

impl fmt::Display for NoSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected #tag or author/post")
    }
}

impl std::error::Error for NoSubject {}

impl FromStr for TrendSubject {
    type Err = NoSubject;

    fn from_str(text: &str) -> Result<Self, NoSubject> {
        let found = if let Some(tag) = text.strip_prefix('#') {
            tag.parse().ok().map(Self::Tag)
        } else {
            let post = |(author, post): (&str, &str)| {
                Some(Self::Post(PostRef { author: author.parse().ok()?, post: post.parse().ok()? }))
            };
            text.split_once('/').and_then(post)
        };
        found.ok_or(NoSubject)
    }
}

/// Weight of a new vote. Leaves room for votes that have lost most of theirs.
pub const VOTE_POINTS: u32 = 100;

/// Least score that trends: two votes within some hours. One account alone never reaches it.
pub const TREND_POINTS_MIN: u32 = 150;

/// Hours in which a vote loses half of its weight: what an evening talks of has a quarter left at noon.
const HALF_LIFE_HOURS: u32 = 8;

/// Decay factor after 0 to 7 hours, in parts of 65,536: 2^(-hours / 8).
const LEFT: [u64; HALF_LIFE_HOURS as usize] =
    [65_536, 60_097, 55_109, 50_535, 46_341, 42_495, 38_968, 35_734];

/// Votes with their weight at an hour. All scores lose weight at the same moments, so their order never changes by time
/// alone.
#[data(json)]
#[derive(Copy, Default)]
pub struct TrendScore {
    points: u32,
    /// Counted from 1970-01-01.
    hour: u32,
}

impl TrendScore {
    pub fn add_vote(&mut self, now: Time) {
        *self = Self { points: self.points(now).saturating_add(VOTE_POINTS), hour: hour(now) };
    }

    /// Subtracts a vote at the weight of a new one, so that a withdrawn vote leaves no residue.
    pub fn remove_vote(&mut self, now: Time) {
        *self = Self { points: self.points(now).saturating_sub(VOTE_POINTS), hour: hour(now) };
    }

    /// The points after decay until `now`.
    pub fn points(self, now: Time) -> u32 {
        aged(self.points, hour(now).saturating_sub(self.hour))
    }
}

/// Points after some hours of decay.
pub(super) fn aged(points: u32, hours: u32) -> u32 {
    let part = (u64::from(points) * LEFT[(hours % HALF_LIFE_HOURS) as usize]) >> 16;
    let halved = part.checked_shr(hours / HALF_LIFE_HOURS).unwrap_or(0);
    u32::try_from(halved).expect("no more than there was")
}

/// The day of a time, counted from 1970-01-01.
pub(super) fn day(time: Time) -> u32 {
    hour(time) / 24
}

fn hour(time: Time) -> u32 {
    const HOUR_MICROS: u64 = 60 * 60 * 1_000_000;
    u32::try_from(time.micros() / HOUR_MICROS)
        .expect("a text of a time has four digits for the year")
}

#[data]
#[derive(Default)]
pub struct TrendLeaderboard {
    count: u32,
    /// The score that a subject has to exceed to enter a full board: the lowest one at the last scan. All
    /// scores lose weight alike, so it holds until a place becomes free.
    bar: TrendScore,
}

tables! {
    /// Subjects on the board, as last reported.
    1: pub Leaders "leaders": TrendSubject => TrendRanking;
}

#[actor("trends.board", key = BoardId, tables(Leaders))]
impl TrendLeaderboard {
    /// Updates the standing of a hashtag or post. A full board keeps the highest scores.
    #[command(1)]
    fn rank(&mut self, cx: &mut Context, subject: TrendSubject, standing: TrendRanking) {
        if cx.get::<Leaders>(&subject).is_none() {
            if self.count as usize == LEADERS_MAX && !self.make_room(standing.score, cx) {
                return;
            }
            self.count += 1;
        }
        cx.put::<Leaders>(&subject, &standing);
    }

    /// Removes a hashtag or post from a board. A repeat changes nothing.
    #[command(2, frees_space)]
    fn unrank(&mut self, cx: &mut Context, subject: TrendSubject) {
        if cx.get::<Leaders>(&subject).is_some() {
            self.count -= 1;
            self.bar = TrendScore::default();
            cx.remove::<Leaders>(&subject);
        }
    }

    /// Lists the trending subjects with their current scores.
    #[query(1)]
    fn list_leaders(&self, cx: &Context) -> LeaderList {
        let now = cx.now();
        let leader = |(subject, TrendRanking { score, posts })| {
            let score = score.points(now);
            TrendLeader { subject, score, posts }
        };
        let rows = cx.scan_all::<Leaders>(LEADERS_MAX).into_iter();
        // A tag that has long been unused is no trend, even if there is no other.
        let mut leaders: Vec<_> = rows.map(leader).filter(|it| it.score >= VOTE_POINTS).collect();
        leaders.sort_by_key(|it| Reverse(it.score));
        LeaderList { leaders }
    }
}

impl TrendLeaderboard {
    /// Evicts the lowest score from a full board, if that is below this one.
    fn make_room(&mut self, score: TrendScore, cx: &mut Context<'_, Self>) -> bool {
        let now = cx.now();
        if score.points(now) <= self.bar.points(now) {
            return false;
        }
        let rows = cx.scan_all::<Leaders>(LEADERS_MAX).into_iter();
        let lowest = rows.min_by_key(|(_, it)| it.score.points(now));
        let (subject, lowest) = lowest.expect("the board is full");
        self.bar = lowest.score;
        if score.points(now) <= lowest.score.points(now) {
            return false;
        }
        self.count -= 1;
        cx.remove::<Leaders>(&subject);
        true
    }
}
