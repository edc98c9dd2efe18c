//! Operations on previews, which find them by their URL.

use base::waiting::poll;
use entity::reply::Content;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::crawls::api::fingerprint;
use crate::previews::api::{
    LinkPreview, PreviewError, PreviewId, PreviewState, ReadPreview, ReadPreviewPicture,
    WantPreview,
};

/// Asks for the preview of a link, if it has been fetched.
#[data]
pub(super) struct ShowPreview {
    /// The link, at most 2,048 characters.
    url: String,
}

/// Has the preview of a link fetched unless it was, and waits for it for about a second.
#[data]
pub(super) struct FetchPreview {
    /// The link, at most 2,048 characters.
    url: String,
}

/// Asks for the picture of a preview.
#[data]
pub(super) struct ShowPreviewPicture {
    /// Which preview.
    preview: PreviewId,
}

impl Operation for ShowPreview {
    type Reply = LinkPreview;

    fn problems() -> Vec<ProblemClass> {
        PreviewError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LinkPreview, Stop> {
        Ok(cx.ask_many_recent([(name(&self.url)?.0, ReadPreview {})])?.remove(0)?)
    }
}

impl Operation for FetchPreview {
    type Reply = LinkPreview;

    fn problems() -> Vec<ProblemClass> {
        PreviewError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LinkPreview, Stop> {
        let (preview, url) = name(&self.url)?;
        cx.call(&preview, &WantPreview { url })??;
        let read = |cx: &mut Operating<'_>| Ok(cx.ask(&preview, &ReadPreview {})??);
        let fetched =
            poll(cx, |cx| Ok(Some(read(cx)?).filter(|it| it.state != PreviewState::Fetching)))?;
        fetched.map_or_else(|| read(cx), Ok)
    }
}

impl Operation for ShowPreviewPicture {
    type Reply = Content;

    fn problems() -> Vec<ProblemClass> {
        [PreviewError::Unknown, PreviewError::Off].map(|it| it.problem().class).to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Content, Stop> {
        let picture = cx.ask_many_recent([(self.preview, ReadPreviewPicture {})])?.remove(0)?;
        Ok(Content { bytes: picture.0 })
    }
}

/// The preview of a link, and its URL without the fragment.
fn name(url: &str) -> Result<(PreviewId, String), PreviewError> {
    let url = url.split('#').next().unwrap_or_default();
    let url = base::url::normalize(url).or(Err(PreviewError::Url))?;
    Ok((PreviewId(fingerprint(url.as_bytes())), url))
}
