//! Viewer entity: the posts that one user has seen or dismissed lately, and the operation that records views.

use std::time::Duration;

use base::accounts::api::UserId;
use base::closing::go_on;
use base::suspension::{self, Suspension, forget_suspension};
use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;
use files::media::api::FileId;
use files::videos::api::{MarkView, VideoId};
use social::posts::api::{Attachment, PostId, PostRef, PostView, Visibility, look_up};

use crate::recommendations::types::{
    AGE_SECONDS_MAX, COUNTS_TTL, COVISIT_WINDOW, CheckedView, DISMISSED_MAX, DecayingViewScore,
    Discoverability, DismissError, HISTORY_MAX, HotPost, RecordViewsError, ReportedView, SeenPost,
    SetDiscoverabilityError, VIEWS_MAX, ViewHistory, ViewRecorded, ViewedKind, ViewedPostId,
    ViewerId, ViewerState, WATCHED_MS_MAX,
};
use crate::recommendations::viewed_post::{
    CountCovisit, CountTaste, CountViewer, MarkViewer, TasteVector,
};

#[data]
#[derive(Default)]
pub struct Viewer {
    dismissed_count: u32,
}

streams! {
    /// Recommendable posts that the user has seen, each once.
    1: pub Seen "seen": [SeenPost; HISTORY_MAX as u64];
    /// The latest views of the user that videos have counted.
    4: pub VideoViews "video_views": [NoteVideoView; HISTORY_MAX as u64];
}

tables! {
    /// Posts and users in which the user is not interested.
    2: pub Dismissed "dismissed": Id => ();
    /// Has a row if the user has opted out of being recommended.
    3: pub OptOut "opt_out": () => ();
}

/// Notes that a video has counted a view of the user.
#[data(release = 5)]
pub struct NoteVideoView {
    pub video: VideoId,
}

type Cx<'a> = Context<'a, Viewer>;

#[actor(
    "recommendations.viewer", key = ViewerId, tables(Dismissed, OptOut, Suspension), streams(Seen,
    VideoViews)
)]
impl Viewer {
    /// Publishes views, and counts those of recommendable posts that are not in the history yet.
    #[command(1)]
    fn note_views(
        &mut self,
        cx: &mut Context,
        /// The oldest first, at most [`VIEWS_MAX`].
        views: Vec<CheckedView>,
    ) {
        let mut history = seen(cx);
        let is_counting = !suspension::is_suspended(cx);
        for CheckedView { view, is_counted } in views {
            if is_counted && is_counting && history.iter().all(|it| it.post != view.post) {
                history.insert(0, count(view, &history, cx));
            }
            let (item, kind) = match view.video {
                Some(video) => (video.0, ViewedKind::Video),
                None => (view.post.0, ViewedKind::Post),
            };
            let (account, watched_ms) = (cx.key().0, view.watched_ms);
            cx.publish(&ViewRecorded { account, item, kind, watched_ms });
        }
    }

    /// Says "not interested": the post, or the person and their posts, are not recommended any more. A repeat changes nothing.
    #[command(2, json)]
    fn dismiss(
        &mut self,
        cx: &mut Context,
        /// The id of a post or of a user.
        item: Id,
    ) -> Result<(), DismissError> {
        if cx.get::<Dismissed>(&item).is_some() {
            return Ok(());
        }
        if self.dismissed_count == DISMISSED_MAX {
            return Err(DismissError::Full);
        }

        self.dismissed_count += 1;
        cx.put::<Dismissed>(&item, &());
        Ok(())
    }

    /// Takes "not interested" back. A repeat changes nothing.
    #[command(3, frees_space, json)]
    fn undismiss(
        &mut self,
        cx: &mut Context,
        /// The id of a post or of a user.
        item: Id,
    ) {
        if cx.get::<Dismissed>(&item).is_some() {
            self.dismissed_count -= 1;
            cx.remove::<Dismissed>(&item);
        }
    }

    /// Sets whether the user and their posts are recommended to others. A repeat changes nothing.
    #[command(5, json)]
    #[expect(clippy::unnecessary_wraps, reason = "its retired refusal is part of the wire format")]
    fn set_discoverability(
        &mut self,
        cx: &mut Context,
        /// Whether they may be recommended.
        is_discoverable: bool,
    ) -> Result<(), SetDiscoverabilityError> {
        if is_discoverable {
            cx.remove::<OptOut>(&());
        } else {
            cx.put::<OptOut>(&(), &());
        }
        Ok(())
    }

    /// Asks whether the user and their posts are recommended to others.
    #[query(2, json)]
    fn get_discoverability(&self, cx: &Context) -> Discoverability {
        Discoverability { is_discoverable: cx.get::<OptOut>(&()).is_none() }
    }

    /// Removes history, opt-out and dismissals, page by page, because the account was deleted.
    #[command(4, frees_space)]
    #[derive(Copy)]
    fn erase_viewer(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were under way during the first.
        is_last: bool,
    ) {
        cx.forget::<Seen>(HISTORY_MAX);
        if cx.last::<VideoViews>() > Offset(0) {
            cx.forget::<VideoViews>(HISTORY_MAX);
        }
        forget_suspension(cx);
        if cx.get::<OptOut>(&()).is_some() {
            cx.remove::<OptOut>(&());
        }
        for (item, ()) in cx.scan_all::<Dismissed>(SCAN_ROWS_MAX) {
            self.undismiss(cx, item);
        }
        go_on(self.dismissed_count > 0, is_last, |is_last| EraseViewer { is_last }, cx);
    }

    /// Returns what the user has seen and dismissed.
    #[query(1)]
    fn read_viewer(&self, cx: &Context) -> ViewerState {
        let mut dismissed = Vec::new();
        for _ in 0..(self.dismissed_count as usize).div_ceil(SCAN_ROWS_MAX) {
            let from = dismissed.last().map_or(Id::MIN, |it: &Id| Id(it.0 + 1));
            let page = cx.scan::<Dismissed>(&from, SCAN_ROWS_MAX);
            dismissed.extend(page.into_iter().map(|(item, ())| item));
        }
        ViewerState { history: ViewHistory { seen: seen(cx), dismissed }, now: cx.now() }
    }

    #[command(6)]
    fn note_video_view(&mut self, view: NoteVideoView, cx: &mut Context) {
        // A view during a suspension is not recorded: the end of the suspension would count it a second time.
        if !suspension::is_suspended(cx) {
            cx.append::<VideoViews>(&view);
        }
    }

    /// Withdraws the views in the user's history, or counts them again. A repeat changes nothing.
    #[command(7)]
    #[data(release = 5)]
    fn suspend_views(&mut self, cx: &mut Context, is_suspended: bool) {
        match (suspension::is_suspended(cx), is_suspended) {
            (false, true) => cx.put::<Suspension>(&(), &()),
            (true, false) => cx.remove::<Suspension>(&()),
            (false, false) | (true, true) => return,
        }
        let now = cx.now();
        for it in seen(cx).into_iter().filter(|it| now.since(it.at) < COUNTS_TTL) {
            cx.send(&ViewedPostId(it.post), &MarkViewer { at: it.at, is_suspended });
        }
        if cx.last::<VideoViews>() > Offset(0) {
            cx.send(&cx.key(), &SuspendVideoViews { is_suspended });
        }
    }

    /// Continues [`SuspendViews`] for video views, which exceed its message limit. Viewers send this to themselves.
    #[command(8)]
    #[data(release = 5)]
    fn suspend_video_views(&mut self, cx: &mut Context, is_suspended: bool) {
        for (_, view) in cx.read_back::<VideoViews>(Offset::MAX, HISTORY_MAX) {
            cx.send(&view.video, &MarkView { is_suspended });
        }
    }
}

/// The history, the last reported first.
fn seen(cx: &Cx<'_>) -> Vec<SeenPost> {
    cx.read_back::<Seen>(Offset(u64::MAX), HISTORY_MAX).into_iter().map(|it| it.1).collect()
}

/// Adds a first view to the history, and has it counted. Videos are co-visits of videos only, or the many posts that
/// users scroll past would crowd them out.
fn count(view: ReportedView, history: &[SeenPost], cx: &mut Cx<'_>) -> SeenPost {
    let ReportedView { author, post, video, age_seconds, .. } = view;
    let at = cx.now() - Duration::from_secs(age_seconds.unwrap_or(0).into());
    let (is_video, view) =
        (video.is_some(), HotPost { of: PostRef { author, post }, heat: DecayingViewScore(at) });
    let seen = SeenPost { post, is_video, at };
    cx.append::<Seen>(&seen);

    cx.send(&ViewedPostId(post), &CountViewer { view, is_video });
    if let Some(taste) = TasteVector::of(history.iter().map(|it| it.post)) {
        cx.send(&ViewedPostId(post), &CountTaste { taste });
    }
    for earlier in history.iter().filter(|it| it.is_video == is_video).take(COVISIT_WINDOW) {
        cx.send(&ViewedPostId(earlier.post), &CountCovisit { view });
    }
    seen
}

/// Reports posts that the caller has seen, and videos of posts that the caller has watched.
#[json]
pub struct RecordViews {
    /// The oldest first, at least 1 and at most 100.
    #[schemars(length(min = 1, max = VIEWS_MAX))]
    pub views: Vec<ReportedView>,
}

/// The outcome of a report.
#[json]
pub struct RecordedViews {
    /// The posts of the views that were not recorded, at most 100: they are gone, not for the caller, or lack the video.
    pub unknown: Vec<PostId>,
}

#[operation(errors(RecordViewsError))]
async fn record_views(
    request: &RecordViews,
    cx: &RequestContext,
) -> Result<RecordedViews, Problem> {
    let viewer = UserId(cx.account()?);
    request.check()?;
    let of = |it: &ReportedView| PostRef { author: it.author, post: it.post };
    let found = look_up(&request.views.iter().map(of).collect::<Vec<_>>(), cx).await?;

    let (mut views, mut unknown) = (Vec::new(), Vec::new());
    for &view in &request.views {
        let post = found.get(&view.post).filter(|it| it.share_of.is_none());
        let has_video = |it: &&PostView| {
            view.video.is_none_or(|video| videos(&it.attachments).any(|it| it == video))
        };
        match post.filter(has_video) {
            Some(post) => {
                let is_counted = view.author != viewer && is_counted(view, post);
                views.push(CheckedView { view, is_counted });
            }
            None => unknown.push(view.post),
        }
    }
    cx.call(&ViewerId(viewer), &NoteViews { views }).await?;
    Ok(RecordedViews { unknown })
}

impl RecordViews {
    fn check(&self) -> Result<(), RecordViewsError> {
        let count = self.views.len();
        if !(1..=VIEWS_MAX).contains(&count) {
            return Err(RecordViewsError::Count { count: count as u64 });
        }
        for view in &self.views {
            if view.age_seconds > Some(AGE_SECONDS_MAX) {
                return Err(RecordViewsError::Age);
            }
            if view.watched_ms.is_some_and(|it| it > WATCHED_MS_MAX || view.video.is_none()) {
                return Err(RecordViewsError::WatchTime);
            }
            // Posts are looked up by their ids, so a second author would pass for the true one.
            if self.views.iter().any(|it| it.post == view.post && it.author != view.author) {
                return Err(RecordViewsError::Authors);
            }
        }
        Ok(())
    }
}

/// Whether a view counts: only public posts that answer none are recommended, and a video has to be played.
fn is_counted(view: ReportedView, post: &PostView) -> bool {
    let is_whole = view.video.is_some() || videos(&post.attachments).next().is_none();
    is_whole && post.visibility == Visibility::Public && post.reply_to.is_none()
}

/// The videos among the attachments of a post.
pub(super) fn videos(attachments: &[Attachment]) -> impl Iterator<Item = FileId> {
    let files = attachments.iter().flat_map(|it| match it {
        Attachment::Files(files) => &files[..],
        Attachment::Poll(_) => &[],
    });
    files.filter(|it| it.duration_ms.is_some()).map(|it| it.file)
}
