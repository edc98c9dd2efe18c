//! Simulation workload: readers and workers race for one preview. Its picture is the one that came with its title.

use std::time::Duration;

use entity::Id;
use entity::setting::Settings;
use workload::{Call, Chance, Done, View, Workload, Wrong, holds};

use crate::previews::api::{
    PreviewId, PreviewPicture, ReadPreview, ReadPreviewPicture, StorePreview, WantPreview,
};
use crate::previews::preview::READY_TTL;

const PREVIEW: PreviewId = PreviewId(Id(61_000_001));

/// The workload of previews.
pub fn workload(chance: &mut Chance, _settings: &Settings) -> Box<dyn Workload> {
    Box::new(Racing { calls_left: chance.within(1..=12) })
}

#[derive(Debug)]
struct Racing {
    calls_left: u64,
}

impl Workload for Racing {
    fn clients(&self) -> usize {
        2
    }

    fn retention(&self) -> Duration {
        READY_TTL
    }

    fn next(&mut self, client: usize, _: &mut Chance) -> Option<Call> {
        self.calls_left = self.calls_left.checked_sub(1)?;
        if client == 0 {
            return Some(Call::command(&PREVIEW, &WantPreview { url: "http://a.example/".into() }));
        }
        let (title, description) = (self.calls_left.to_string(), String::new());
        let picture = Some(PreviewPicture(title.clone().into()));
        Some(Call::command(&PREVIEW, &StorePreview { title, description, picture }))
    }

    fn learn(&mut self, _: usize, _: &Done) -> Result<(), String> {
        Ok(())
    }

    fn check(&mut self, view: &mut View<'_>) -> Result<(), Wrong> {
        let Ok(picture) = view.ask_or_refusal(&PREVIEW, &ReadPreviewPicture {})? else {
            return Ok(());
        };
        let title = view.ask(&PREVIEW, &ReadPreview {})?.title;
        Ok(holds(picture.0 == title.as_bytes(), || format!("{title} has {picture:?}"))?)
    }
}
