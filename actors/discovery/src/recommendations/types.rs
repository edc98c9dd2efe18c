//! Ids, limits, replies and refusals of recommendations, and heat: a count of views that decays exponentially.

use std::time::Duration;

use base::accounts::api::UserId;
use entity::builtin::prelude::*;
use files::media::api::FileId;
use social::posts::api::{PostId, PostRef};

/// Names a user as a viewer. Colocated with the user's account.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct ViewerId(pub UserId);

/// Names the view counts of a post.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct ViewedPostId(pub PostId);

/// Names a chart.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct ChartId(pub u8);

entity::key! { ViewerId(UserId) ViewedPostId(PostId) ChartId(u8) }

impl ChartId {
    /// The chart of all posts.
    pub const POSTS: Self = Self(0);
    /// The chart of posts with a video.
    pub const VIDEOS: Self = Self(1);
    /// The charts of new posts. Each author writes to one, which spreads the load and confines a flood.
    pub const NEWEST: [Self; 7] = [Self(2), Self(3), Self(4), Self(5), Self(6), Self(7), Self(8)];

    /// The chart that takes the new posts of an author.
    pub fn newest_of(author: UserId) -> Self {
        let index = author.0.0 % Self::NEWEST.len() as u128;
        Self::NEWEST[usize::try_from(index).expect("there are few charts")]
    }
}

/// Most views in one report. With [`COVISIT_WINDOW`] it bounds the messages of a command.
pub const VIEWS_MAX: usize = 100;

/// Greatest age of a reported view, in seconds: a year.
pub const AGE_SECONDS_MAX: u32 = 365 * 24 * 60 * 60;

/// Longest watch time of one view, in milliseconds: a day.
pub const WATCHED_MS_MAX: u32 = 24 * 60 * 60 * 1_000;

/// Most posts in the history of a viewer: as many as one scan reads.
pub const HISTORY_MAX: usize = 1_000;

/// Most people and posts that one user dismisses.
pub const DISMISSED_MAX: u32 = 10_000;

/// Earlier posts of a history with which a view counts as a co-visit.
pub const COVISIT_WINDOW: usize = 5;

/// Most co-visited posts that a post keeps.
pub const COVISITS_MAX: usize = 32;

/// Most posts on a chart. More than a page shows, because readers have seen some.
pub const CHART_MAX: usize = 200;

/// Most posts of one author on a chart.
pub const CHART_AUTHOR_MAX: usize = 20;

/// Fewest viewers of a post whose co-visits and audience are used. Fewer would reveal what one person has read next.
pub const COVISIT_VIEWERS_MIN: u32 = 5;

/// How long a post keeps its counts after the last one. A view has lost all but 1/32,768 of its weight by then.
pub const COUNTS_TTL: Duration = Duration::from_hours(30 * 24);

event! { ViewRecorded "views.recorded" }

/// A user has seen a post, or watched a video. Repeats are published too.
#[data(json)]
#[derive(Copy)]
pub struct ViewRecorded {
    /// Who.
    pub account: UserId,
    /// The id of the post or of the video.
    pub item: Id,
    /// Which of the two.
    pub kind: ViewedKind,
    /// For how long the video played, in milliseconds.
    pub watched_ms: Option<u32>,
}

/// The kind of a viewed item.
#[data(json)]
#[derive(Copy)]
pub enum ViewedKind {
    /// A post.
    Post,
    /// A video of a post.
    Video,
}

/// A view, as a client reports it.
#[data(json)]
#[derive(Copy)]
pub struct ReportedView {
    /// Who published the post.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// The video of the post, if that was watched.
    pub video: Option<FileId>,
    /// For how long the video played since the last report, in milliseconds: at most a day.
    #[schemars(range(max = WATCHED_MS_MAX))]
    pub watched_ms: Option<u32>,
    /// How long ago it was, in seconds: at most a year, 0 when not given. Older views count less.
    #[schemars(range(max = AGE_SECONDS_MAX))]
    pub age_seconds: Option<u32>,
}

/// A view of a post that the viewer may read.
#[data]
#[derive(Copy)]
pub struct CheckedView {
    pub view: ReportedView,
    /// Whether it counts for recommendations.
    pub is_counted: bool,
}

/// The choice of a user about being recommended.
#[data(json)]
pub struct Discoverability {
    /// Whether the user and their posts may be recommended. True for a new account.
    pub is_discoverable: bool,
}

/// A viewer's history, with the entity's current time.
#[data]
pub struct ViewerState {
    pub history: ViewHistory,
    pub now: Time,
}

/// What a user has seen and dismissed.
#[data(json)]
#[derive(Default)]
pub struct ViewHistory {
    /// The last reported first, at most 1,000.
    pub seen: Vec<SeenPost>,
    /// Ids of posts and users, in their order, at most 10,000.
    pub dismissed: Vec<Id>,
}

/// A post that a user has seen.
#[data(json)]
#[derive(Copy)]
pub struct SeenPost {
    /// Which one.
    pub post: PostId,
    /// Whether its video was watched.
    pub is_video: bool,
    /// When it was seen first.
    pub at: Time,
}

/// Removes hidden and deleted posts from the chart. Further views enter a post again.
#[data]
#[derive(Copy)]
pub struct LeaveChart {
    pub author: UserId,
    /// All posts of the author when not given.
    pub post: Option<PostId>,
}

#[data]
pub struct HotPosts {
    /// In the order of their ids, or the latest first if they are new posts; at most [`CHART_MAX`].
    pub posts: Vec<HotPost>,
}

#[data]
#[derive(Copy)]
pub struct HotPost {
    pub of: PostRef,
    pub heat: DecayingViewScore,
}

refusals! {
    /// Why no view of a report is recorded.
    pub RecordViewsError {
        Count { count: u64 } => 422 "view_count" "There are {count} views; report 1 to {VIEWS_MAX}.",
        Authors => 422 "view_authors" "Two views name different authors of one post.",
        Age => 422 "view_age" "A view is too old; give an age of at most {AGE_SECONDS_MAX} seconds.",
        WatchTime => 422 "view_watch_time" "Give a watch time only with a video, and at most {WATCHED_MS_MAX} milliseconds.",
    }

    /// Why nothing is recommended.
    pub RecommendError {
        PeopleAfter => 422 "recommendation_after" "Only posts and videos come after a post; leave out `after`.",
    }

    /// Why the user's choice is not stored.
    pub SetDiscoverabilityError {
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster is being upgraded; this change is possible once the operator has finalized it.",
    }

    /// Why something is not dismissed.
    pub DismissError {
        Full => 409 "dismissals_full" "You have dismissed {DISMISSED_MAX} people and posts; take one back first.",
    }
}

/// Time in which a view loses half of its weight.
const HALF_LIFE: Duration = Duration::from_hours(48);

/// Views, stored as the moment at which they weigh as much as one new view: a single view is its own time, and each
/// doubling adds a half-life. So heats compare and add without a clock, and none is rewritten as time passes.
#[data]
#[derive(Copy, Default, Ord, PartialOrd)]
pub struct DecayingViewScore(pub Time);

impl DecayingViewScore {
    /// The combined heat of both.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        let (low, Self(high)) = (self.min(other), self.max(other));
        Self(high + HALF_LIFE.mul_f64((1.0 + low.weight(high)).log2()))
    }

    /// The views without some of them.
    #[must_use]
    pub fn minus(self, part: Self) -> Self {
        let left = 1.0 - part.weight(self.0);
        if left > 0.0 {
            Self(self.0 - HALF_LIFE.mul_f64(left.log2().abs()))
        } else {
            Self::default()
        }
    }

    /// The number of new views that weigh as much at a time.
    pub fn weight(self, at: Time) -> f64 {
        let half_lives = |time: Duration| time.div_duration_f64(HALF_LIFE);
        (half_lives(self.0.since(at)) - half_lives(at.since(self.0))).exp2()
    }
}
