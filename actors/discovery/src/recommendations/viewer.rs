//! Viewer entity: the posts that one user has seen or dismissed lately, and the operation that records views.

use std::time::Duration;

use base::accounts::api::UserId;
use base::closing::go_on;
use base::suspension::{Suspension, forget_suspension, is_suspended};
use entity::limits::SCAN_ROWS_MAX;
use entity::registry::{Items, Rows};
use entity::{
    Answer, Context, Entity, Handle, Id, Never, Offset, Operating, Operation, ProblemClass,
    Refusal, Stop, Stream, Table, Time, data,
};
use files::media::api::FileId;
use files::videos::api::{MarkView, VideoId};
use social::posts::api::{Attachment, PostId, PostRef, PostView, Visibility, look_up};

use crate::recommendations::api::{
    AGE_SECONDS_MAX, COUNTS_TTL, COVISIT_WINDOW, CheckedView, CountCovisit, CountTaste,
    CountViewer, DISMISSED_MAX, Discoverability, Dismiss, DismissError, EraseViewer,
    GetDiscoverability, HISTORY_MAX, Heat, HotPost, NoteViews, ReadViewer, RecordViewsError,
    ReportedView, SeenPost, SetDiscoverability, SetDiscoverabilityError, Taste, Undismiss,
    VIEWS_MAX, ViewHistory, ViewRecorded, ViewedKind, ViewedPostId, ViewerId, ViewerState, Viewers,
    WATCHED_MS_MAX,
};

/// A user as a viewer.
#[data]
#[derive(Default)]
pub(super) struct Viewer {
    dismissed_count: u32,
}

impl Entity for Viewer {
    type Kind = Viewers;
    type Tables = (Items<Seen>, Rows<Dismissed>, Rows<OptOut>, Items<VideoViews>, Rows<Suspension>);
}

/// Recommendable posts that the user has seen, each once.
pub(super) enum Seen {}

impl Stream for Seen {
    const NAME: &'static str = "seen";
    const TAG: u8 = 1;
    const ITEMS_MAX: u64 = HISTORY_MAX as u64;
    type Item = SeenPost;
}

/// Posts and users in which the user is not interested.
pub(super) enum Dismissed {}

impl Table for Dismissed {
    const NAME: &'static str = "dismissed";
    const TAG: u8 = 2;
    type Key = Id;
    type Row = ();
}

/// Has a row if the user has asked not to be recommended.
pub(super) enum OptOut {}

impl Table for OptOut {
    const NAME: &'static str = "opt_out";
    const TAG: u8 = 3;
    type Key = ();
    type Row = ();
}

type Cx<'a> = Context<'a, Viewer>;

impl Handle<NoteViews> for Viewer {
    fn handle(&mut self, note: NoteViews, cx: &mut Cx<'_>) -> Result<(), Never> {
        let mut history = seen(cx);
        let is_counting = !is_suspended(cx);
        for CheckedView { view, is_counted } in note.views {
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
        Ok(())
    }
}

impl Handle<Dismiss> for Viewer {
    fn handle(&mut self, dismiss: Dismiss, cx: &mut Cx<'_>) -> Result<(), DismissError> {
        if cx.get::<Dismissed>(&dismiss.item).is_some() {
            return Ok(());
        }
        if self.dismissed_count == DISMISSED_MAX {
            return Err(DismissError::Full);
        }

        self.dismissed_count += 1;
        cx.put::<Dismissed>(&dismiss.item, &());
        Ok(())
    }
}

impl Handle<Undismiss> for Viewer {
    fn handle(&mut self, undo: Undismiss, cx: &mut Cx<'_>) -> Result<(), Never> {
        if cx.get::<Dismissed>(&undo.item).is_some() {
            self.dismissed_count -= 1;
            cx.remove::<Dismissed>(&undo.item);
        }
        Ok(())
    }
}

impl Handle<SetDiscoverability> for Viewer {
    fn handle(
        &mut self,
        set: SetDiscoverability,
        cx: &mut Cx<'_>,
    ) -> Result<(), SetDiscoverabilityError> {
        if set.is_discoverable {
            cx.remove::<OptOut>(&());
        } else {
            cx.put::<OptOut>(&(), &());
        }
        Ok(())
    }
}

impl Answer<GetDiscoverability> for Viewer {
    fn answer(&self, _: GetDiscoverability, view: &Cx<'_>) -> Result<Discoverability, Never> {
        Ok(Discoverability { is_discoverable: view.get::<OptOut>(&()).is_none() })
    }
}

impl Handle<EraseViewer> for Viewer {
    fn handle(&mut self, erase: EraseViewer, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.forget::<Seen>(HISTORY_MAX);
        if cx.last::<VideoViews>() > Offset(0) {
            cx.forget::<VideoViews>(HISTORY_MAX);
        }
        forget_suspension(cx);
        if cx.get::<OptOut>(&()).is_some() {
            cx.remove::<OptOut>(&());
        }
        for (item, ()) in cx.scan_all::<Dismissed>(SCAN_ROWS_MAX) {
            self.handle(Undismiss { item }, cx)?;
        }
        go_on(self.dismissed_count > 0, erase.is_last, |is_last| EraseViewer { is_last }, cx);
        Ok(())
    }
}

impl Answer<ReadViewer> for Viewer {
    fn answer(&self, _: ReadViewer, view: &Cx<'_>) -> Result<ViewerState, Never> {
        let mut dismissed = Vec::new();
        for _ in 0..(self.dismissed_count as usize).div_ceil(SCAN_ROWS_MAX) {
            let from = dismissed.last().map_or(Id::MIN, |it: &Id| Id(it.0 + 1));
            let page = view.scan::<Dismissed>(&from, SCAN_ROWS_MAX);
            dismissed.extend(page.into_iter().map(|(item, ())| item));
        }
        Ok(ViewerState { history: ViewHistory { seen: seen(view), dismissed }, now: view.now() })
    }
}

/// The history, the last reported first.
pub(super) fn seen(view: &Cx<'_>) -> Vec<SeenPost> {
    view.read_back::<Seen>(Offset(u64::MAX), HISTORY_MAX).into_iter().map(|it| it.1).collect()
}

/// Adds a first view to the history, and has it counted. Videos are co-visits of videos only, or the many posts that
/// users scroll past would crowd them out.
fn count(view: ReportedView, history: &[SeenPost], cx: &mut Cx<'_>) -> SeenPost {
    let ReportedView { author, post, video, age_seconds, .. } = view;
    let at = cx.now() - Duration::from_secs(age_seconds.unwrap_or(0).into());
    let (is_video, view) =
        (video.is_some(), HotPost { of: PostRef { author, post }, heat: Heat(at) });
    let seen = SeenPost { post, is_video, at };
    cx.append::<Seen>(&seen);

    cx.send(&ViewedPostId(post), &CountViewer { view, is_video });
    if let Some(taste) = Taste::of(history.iter().map(|it| it.post)) {
        cx.send(&ViewedPostId(post), &CountTaste { taste });
    }
    for earlier in history.iter().filter(|it| it.is_video == is_video).take(COVISIT_WINDOW) {
        cx.send(&ViewedPostId(earlier.post), &CountCovisit { view });
    }
    seen
}

// Record operation: the views and watch time that a client reports.

/// Reports posts that the caller has seen, and videos of posts that the caller has watched.
#[data]
pub struct RecordViews {
    /// The oldest first, at least 1 and at most 100.
    #[schemars(length(min = 1, max = VIEWS_MAX))]
    pub views: Vec<ReportedView>,
}

/// The outcome of a report.
#[data]
pub struct RecordedViews {
    /// The posts of the views that were not recorded, at most 100: they are gone, not for the caller, or lack the video.
    pub unknown: Vec<PostId>,
}

impl Operation for RecordViews {
    type Reply = RecordedViews;

    fn problems() -> Vec<ProblemClass> {
        RecordViewsError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<RecordedViews, Stop> {
        let viewer = UserId(cx.account()?);
        self.check()?;
        let of = |it: &ReportedView| PostRef { author: it.author, post: it.post };
        let found = look_up(&self.views.iter().map(of).collect::<Vec<_>>(), cx)?;

        let (mut views, mut unknown) = (Vec::new(), Vec::new());
        for &view in &self.views {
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
        cx.call(&ViewerId(viewer), &NoteViews { views })??;
        Ok(RecordedViews { unknown })
    }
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

// The views of a suspended account leave the counts of posts and videos, and return with it.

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
