//! Viewer entity: the posts that one user has seen lately, and what the user is not interested in.

use std::time::Duration;

use base::closing::go_on;
use base::suspension::{Suspension, forget_suspension, is_suspended};
use entity::limits::SCAN_ROWS_MAX;
use entity::registry::{Items, Rows};
use entity::{Answer, Context, Entity, Handle, Id, Never, Offset, Stream, Table, data};
use social::posts::api::PostRef;

use crate::recommendations::api::{
    COVISIT_WINDOW, CheckedView, CountCovisit, CountTaste, CountViewer, DISMISSED_MAX,
    Discoverability, Dismiss, DismissError, EraseViewer, GetDiscoverability, HISTORY_MAX, Heat,
    HotPost, NoteViews, ReadViewer, ReportedView, SeenPost, SetDiscoverability,
    SetDiscoverabilityError, Taste, Undismiss, ViewHistory, ViewRecorded, ViewedKind, ViewedPostId,
    ViewerState, Viewers,
};
use crate::recommendations::suspension::VideoViews;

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
