//! Preview entity. It keeps no URL, and forgets itself: the next reader has it fetched again.

use std::time::Duration;

use base::jobs::api::{JobId, NewJob};
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, Time, data};

use crate::previews::api::{
    ExpirePreview, LinkPreview, PreviewError, PreviewJob, PreviewPicture, PreviewState, Previews,
    PreviewsEnabled, ReadPreview, ReadPreviewPicture, StorePreview, WantPreview, previews_queue,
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
