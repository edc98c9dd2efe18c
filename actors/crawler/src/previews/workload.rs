//! Simulation workload: readers and workers race for one preview. It has the title and the picture of the first report
//! after it was wanted.

use std::convert::identity;
use std::time::Duration;

use entity::Id;
use entity::setting::SettingValues;
use workload::model::{Model, ModelStep, Transition, workload_of};
use workload::{Rng, Workload};

use crate::previews::preview::{
    EMPTY_TTL, LinkPreview, PreviewId, PreviewPicture, READY_TTL, ReadPreview, ReadPreviewPicture,
    StorePreview, WantPreview,
};

const PREVIEW: PreviewId = PreviewId(Id(61_000_001));

pub fn workload(_chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    workload_of::<PreviewTitleModel>()
}

/// The title of the preview, if there is a preview. It is empty while the page is fetched.
#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct PreviewTitleModel(Option<String>);

impl Model for PreviewTitleModel {
    const RETENTION: Duration = READY_TTL;

    fn command(&self, chance: &mut Rng) -> ModelStep<Self> {
        if chance.flips() { want() } else { store(chance.below(1_000).to_string()) }
    }

    fn queries() -> Vec<ModelStep<Self>> {
        let title = |it: &Self| it.0.clone();
        let picture = |it: &Self| picture_of(it.0.as_ref()?);
        vec![
            ModelStep::query(&PREVIEW, &ReadPreview {}, |it: LinkPreview| it.title, title),
            ModelStep::query(&PREVIEW, &ReadPreviewPicture {}, identity, picture),
        ]
    }

    fn wake_ups() -> Vec<(Duration, Transition<Self>)> {
        vec![(EMPTY_TTL, Transition::wake_up(|it: &mut Self| it.0 = None))]
    }
}

fn picture_of(title: &str) -> Option<PreviewPicture> {
    (!title.is_empty()).then(|| PreviewPicture(title.into()))
}

fn want() -> ModelStep<PreviewTitleModel> {
    let want = WantPreview { url: "http://a.example/".into() };
    ModelStep::command(&PREVIEW, &want, identity, |PreviewTitleModel(stored)| {
        stored.get_or_insert_default();
        Some(())
    })
}

fn store(title: String) -> ModelStep<PreviewTitleModel> {
    let (description, picture) = (String::new(), picture_of(&title));
    let store = StorePreview { title: title.clone(), description, picture };
    ModelStep::command(&PREVIEW, &store, identity, move |PreviewTitleModel(stored)| {
        if stored.as_deref() == Some("") {
            *stored = Some(title.clone());
        }
        Some(())
    })
}
