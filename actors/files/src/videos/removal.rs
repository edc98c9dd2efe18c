//! Video entity: deletion with its file.

use base::closing::PAUSE;
use base::jobs::api::{JobId, NewJob};
use entity::{Caller, Handle, Never, Table};

use crate::media::api::cache_tag;
use crate::purges::api::{OrderPurge, PurgeLogId};
use crate::videos::api::{DeleteVideo, VideoJob, Work, queue};
use crate::videos::video::{Attempts, Changes, Cx, Plans, Results, Tasks, Video, Waiting};
use crate::videos::viewers::Viewers;

/// Most rows of each table removed by one command.
const PAGE: usize = 500;

impl Handle<DeleteVideo> for Video {
    fn handle(&mut self, _: DeleteVideo, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(video) = self.details.take() {
            let job = VideoJob { owner: video.owner, video: cx.key(), work: Work::Delete };
            NewJob::new(JobId(cx.id()), &job).enqueue(cx, &queue());
            // The purge for the deleted file may have come before this: caches may have asked for parts since.
            cx.send(&PurgeLogId::ONLY, &OrderPurge::tag(cache_tag(cx.key().0)));
        } else if *cx.caller() != Caller::Itself {
            return Ok(());
        }
        let removed = [
            remove_page::<Plans>(cx),
            remove_page::<Waiting>(cx),
            remove_page::<Tasks>(cx),
            remove_page::<Results>(cx),
            remove_page::<Attempts>(cx),
            remove_page::<Viewers>(cx),
            cx.forget::<Changes>(PAGE),
        ];
        if removed.contains(&PAGE) {
            cx.wake_at(cx.now() + PAUSE, &DeleteVideo {});
        }
        Ok(())
    }
}

/// Removes rows of a table, at most [`PAGE`], and yields how many there were.
fn remove_page<T: Table>(cx: &mut Cx<'_>) -> usize {
    let rows = cx.scan_all::<T>(PAGE);
    for (key, _) in &rows {
        cx.remove::<T>(key);
    }
    rows.len()
}
