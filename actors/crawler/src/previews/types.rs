//! Shared types of previews: ids, limits, replies and refusals.

use base::jobs::api::QueueId;
use entity::builtin::prelude::*;

/// Names a preview: a keyed hash of its URL and context.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct PreviewId(pub Id);

entity::key! { PreviewId(Id) }

/// Largest picture, in bytes.
pub const PICTURE_BYTES_MAX: usize = 55_000;

/// The queue of previews. The payload of a job is a [`PreviewJob`].
pub fn previews_queue() -> QueueId {
    QueueId::system("previews.fetch")
}

/// Whether the site shows previews.
#[derive(Debug)]
pub enum PreviewsEnabled {}

impl Setting for PreviewsEnabled {
    const NAME: &'static str = "previews.enabled";
    const DEFAULT: u64 = 1;
    const MIN: u64 = 0;
    const MAX: u64 = 1;
}

/// Fetches a preview.
#[data]
pub struct PreviewJob {
    pub preview: PreviewId,
    /// At most 2,048 characters.
    pub url: String,
}

/// Stores what was fetched. A page without a title has no preview.
#[data]
#[derive(Default)]
pub struct StorePreview {
    /// At most 300 characters.
    pub title: String,
    /// At most 500 characters.
    pub description: String,
    pub picture: Option<PreviewPicture>,
}

/// A picture as WebP, at most [`PICTURE_BYTES_MAX`] bytes.
#[data]
pub struct PreviewPicture(pub Vec<u8>);

/// The preview of a link.
#[data(json)]
pub struct LinkPreview {
    /// Whether there is something to show.
    pub state: PreviewState,
    /// At most 300 characters.
    pub title: String,
    /// At most 500 characters.
    pub description: String,
    /// The path of its picture on this site, at most 100 characters.
    pub picture: Option<String>,
}

/// How a preview stands.
#[data(json)]
#[derive(Copy)]
pub enum PreviewState {
    /// It is being fetched: ask again in a moment.
    Fetching,
    /// It has a title.
    Ready,
    /// The page has failed, or has no title.
    Empty,
}

refusals! {
    /// Why there is no preview.
    pub PreviewError {
        Unknown => 404 "preview_unknown" "This address has no preview yet; an account can ask for one.",
        Url => 422 "preview_url" "Give a URL of HTTP or HTTPS, of at most 2,048 characters.",
        Off => 409 "previews_off" "This site shows no previews.",
    }
}
