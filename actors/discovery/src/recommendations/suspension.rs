//! The views of a suspended account leave the counts of posts and videos, and return with it.

use base::suspension::{Suspension, is_suspended};
use entity::{Context, Handle, Never, Offset, Stream, Time, data};
use files::videos::api::{MarkView, VideoId};
use social::posts::api::PostId;

use crate::recommendations::api::{COUNTS_TTL, HISTORY_MAX, Heat, ViewedPostId};
use crate::recommendations::viewer::{Viewer, seen};

type Cx<'a> = Context<'a, Viewer>;

/// Withdraws the views in the user's history, or counts them again. A repeat changes nothing.
#[data(release = 5)]
pub struct SuspendViews {
    /// Whether the account is suspended.
    pub is_suspended: bool,
}

/// Goes on with the views of videos, for which [`SuspendViews`] has no messages left. Viewers send this to themselves.
#[data(release = 5)]
pub struct SuspendVideoViews {
    /// Whether the account is suspended.
    pub is_suspended: bool,
}

/// Notes that a video has counted a view of the user.
#[data(release = 5)]
pub struct NoteVideoView {
    /// Which video.
    pub video: VideoId,
}

/// Leaves one viewer out of the counts of the post, or counts them again.
#[data(release = 5)]
pub struct MarkViewer {
    /// When the post was seen.
    pub at: Time,
    /// Whether the viewer is left out from now on.
    pub is_suspended: bool,
}

/// Corrects the heat of a post, if the chart has it.
#[data(release = 5)]
pub struct CorrectHeat {
    /// Which post.
    pub post: PostId,
    /// Its heat from now on.
    pub heat: Heat,
}

/// The latest views of the user that videos have counted.
pub(super) enum VideoViews {}

impl Stream for VideoViews {
    const NAME: &'static str = "video_views";
    const TAG: u8 = 4;
    const ITEMS_MAX: u64 = HISTORY_MAX as u64;
    type Item = NoteVideoView;
}

impl Handle<NoteVideoView> for Viewer {
    fn handle(&mut self, view: NoteVideoView, cx: &mut Cx<'_>) -> Result<(), Never> {
        // The end of the suspension would count it a second time.
        if !is_suspended(cx) {
            cx.append::<VideoViews>(&view);
        }
        Ok(())
    }
}

impl Handle<SuspendViews> for Viewer {
    fn handle(&mut self, set: SuspendViews, cx: &mut Cx<'_>) -> Result<(), Never> {
        match (is_suspended(cx), set.is_suspended) {
            (false, true) => cx.put::<Suspension>(&(), &()),
            (true, false) => cx.remove::<Suspension>(&()),
            (false, false) | (true, true) => return Ok(()),
        }
        let (is_suspended, now) = (set.is_suspended, cx.now());
        for it in seen(cx).into_iter().filter(|it| now.since(it.at) < COUNTS_TTL) {
            cx.send(&ViewedPostId(it.post), &MarkViewer { at: it.at, is_suspended });
        }
        if cx.last::<VideoViews>() > Offset(0) {
            cx.send(&cx.key(), &SuspendVideoViews { is_suspended });
        }
        Ok(())
    }
}

impl Handle<SuspendVideoViews> for Viewer {
    fn handle(&mut self, set: SuspendVideoViews, cx: &mut Cx<'_>) -> Result<(), Never> {
        for (_, view) in cx.read_back::<VideoViews>(Offset::MAX, HISTORY_MAX) {
            cx.send(&view.video, &MarkView { is_suspended: set.is_suspended });
        }
        Ok(())
    }
}
