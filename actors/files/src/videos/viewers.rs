//! Video entity: its views. Each viewer counts once a day.

use base::accounts::api::UserId;
use entity::{Caller, Handle, Never, Table, Time};

use crate::videos::api::{CountView, MarkView, VideoViewed};
use crate::videos::video::{Cx, Video};

/// Viewers of earlier days that each view removes. More than one, so that they become fewer.
const FORGOTTEN: usize = 2;

/// Today's viewers of the video, and some of earlier days, keyed by the day since 1970.
pub enum Viewers {}

impl Table for Viewers {
    const NAME: &'static str = "viewers";
    const TAG: u8 = 5;
    type Key = (u32, UserId);
    type Row = ();
}

impl Handle<CountView> for Video {
    fn handle(&mut self, _: CountView, cx: &mut Cx<'_>) -> Result<(), Never> {
        let Caller::Account(viewer) = *cx.caller() else { return Ok(()) };
        let Some(video) = self.details.as_mut().filter(|it| it.is_playable()) else {
            return Ok(());
        };
        let (today, viewer) = (day(cx.now()), UserId(viewer));
        if cx.get::<Viewers>(&(today, viewer)).is_some() {
            return Ok(());
        }

        for (key, ()) in cx.scan_all::<Viewers>(FORGOTTEN) {
            if key.0 < today {
                cx.remove::<Viewers>(&key);
            }
        }
        cx.put::<Viewers>(&(today, viewer), &());
        video.views += 1;

        cx.publish(&VideoViewed { owner: video.owner, video: cx.key(), viewer });
        Ok(())
    }
}

impl Handle<MarkView> for Video {
    fn handle(&mut self, mark: MarkView, _: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(video) = &mut self.details {
            video.views = video.views.saturating_add_signed(if mark.is_suspended { -1 } else { 1 });
        }
        Ok(())
    }
}

/// The day of a time, counted from 1970, in UTC.
fn day(now: Time) -> u32 {
    const DAY_SECONDS: u64 = 24 * 60 * 60;
    let days = now.since(Time::default()).as_secs() / DAY_SECONDS;
    u32::try_from(days).unwrap_or(u32::MAX)
}
