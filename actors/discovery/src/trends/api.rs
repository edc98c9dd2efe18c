//! Contract of trends: commands, queries, and limits.

use std::time::Duration;

use base::accounts::api::UserId;
use entity::{Id, contract, data};

use crate::trends::score::Score;
pub use crate::trends::subject::Subject;

contract! {
    /// The family of counters, one for each hashtag and post that is used.
    pub Counters(Subject) "trends.counter" {
        commands {
            1: UseTag -> (),
            2: AddVote -> (),
            #[frees_space]
            3: RemoveVote -> (),
            #[frees_space]
            4: Withdraw -> (),
            5: TellStanding -> (),
        }
        queries {
            1: ReadStanding -> Standing,
        }
    }

    /// The family of boards: one for hashtags, one for posts.
    pub Boards(BoardId) "trends.board" {
        commands {
            1: Rank -> (),
            #[frees_space]
            2: Unrank -> (),
        }
        queries {
            1: ListLeaders -> LeaderList,
        }
    }
}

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

/// Tells that a public post has the hashtag. Its author votes for the tag, unless they did so today or yesterday.
#[data]
pub struct UseTag {
    /// Who has published the post.
    pub user: UserId,
}

/// Tells that a user likes or shares the post: one vote for it.
#[data]
pub struct AddVote {}

/// Tells that a user has taken a like or a share back: one vote less.
#[data]
pub struct RemoveVote {}

/// Takes the post out of the trends, because it is deleted.
#[data]
pub struct Withdraw {}

/// Tells the board how the counter stands. Counters send this to themselves, at most once per [`REPORT_INTERVAL`].
#[data]
pub struct TellStanding {}

/// Asks how a counter stands.
#[data]
pub struct ReadStanding {}

/// How a hashtag or post stands.
#[data]
#[derive(Copy, Default)]
pub struct Standing {
    /// The votes, which lose weight as they age.
    pub score: Score,
    /// Posts with the hashtag, of the day when it was used last and the day before. A post has none.
    pub posts: u32,
}

/// Tells a board how a hashtag or post stands. A board that is full keeps those with the highest scores.
#[data]
pub struct Rank {
    /// What it is.
    pub subject: Subject,
    /// How it stands.
    pub standing: Standing,
}

/// Removes a hashtag or post from a board. A repeat changes nothing.
#[data]
pub struct Unrank {
    /// What it is.
    pub subject: Subject,
}

/// Asks what trends.
#[data]
pub struct ListLeaders {}

/// What trends.
#[data]
pub struct LeaderList {
    /// The highest score first, at most [`LEADERS_MAX`].
    pub leaders: Vec<Leader>,
}

/// A hashtag or post that trends.
#[data]
pub struct Leader {
    /// What it is.
    pub subject: Subject,
    /// Its score now: 100 for each vote, halved every eight hours.
    pub score: u32,
    /// [`Standing::posts`]
    pub posts: u32,
}
