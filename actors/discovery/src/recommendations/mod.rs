//! Recommendations: people to follow, and posts and videos to see.
//!
//! A viewer entity keeps the history of an account, and passes each first view on to the post's entity, which counts views
//! and co-visits and reports to a chart. A request gathers candidates from these, the follow graph and trends, and ranks them.

mod chart;
mod recommend;
mod types;
mod viewed_post;
mod viewer;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::{AccountClosed, Standing, StandingChanged, UserId};
use entity::builtin::prelude::*;
use entity::event::AddressedCommands;
use files::videos::api::VideoViewed;
use social::posts::api::{
    PostDeleted, PostId, PostPublished, PostRef, PostRestored, PostTakenDown, Visibility,
};

use crate::recommendations::chart::{EnterChart, HotPostChart, ReturnToChart};
use crate::recommendations::recommend::Recommend;
use crate::recommendations::types::{
    ChartId, DecayingViewScore, HotPost, LeaveChart, ViewRecorded, ViewerId,
};
use crate::recommendations::viewed_post::ViewedPost;
use crate::recommendations::viewer::{
    Dismiss, EraseViewer, GetDiscoverability, NoteVideoView, RecordViews, SetDiscoverability,
    SuspendViews, Undismiss, Viewer,
};

pub mod api {
    pub use super::chart::*;
    pub use super::recommend::*;
    pub use super::types::*;
    pub use super::viewed_post::*;
    pub use super::viewer::*;
}

pub fn service() -> Service {
    let dismissed = "/v2/me/recommendations/dismissed/{item}";
    let discoverability = "/v2/me/discoverability";
    Service::new("recommendations")
        .entity::<Viewer>()
        .entity::<ViewedPost>()
        .entity::<HotPostChart>()
        .publishes::<ViewRecorded>()
        .on(|it: &AccountClosed| vec![(ViewerId(it.user), EraseViewer { is_last: false })])
        .on(|it: &AccountClosed| leave(it.user, None))
        .on(
            |it: &StandingChanged| {
                if it.standing == Standing::Suspended { leave(it.user, None) } else { Vec::new() }
            },
        )
        .on(|it: &StandingChanged| match it.standing {
            Standing::Active => come_back(it.user, None),
            Standing::Pending | Standing::Suspended => Vec::new(),
        })
        .on(|it: &PostRestored| come_back(it.author, Some(it.post)))
        .on(|it: &StandingChanged| {
            let is_suspended = it.standing == Standing::Suspended;
            vec![(ViewerId(it.user), SuspendViews { is_suspended })]
        })
        .on(|it: &VideoViewed| vec![(ViewerId(it.viewer), NoteVideoView { video: it.video })])
        .on(enter)
        .on(|it: &PostDeleted| leave(it.author, Some(it.post)))
        .on(|it: &PostTakenDown| leave(it.author, Some(it.post)))
        .route(Route::operation::<Recommend>(Method::Get, "/v2/me/recommendations"))
        .route(Route::command::<Dismiss>(Method::Put, dismissed, Of::Caller))
        .route(Route::command::<Undismiss>(Method::Delete, dismissed, Of::Caller))
        .route(Route::query::<GetDiscoverability>(discoverability, Of::Caller))
        .route(Route::command::<SetDiscoverability>(Method::Put, discoverability, Of::Caller))
        .route(Route::operation::<RecordViews>(Method::Post, "/v2/me/views"))
}

fn enter(new: &PostPublished) -> AddressedCommands<EnterChart> {
    if new.visibility != Visibility::Public || new.reply_to.is_some() || new.warning.is_some() {
        return Vec::new();
    }
    let of = PostRef { author: new.author, post: new.post };
    let post = HotPost { of, heat: DecayingViewScore(new.post.0.time()) };
    vec![(ChartId::newest_of(new.author), EnterChart { post })]
}

fn leave(author: UserId, post: Option<PostId>) -> AddressedCommands<LeaveChart> {
    [ChartId::POSTS, ChartId::VIDEOS].map(|it| (it, LeaveChart { author, post })).into()
}

fn come_back(author: UserId, post: Option<PostId>) -> AddressedCommands<ReturnToChart> {
    leave(author, post)
        .into_iter()
        .map(|(chart, undone)| (chart, ReturnToChart { undone }))
        .collect()
}
