//! Refusals of views and recommendations.

use entity::refusals;

use crate::recommendations::api::{AGE_SECONDS_MAX, DISMISSED_MAX, VIEWS_MAX, WATCHED_MS_MAX};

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
