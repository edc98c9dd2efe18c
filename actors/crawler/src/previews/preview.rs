//! Preview entity. It keeps no URL, and forgets itself: the next reader has it fetched again.

use std::time::Duration;

use base::jobs::api::{JobId, NewJob};
use base::outcome::poll;
use entity::registry::Rows;
use entity::reply::Content;
use entity::{
    Answer, Context, Entity, Handle, Never, Operating, Operation, ProblemClass, Refusal, Stop,
    Table, Time, data,
};

use crate::crawls::api::fingerprint;
use crate::previews::api::{
    ExpirePreview, LinkPreview, PreviewError, PreviewId, PreviewJob, PreviewPicture, PreviewState,
    Previews, PreviewsEnabled, ReadPreview, ReadPreviewPicture, StorePreview, WantPreview,
    previews_queue,
};

type Cx<'a> = Context<'a, Preview>;

/// How long a preview is kept.
pub(super) const READY_TTL: Duration = Duration::from_hours(3 * 24);

/// After this time a page without a preview is tried again.
pub(super) const EMPTY_TTL: Duration = Duration::from_hours(1);

/// A preview with its expiry.
#[data]
#[derive(Default)]
pub(super) struct Preview(Option<(LinkPreview, Time)>);

impl Entity for Preview {
    type Kind = Previews;
    type Tables = (Rows<Pictures>,);
}

/// The picture; one row at most.
pub(super) enum Pictures {}

impl Table for Pictures {
    const NAME: &'static str = "pictures";
    const TAG: u8 = 1;
    type Key = ();
    type Row = PreviewPicture;
}

impl Handle<WantPreview> for Preview {
    fn handle(&mut self, want: WantPreview, cx: &mut Cx<'_>) -> Result<(), PreviewError> {
        check_enabled(cx)?;
        if self.0.is_none() {
            self.keep(PreviewState::Fetching, StorePreview::default(), cx);
            let job = PreviewJob { preview: cx.key(), url: want.url };
            NewJob::new(JobId(cx.id()), &job).enqueue(cx, &previews_queue());
        }
        Ok(())
    }
}

impl Handle<StorePreview> for Preview {
    fn handle(&mut self, fetched: StorePreview, cx: &mut Cx<'_>) -> Result<(), Never> {
        if self.0.as_ref().is_none_or(|it| it.0.state != PreviewState::Fetching) {
            return Ok(());
        }
        if fetched.title.is_empty() {
            self.keep(PreviewState::Empty, StorePreview::default(), cx);
        } else {
            self.keep(PreviewState::Ready, fetched, cx);
        }
        Ok(())
    }
}

impl Handle<ExpirePreview> for Preview {
    fn handle(&mut self, _: ExpirePreview, cx: &mut Cx<'_>) -> Result<(), Never> {
        if self.0.take_if(|it| it.1 <= cx.now()).is_some() {
            cx.remove::<Pictures>(&());
        }
        Ok(())
    }
}

impl Answer<ReadPreview> for Preview {
    fn answer(&self, _: ReadPreview, cx: &Cx<'_>) -> Result<LinkPreview, PreviewError> {
        check_enabled(cx)?;
        self.0.as_ref().map(|it| it.0.clone()).ok_or(PreviewError::Unknown)
    }
}

impl Answer<ReadPreviewPicture> for Preview {
    fn answer(&self, _: ReadPreviewPicture, cx: &Cx<'_>) -> Result<PreviewPicture, PreviewError> {
        check_enabled(cx)?;
        cx.get::<Pictures>(&()).ok_or(PreviewError::Unknown)
    }
}

impl Preview {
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
#[data]
pub(super) struct ShowPreview {
    /// The link, at most 2,048 characters.
    url: String,
    /// The `context` with which it was fetched.
    context: Option<String>,
}

/// Has the preview of a link fetched unless it was, and waits for it for about a second.
#[data]
pub(super) struct FetchPreview {
    /// The link, at most 2,048 characters.
    url: String,
    /// A text that only the readers of the link know, such as the id of its post. Callers with the same one share the
    /// preview. Without it, the preview is the caller's own.
    context: Option<String>,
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
        let (preview, _) = name(&self.url, self.context.as_deref(), cx)?;
        Ok(shown(preview, cx.ask_many_recent([(entity_of(preview), ReadPreview {})])?.remove(0)?))
    }
}

impl Operation for FetchPreview {
    type Reply = LinkPreview;

    fn problems() -> Vec<ProblemClass> {
        PreviewError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LinkPreview, Stop> {
        let (preview, url) = name(&self.url, self.context.as_deref(), cx)?;
        let entity = entity_of(preview);
        cx.call(&entity, &WantPreview { url })??;
        let read = |cx: &mut Operating<'_>| Ok(shown(preview, cx.ask(&entity, &ReadPreview {})??));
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
        let asked = [(entity_of(self.preview), ReadPreviewPicture {})];
        let picture = cx.ask_many_recent(asked)?.remove(0)?;
        Ok(Content { bytes: picture.0 })
    }
}

/// The entity of a preview. Addresses cannot name one directly, since older entities have the plain hash of their URL as
/// their key, and would tell that it was shown.
fn entity_of(preview: PreviewId) -> PreviewId {
    PreviewId(fingerprint(format!("entity {preview}").as_bytes()))
}

/// Gives a stored preview the address of its picture.
fn shown(preview: PreviewId, stored: LinkPreview) -> LinkPreview {
    let picture = stored.picture.is_some().then(|| format!("/v2/previews/{preview}/picture"));
    LinkPreview { picture, ..stored }
}

/// The preview of a link, and its URL without the fragment.
fn name(
    url: &str,
    context: Option<&str>,
    cx: &mut Operating<'_>,
) -> Result<(PreviewId, String), Stop> {
    let url = url.split('#').next().unwrap_or_default();
    let url = base::url::normalize(url).or(Err(PreviewError::Url))?;
    let readers = match (context.filter(|it| !it.is_empty()), cx.account()) {
        (Some(context), _) => format!("context {}", fingerprint(context.as_bytes())),
        (None, Ok(account)) => format!("account {account}"),
        (None, Err(_)) => "visitor".to_owned(),
    };
    // The address of the picture has the id, so no client may be able to compute that.
    let signature = cx.sign(&format!("preview {readers} {url}"))?;
    Ok((PreviewId(fingerprint(signature.as_bytes())), url))
}
