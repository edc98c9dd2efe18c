//! Video entity: its end when no task is reported for long.

use std::time::Duration;

use entity::{Handle, Never, Setting};

use crate::videos::api::{CheckProgress, VideoState};
use crate::videos::video::{Cx, Details, Video};

/// After how many minutes without a finished task a video is given up.
#[derive(Debug)]
pub enum ReportMinutes {}

impl Setting for ReportMinutes {
    const NAME: &'static str = "videos.report_minutes";
    /// As long as the longest lease of a job.
    const DEFAULT: u64 = 12 * 60;
    const MIN: u64 = 10;
    const MAX: u64 = 366 * 24 * 60;
}

/// Why a video is given up.
const STALLED: &str = "No node has finished a task of the video for hours; try again.";

impl Handle<CheckProgress> for Video {
    fn handle(&mut self, _: CheckProgress, cx: &mut Cx<'_>) -> Result<(), Never> {
        let Some(video) = &mut self.details else { return Ok(()) };
        video.is_guarded = false;
        if !video.is_under_way() {
            return Ok(());
        }
        if cx.now() < video.reported_at + stall_timeout(cx) {
            video.guard(cx);
            return Ok(());
        }
        video.stop(cx);
        video.reason = Some(STALLED.to_owned());
        video.end(VideoState::Failed, cx);
        Ok(())
    }
}

impl Details {
    /// Sets a wake-up that checks for stalled tasks, unless one is pending.
    pub(super) fn guard(&mut self, cx: &mut Cx<'_>) {
        if !self.is_guarded {
            self.is_guarded = true;
            cx.wake_at(self.reported_at + stall_timeout(cx), &CheckProgress {});
        }
    }
}

fn stall_timeout(cx: &Cx<'_>) -> Duration {
    Duration::from_mins(cx.setting::<ReportMinutes>())
}
