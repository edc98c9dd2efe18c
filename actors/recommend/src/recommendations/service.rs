//! Service definition of recommendations: entities, event, subscription, and routes.

use base::accounts::api::AccountClosed;
use entity::route::Of;
use entity::{Method, Route, Service};

use crate::recommendations::api::{Dismiss, EraseViewer, Undismiss, ViewRecorded, ViewerId};
use crate::recommendations::chart::Chart;
use crate::recommendations::recommend::Recommend;
use crate::recommendations::record::RecordViews;
use crate::recommendations::viewed_post::ViewedPost;
use crate::recommendations::viewer::Viewer;

/// Entities, event, subscription and routes of recommendations.
pub fn service() -> Service {
    let dismissed = "/v1/me/recommendations/dismissed/{item}";
    Service::new("recommendations")
        .entity::<Viewer>()
        .entity::<ViewedPost>()
        .entity::<Chart>()
        .publishes::<ViewRecorded>()
        .on(|it: &AccountClosed| vec![(ViewerId(it.user), EraseViewer { is_last: false })])
        .route(Route::operation::<Recommend>(Method::Get, "/v1/me/recommendations"))
        .route(Route::command::<Dismiss>(Method::Put, dismissed, Of::Caller))
        .route(Route::command::<Undismiss>(Method::Delete, dismissed, Of::Caller))
        .route(Route::operation::<RecordViews>(Method::Post, "/v1/me/views"))
}
