//! Service definition of recommendations: entities, event, subscriptions, and routes.

use base::accounts::api::{AccountClosed, Standing, StandingChanged, UserId};
use entity::event::Commands;
use entity::route::Of;
use entity::{Method, Route, Service};
use social::posts::api::{PostDeleted, PostId, PostTakenDown};

use crate::recommendations::api::{
    ChartId, Dismiss, EraseViewer, LeaveChart, Undismiss, ViewRecorded, ViewerId,
};
use crate::recommendations::chart::Chart;
use crate::recommendations::recommend::Recommend;
use crate::recommendations::record::RecordViews;
use crate::recommendations::viewed_post::ViewedPost;
use crate::recommendations::viewer::Viewer;

/// Entities, event, subscriptions and routes of recommendations.
pub fn service() -> Service {
    let dismissed = "/v1/me/recommendations/dismissed/{item}";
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
        .on(|it: &PostDeleted| leave(it.author, Some(it.post)))
        .on(|it: &PostTakenDown| leave(it.author, Some(it.post)))
        .route(Route::operation::<Recommend>(Method::Get, "/v1/me/recommendations"))
        .route(Route::command::<Dismiss>(Method::Put, dismissed, Of::Caller))
        .route(Route::command::<Undismiss>(Method::Delete, dismissed, Of::Caller))
        .route(Route::operation::<RecordViews>(Method::Post, "/v1/me/views"))
}

fn leave(author: UserId, post: Option<PostId>) -> Commands<LeaveChart> {
    [ChartId::POSTS, ChartId::VIDEOS].map(|it| (it, LeaveChart { author, post })).into()
}
