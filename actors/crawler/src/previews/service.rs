//! Service definition of previews: entity, setting, and routes.

use entity::{Method, Route, Service};

use crate::previews::api::PreviewsEnabled;
use crate::previews::preview::{FetchPreview, Preview, ShowPreview, ShowPreviewPicture};

/// For how many seconds a browser keeps a picture.
const PICTURE_SECONDS: u32 = 24 * 60 * 60;

/// Entity, setting and routes of previews.
pub fn service() -> Service {
    let picture =
        Route::content::<ShowPreviewPicture>("/v2/previews/{preview}/picture", "image/webp");
    Service::new("previews")
        .entity::<Preview>()
        .setting::<PreviewsEnabled>()
        .route(Route::operation::<ShowPreview>(Method::Get, "/v2/previews").anyone())
        .route(Route::operation::<FetchPreview>(Method::Post, "/v2/previews"))
        .route(picture.anyone().cached(PICTURE_SECONDS))
}
