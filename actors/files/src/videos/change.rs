//! Video entity: owners and operators make what is missing again, or stop it.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use entity::limits::SCAN_ROWS_MAX;
use entity::{Caller, Handle, Never};

use crate::media::api::cache_tag;
use crate::purges::api::{OrderPurge, PurgeLogId};
use crate::videos::api::{
    CancelVideo, ChangeVideoError, RetainVideo, RetryVideo, TaskId, TaskState, VideoState,
    VideoView,
};
use crate::videos::video::{Cx, Details, Plans, Retention, Tasks, Video, Waiting};

impl Handle<RetryVideo> for Video {
    fn handle(
        &mut self,
        retry: RetryVideo,
        cx: &mut Cx<'_>,
    ) -> Result<VideoView, ChangeVideoError> {
        let video = self.own(cx.caller())?;
        if let Some(rendition) = retry.rendition {
            if usize::from(rendition) >= video.renditions.len() {
                return Err(ChangeVideoError::Rendition);
            }
            check_unlocked(cx)?;
            video.make_anew(rendition, cx);
        }
        // Parts keep their addresses, and playlists of a ready video are cached for ever, also those that lack a track.
        if retry.rendition.is_some() || (video.state == VideoState::Ready && video.reason.is_some())
        {
            cx.send(&PurgeLogId::ONLY, &OrderPurge::tag(cache_tag(cx.key().0)));
        }
        video.retry(retry.rendition, cx);
        Ok(video.view(cx))
    }
}

impl Handle<CancelVideo> for Video {
    fn handle(&mut self, _: CancelVideo, cx: &mut Cx<'_>) -> Result<VideoView, ChangeVideoError> {
        let video = self.own(cx.caller())?;
        if video.is_under_way() {
            if !video.is_playable() {
                check_unlocked(cx)?;
            }
            video.stop(cx);
            video.end(VideoState::Cancelled, cx);
        }
        Ok(video.view(cx))
    }
}

impl Handle<RetainVideo> for Video {
    fn handle(&mut self, retain: RetainVideo, cx: &mut Cx<'_>) -> Result<(), Never> {
        if !retain.is_retained {
            cx.remove::<Retention>(&());
        } else if cx.get::<Retention>(&()).is_none() {
            cx.put::<Retention>(&(), &());
            // The owner may have cancelled it before this arrived.
            if let Some(video) = self.details.as_deref_mut().filter(|it| !it.is_playable()) {
                video.retry(None, cx);
            }
        }
        Ok(())
    }
}

/// Refuses the owner of a retained video.
fn check_unlocked(cx: &Cx<'_>) -> Result<(), ChangeVideoError> {
    let is_locked = *cx.caller() != Caller::Operator && cx.get::<Retention>(&()).is_some();
    if is_locked { Err(ChangeVideoError::Locked) } else { Ok(()) }
}

impl Video {
    /// The video, for its owner and for operators.
    fn own(&mut self, caller: &Caller) -> Result<&mut Details, ChangeVideoError> {
        let video = self.details.as_deref_mut().filter(|it| it.is_of(caller));
        video.ok_or(ChangeVideoError::Unknown)
    }
}

impl Details {
    /// Whether the caller may change the video: its owner, and operators.
    pub(super) fn is_of(&self, caller: &Caller) -> bool {
        match caller {
            Caller::Account(account) => self.owner == UserId(*account),
            Caller::Operator => true,
            Caller::Anyone | Caller::Entity(_) | Caller::Itself => false,
        }
    }

    /// Has everything that is missing wait for its turn: of a rendition, or of the whole video.
    fn retry(&mut self, rendition: Option<u8>, cx: &mut Cx<'_>) {
        let plan = cx.get::<Plans>(&());
        let state = if plan.is_some() { VideoState::Processing } else { VideoState::Waiting };
        let tasks = plan.map_or(vec![TaskId::Probe], |it| it.tasks());
        let mut begun = BTreeMap::from_iter(cx.scan_all::<Tasks>(SCAN_ROWS_MAX));
        begun.retain(|_, it| it.state != TaskState::Failed);
        let is_wanted = |task: &TaskId| match (task, rendition) {
            (TaskId::Encode(of, _), Some(rendition)) => *of == rendition,
            (_, wanted) => wanted.is_none(),
        };
        let missing = tasks.into_iter().filter(|it| is_wanted(it) && !begun.contains_key(it));
        let missing: Vec<TaskId> = missing.collect();
        if missing.is_empty() {
            return;
        }

        for task in &missing {
            cx.remove::<Tasks>(task);
            cx.put::<Waiting>(task, &());
        }
        let left = cx.scan_all::<Tasks>(SCAN_ROWS_MAX);
        if left.iter().all(|(_, it)| it.state != TaskState::Failed) {
            self.reason = None;
        }
        self.state = state;
        self.reported_at = cx.now();
        self.round = self.round.wrapping_add(1);
        self.go_on(cx);
    }

    /// Forgets the tasks that wait, are in the queue, or run.
    pub(super) fn stop(&mut self, cx: &mut Cx<'_>) {
        for (task, ()) in cx.scan_all::<Waiting>(SCAN_ROWS_MAX) {
            cx.remove::<Waiting>(&task);
        }
        for (task, begun) in cx.scan_all::<Tasks>(SCAN_ROWS_MAX) {
            if begun.state == TaskState::Enqueued {
                cx.remove::<Tasks>(&task);
            }
        }
        self.tasks_enqueued = 0;
    }
}
