//! Previews of links: title, description and picture of a page, fetched once for all readers.

mod preview;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::previews::preview::{
    CachedPreview, FetchPreview, PreviewsEnabled, ShowPreview, ShowPreviewPicture,
};

pub mod api {
    pub use super::preview::*;
}

/// For how many seconds a browser keeps a picture.
const PICTURE_SECONDS: u32 = 24 * 60 * 60;

/// Entity, setting and routes of previews.
pub fn service() -> Service {
    let picture =
        Route::content::<ShowPreviewPicture>("/v2/previews/{preview}/picture", "image/webp");
    Service::new("previews")
        .entity::<CachedPreview>()
        .setting::<PreviewsEnabled>()
        .route(Route::operation::<ShowPreview>(Method::Get, "/v2/previews").anyone())
        .route(Route::operation::<FetchPreview>(Method::Post, "/v2/previews"))
        .route(picture.anyone().cached(PICTURE_SECONDS))
}
