//! Record operation: the views and watch time that a client reports.

use base::accounts::api::UserId;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};
use files::media::api::FileId;
use social::posts::api::{Attachment, PostId, PostRef, PostView, Visibility, look_up};

use crate::recommendations::api::{
    AGE_SECONDS_MAX, CheckedView, NoteViews, RecordViewsError, ReportedView, VIEWS_MAX, ViewerId,
    WATCHED_MS_MAX,
};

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
