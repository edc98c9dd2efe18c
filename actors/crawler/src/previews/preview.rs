//! Preview entity. It keeps no URL, and forgets itself: the next reader has it fetched again.

use std::time::Duration;

use base::jobs::api::{JobId, NewJob, QueueId};
use base::outcome::poll;
use entity::builtin::prelude::*;
use entity::reply::Content;

use crate::crawls::api::fingerprint;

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
#[data(json)]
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

/// How long a preview is kept.
pub(super) const READY_TTL: Duration = Duration::from_hours(3 * 24);

/// After this time a page without a preview is tried again.
pub(super) const EMPTY_TTL: Duration = Duration::from_hours(1);

/// A preview with its expiry.
#[data]
#[derive(Default)]
pub struct CachedPreview(Option<(LinkPreview, Time)>);

tables! {
    /// The picture; one row at most.
    1: pub Pictures "pictures": () => PreviewPicture;
}

type Cx<'a> = Context<'a, CachedPreview>;

#[actor("previews.preview", key = PreviewId, tables(Pictures))]
impl CachedPreview {
    /// Enqueues the fetch of a URL, unless its preview exists or is being fetched.
    #[command(1)]
    fn want_preview(
        &mut self,
        cx: &mut Context,
        /// At most 2,048 characters.
        url: String,
    ) -> Result<(), PreviewError> {
        check_enabled(cx)?;
        if self.0.is_none() {
            self.keep(PreviewState::Fetching, StorePreview::default(), cx);
            let job = PreviewJob { preview: cx.key(), url };
            NewJob::new(JobId(cx.id()), &job).enqueue(cx, &previews_queue());
        }
        Ok(())
    }

    #[command(2)]
    fn store_preview(&mut self, fetched: StorePreview, cx: &mut Context) {
        if self.0.as_ref().is_none_or(|it| it.0.state != PreviewState::Fetching) {
            return;
        }
        if fetched.title.is_empty() {
            self.keep(PreviewState::Empty, StorePreview::default(), cx);
        } else {
            self.keep(PreviewState::Ready, fetched, cx);
        }
    }

    /// Forgets a preview whose time is over. It sends this to itself.
    #[command(3, frees_space)]
    fn expire_preview(&mut self, cx: &mut Context) {
        if self.0.take_if(|it| it.1 <= cx.now()).is_some() {
            cx.remove::<Pictures>(&());
        }
    }

    /// Reads a preview.
    #[query(1)]
    fn read_preview(&self, cx: &Context) -> Result<LinkPreview, PreviewError> {
        check_enabled(cx)?;
        self.0.as_ref().map(|it| it.0.clone()).ok_or(PreviewError::Unknown)
    }

    /// Reads its picture.
    #[query(2)]
    fn read_preview_picture(&self, cx: &Context) -> Result<PreviewPicture, PreviewError> {
        check_enabled(cx)?;
        cx.get::<Pictures>(&()).ok_or(PreviewError::Unknown)
    }
}

impl CachedPreview {
    fn keep(&mut self, state: PreviewState, fetched: StorePreview, cx: &mut Cx<'_>) {
        let StorePreview { title, description, picture } = fetched;
        let picture = picture.map(|it| {
            cx.put::<Pictures>(&(), &it);
            // Nodes of the previous release pass this address on. The operations replace it.
            format!("/v2/previews/{}/picture", cx.key())
        });
        let until = cx.now() + if state == PreviewState::Ready { READY_TTL } else { EMPTY_TTL };
        self.0 = Some((LinkPreview { state, title, description, picture }, until));
        cx.wake_at(until, &ExpirePreview {});
    }
}

fn check_enabled(cx: &Cx<'_>) -> Result<(), PreviewError> {
    (cx.setting::<PreviewsEnabled>() == 1).then_some(()).ok_or(PreviewError::Off)
}

// Operations on previews, which find them by their URL and context.
//
// Only callers with the same context share a preview, so no other caller learns that a link was shown, not even from the
// time that an answer takes.

/// Asks for the preview of a link, if it has been fetched.
#[operation(errors(PreviewError))]
async fn show_preview(
    cx: &RequestContext,
    /// The link, at most 2,048 characters.
    url: String,
    /// The `context` with which it was fetched.
    context: Option<String>,
) -> Result<LinkPreview, Problem> {
    let (preview, _) = resolve_preview(&url, context.as_deref(), cx).await?;
    Ok(shown(preview, cx.ask_many_recent([(entity_of(preview), ReadPreview {})]).await?.remove(0)?))
}

/// Has the preview of a link fetched unless it was, and waits for it for about a second.
#[operation(errors(PreviewError))]
async fn fetch_preview(
    cx: &RequestContext,
    /// The link, at most 2,048 characters.
    url: String,
    /// A text that only the readers of the link know, such as the id of its post. Callers with the same one share the
    /// preview. Without it, the preview is the caller's own.
    context: Option<String>,
) -> Result<LinkPreview, Problem> {
    let (preview, url) = resolve_preview(&url, context.as_deref(), cx).await?;
    let entity = entity_of(preview);
    cx.call(&entity, &WantPreview { url }).await?;
    let read = async || Ok::<_, Problem>(shown(preview, cx.ask(&entity, &ReadPreview {}).await?));
    let fetched = async || Ok(Some(read().await?).filter(|it| it.state != PreviewState::Fetching));
    match poll(cx, fetched).await? {
        Some(preview) => Ok(preview),
        None => read().await,
    }
}

/// Asks for the picture of a preview.
#[operation(errors([PreviewError::Unknown, PreviewError::Off].map(|it| it.problem().class)))]
async fn show_preview_picture(
    cx: &RequestContext,
    /// Which preview.
    preview: PreviewId,
) -> Result<Content, Problem> {
    let asked = [(entity_of(preview), ReadPreviewPicture {})];
    let picture = cx.ask_many_recent(asked).await?.remove(0)?;
    Ok(Content { bytes: picture.0 })
}

/// The entity of a preview. Addresses cannot name one directly: older entities have the plain hash of their URL as their key,
/// which would reveal that the URL was shown.
fn entity_of(preview: PreviewId) -> PreviewId {
    PreviewId(fingerprint(format!("entity {preview}").as_bytes()))
}

/// Gives a stored preview the address of its picture.
fn shown(preview: PreviewId, stored: LinkPreview) -> LinkPreview {
    let picture = stored.picture.is_some().then(|| format!("/v2/previews/{preview}/picture"));
    LinkPreview { picture, ..stored }
}

/// The preview of a link, and its URL without the fragment.
async fn resolve_preview(
    url: &str,
    context: Option<&str>,
    cx: &RequestContext,
) -> Result<(PreviewId, String), Problem> {
    let url = url.split('#').next().unwrap_or_default();
    let url = base::url::normalize(url).or(Err(PreviewError::Url))?;
    let readers = match (context.filter(|it| !it.is_empty()), cx.account()) {
        (Some(context), _) => format!("context {}", fingerprint(context.as_bytes())),
        (None, Ok(account)) => format!("account {account}"),
        (None, Err(_)) => "visitor".to_owned(),
    };
    // The address of the picture has the id, so no client may be able to compute that.
    let signature = cx.sign(&format!("preview {readers} {url}")).await?;
    Ok((PreviewId(fingerprint(signature.as_bytes())), url))
}
