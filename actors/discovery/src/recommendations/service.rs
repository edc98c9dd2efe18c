//! Service definition of recommendations: entities, event, subscriptions, and routes.

use base::accounts::api::{AccountClosed, Standing, StandingChanged, UserId};
use entity::event::Commands;
use entity::route::Of;
use entity::{Method, Route, Service};
use files::videos::api::VideoViewed;
use social::posts::api::{
    PostDeleted, PostId, PostPublished, PostRef, PostRestored, PostTakenDown, Visibility,
};

use crate::recommendations::api::{
    ChartId, Dismiss, EnterChart, EraseViewer, GetDiscoverability, Heat, HotPost, LeaveChart,
    NoteVideoView, ReturnToChart, SetDiscoverability, SuspendViews, Undismiss, ViewRecorded,
    ViewerId,
};
use crate::recommendations::chart::Chart;
use crate::recommendations::recommend::Recommend;
use crate::recommendations::viewed_post::ViewedPost;
use crate::recommendations::viewer::{RecordViews, Viewer};

/// Entities, event, subscriptions and routes of recommendations.
pub fn service() -> Service {
    let dismissed = "/v2/me/recommendations/dismissed/{item}";
    let discoverability = "/v2/me/discoverability";
    Service::new("recommendations")
        .entity::<Viewer>()
        .entity::<ViewedPost>()
        .entity::<Chart>()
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

fn enter(new: &PostPublished) -> Commands<EnterChart> {
    if new.visibility != Visibility::Public || new.reply_to.is_some() || new.warning.is_some() {
        return Vec::new();
    }
    let of = PostRef { author: new.author, post: new.post };
    let post = HotPost { of, heat: Heat(new.post.0.time()) };
    vec![(ChartId::newest_of(new.author), EnterChart { post })]
}

fn leave(author: UserId, post: Option<PostId>) -> Commands<LeaveChart> {
    [ChartId::POSTS, ChartId::VIDEOS].map(|it| (it, LeaveChart { author, post })).into()
}

fn come_back(author: UserId, post: Option<PostId>) -> Commands<ReturnToChart> {
    leave(author, post)
        .into_iter()
        .map(|(chart, undone)| (chart, ReturnToChart { undone }))
        .collect()
}
