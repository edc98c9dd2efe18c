//! Recommend operation: people, posts or videos for the caller, each with its reason.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};
use social::follows::api::Person;
use social::posts::api::{PostCard, PostId};

use crate::recommendations::api::RecommendError;
use crate::recommendations::people::people;
use crate::recommendations::posts::posts;
use crate::recommendations::reader::ReaderProfile;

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
