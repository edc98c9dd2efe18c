//! Video entity: enqueues the tasks of one video, and counts what workers report.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::accounts::api::UserId;
use base::closing::PAUSE;
use base::jobs::api::{JobId, NewJob, Priority, QueueId};
use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;

use crate::media::api::cache_tag;
use crate::purges::api::{OrderPurge, PurgeLogId};
use crate::videos::plan::{
    CHUNKS_MAX, EncodingPlan, Previews, Rate, Rendition, SegmentedTrack, SourceTrack, TRACKS_MAX,
    TaskId, VideoId, VideoSource, VideoTaskOutcome, VideoTaskOutput,
};

event! {
    VideoPlayable "videos.playable"
    VideoEnded "videos.ended"
    VideoViewed "videos.viewed"
}

/// A video can be watched: its first rendition is there.
#[data(json)]
#[derive(Copy)]
pub struct VideoPlayable {
    /// Whose video it is.
    pub owner: UserId,
    /// Which one.
    pub video: VideoId,
}

/// Nothing more is made of a video, until somebody asks for it.
#[data(json)]
#[derive(Copy)]
pub struct VideoEnded {
    /// Whose video it is.
    pub owner: UserId,
    /// Which one.
    pub video: VideoId,
    /// How it ended.
    pub state: VideoState,
}

/// Somebody watches a video, for the first time on this day.
#[data(json)]
#[derive(Copy)]
pub struct VideoViewed {
    /// Whose video it is.
    pub owner: UserId,
    /// Which one.
    pub video: VideoId,
    /// Who watches it.
    pub viewer: UserId,
}

/// Tasks of one video that are enqueued at once. The others follow as these end, so that a long video does not hold up
/// short ones.
pub const TASKS_AT_ONCE: usize = 16;

/// Most changes of a video that are kept for clients that reconnect. Each says how far the video is.
pub const PROGRESS_MAX: u64 = 16;

/// Longest reason why a video is not shown, in bytes. The rest is cut off.
pub const REASON_BYTES_MAX: usize = 200;

/// The queue of [`VideoJob`]s.
pub fn queue() -> QueueId {
    QueueId::system("videos.process")
}

/// Chunks of another encoder version after which a rendition is made anew with that version, unless one has fitted
/// meanwhile: no node has the old one any more. Below the attempts of a job, so that one missing chunk is enough.
const MISFITS_MAX: u8 = 8;

/// Most rows of each table removed by one command.
const PAGE: usize = 500;

/// Viewers of earlier days that each view removes. More than one, so that they become fewer.
const FORGOTTEN: usize = 2;

/// Why a video is given up.
const STALLED: &str = "No node has finished a task of the video for hours; try again.";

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

/// Something to be done with a video.
#[data(json)]
#[derive(Copy)]
pub struct VideoJob {
    /// Whose video it is.
    pub owner: UserId,
    pub video: VideoId,
    /// What is to be done.
    pub work: VideoWork,
}

/// What is to be done with a video.
#[data(json)]
#[derive(Copy)]
pub enum VideoWork {
    /// One task of its plan, which is reported with [`NoteTask`].
    Task(TaskId),
    /// Delete all that was made of it.
    Delete,
}

/// The effect of a task's report.
#[data]
#[derive(Copy)]
pub enum TaskReportOutcome {
    /// It counts, or did so before.
    Taken,
    /// The video was deleted or cancelled, or another attempt counts: what this one has stored has to be deleted.
    Obsolete,
    /// It was encoded by another version than the chunks before, and does not fit them: another node should try.
    OtherEncoder,
}

/// How far a video is.
#[data(json)]
#[derive(Copy)]
pub enum VideoState {
    /// It waits to be looked at.
    Waiting,
    /// Its renditions are being made. It can be watched if `is_playable` is true.
    Processing,
    /// All renditions are there.
    Ready,
    /// Something failed: `reason` says what. It can be watched if `is_playable` is true.
    Failed,
    /// Its owner has stopped it.
    Cancelled,
}

/// A video.
#[data(json)]
pub struct VideoView {
    /// Which one.
    pub video: VideoId,
    /// Whose it is.
    pub owner: UserId,
    /// How far it is.
    pub state: VideoState,
    /// Whether it can be watched.
    pub is_playable: bool,
    /// What failed or was left out, at most [`REASON_BYTES_MAX`].
    pub reason: Option<String>,
    /// Tasks that are done.
    pub tasks_done: u32,
    /// All tasks, once they are planned.
    pub tasks: u32,
    /// What is known of the file, once it was looked at.
    pub source: Option<VideoSource>,
    /// The renditions that can be watched, the smallest first: at most 8.
    pub renditions: Vec<Rendition>,
    /// Pictures for the time line, once they are there.
    pub previews: Option<Previews>,
    /// How often it was watched: once per viewer and day.
    pub views: u64,
    /// When it was uploaded.
    pub created_at: Time,
}

/// A task with its plan.
#[data]
pub struct PlannedTask {
    /// Whether it is still to be done: it may be done, cancelled or deleted.
    pub is_wanted: bool,
    /// None before the probe.
    pub plan: Option<EncodingPlan>,
}

/// The tasks of a video, in the order in which they begin.
#[data(json)]
pub struct TaskList {
    /// At most 2,000.
    #[serde(rename = "items")]
    pub tasks: Vec<TaskView>,
}

/// A task, for people.
#[data(json)]
#[derive(Copy)]
pub struct TaskView {
    /// Which one.
    pub task: TaskId,
    /// How far it is.
    pub state: TaskState,
    /// Number of the node that has run it last.
    pub node: Option<u32>,
}

/// How far a task is.
#[data(json)]
#[derive(Copy)]
pub enum TaskState {
    /// Others come first.
    Waiting,
    /// It is in the queue, or runs.
    Enqueued,
    /// It is done.
    Done,
    /// It has failed for good.
    Failed,
}

/// Tracks that can be watched: none before the video can be.
#[data]
pub struct TrackList {
    /// The length of the video.
    pub duration_ms: u64,
    /// The renditions that are whole, the smallest first: at most 8.
    pub renditions: Vec<VideoTrack>,
    /// The sound tracks, at most [`TRACKS_MAX`].
    pub sounds: Vec<SoundTrack>,
    /// The captions, at most [`TRACKS_MAX`]: their number and what is known of them.
    pub captions: Vec<(u8, SourceTrack)>,
}

/// A rendition that can be watched.
#[data]
pub struct VideoTrack {
    pub number: u8,
    pub rendition: Rendition,
    /// Its frames per second.
    pub rate: Rate,
    pub track: SegmentedTrack,
}

/// A sound track that is offered for playback.
#[data]
pub struct SoundTrack {
    pub number: u8,
    pub source: SourceTrack,
    pub track: SegmentedTrack,
}

/// A part of a video that clients load.
#[data(json)]
#[derive(Copy)]
pub enum VideoPart {
    /// The header of a rendition.
    VideoHeader(u8),
    /// A segment of a rendition, counted from 0.
    VideoSegment(u8, u32),
    /// The header of a sound track.
    SoundHeader(u8),
    /// A segment of a sound track, counted from 0.
    SoundSegment(u8, u32),
    /// Captions, as `WebVTT`.
    Captions(u8),
    /// The picture that is shown before the video begins, as JPEG.
    Poster,
    /// All pictures for the time line in one, as JPEG.
    Previews,
}

/// The location of a part in storage.
#[data]
#[derive(Copy)]
pub struct LocatedPart {
    /// The owner of the storage.
    pub owner: UserId,
    /// The task that produced it. [`TaskId::object_key`] names the object.
    pub task: TaskId,
    /// The accepted attempt at the task.
    pub attempt: Option<Id>,
    pub from: u64,
    /// Its length in bytes.
    pub bytes: u64,
}

refusals! {
    /// Why there is nothing to say of a video.
    pub UnknownVideoError {
        Unknown => 404 "video_unknown" "There is no such video; it may have been deleted, or still be scanned.",
    }

    /// Why a video is not changed.
    pub ChangeVideoError {
        Unknown => 404 "video_unknown" "You have no such video; it may have been deleted, or still be scanned.",
        Rendition => 422 "video_rendition" "The video has no such rendition; they are counted from 0.",
        Locked => 409 "video_locked" "Only the operator can change the processing of this video now; you can still delete it.",
    }
}

// Moderation declares the live channel with these items, together with the access rule.

/// How far a video is.
#[data(json)]
#[derive(Copy)]
pub struct VideoProgress {
    /// Whether something is still being made.
    pub state: VideoState,
    /// Whether it can be watched.
    pub is_playable: bool,
    /// Tasks that are done.
    pub tasks_done: u32,
    /// All tasks that are known.
    pub tasks: u32,
}

/// A video. It is empty if the file is not a video, or was deleted.
#[data(json)]
#[derive(Default)]
pub struct Video {
    details: Option<Box<VideoDetails>>,
}

/// How far a video is.
#[data(json)]
pub struct VideoDetails {
    owner: UserId,
    created_at: Time,
    state: VideoState,
    /// What failed, or was left out.
    reason: Option<String>,
    /// The number of tasks: in total, done, and queued or running.
    tasks: u32,
    tasks_done: u32,
    tasks_enqueued: u32,
    /// How often the tasks were recreated. Distinguishes jobs of the same task.
    round: u16,
    /// The smallest first; empty until the file is probed.
    renditions: Vec<RenditionProgress>,
    /// A bit for each missing sound track that the video needs before it is shown.
    sounds_missing: u8,
    /// Whether [`VideoPlayable`] has been published.
    was_playable: bool,
    /// When the last task was reported.
    reported_at: Time,
    /// Whether a stall check is scheduled.
    is_guarded: bool,
    views: u64,
}

/// The progress of a rendition.
#[data(json)]
pub struct RenditionProgress {
    /// The number of missing chunks.
    missing: u16,
    /// Digest of the header that all chunks have, once there is one.
    header: Option<[u8; 16]>,
    /// The number of chunks with a different header since the last matching one.
    misfits: u8,
}

impl RenditionProgress {
    fn new(chunks: u16) -> Self {
        Self { missing: chunks, header: None, misfits: 0 }
    }

    fn is_whole(&self) -> bool {
        self.missing == 0
    }
}

tables! {
    /// The plan, from the probe on.
    1: pub Plans "plan": () => EncodingPlan;
    /// Tasks that are to be enqueued, the next one first.
    2: pub Waiting "waiting": TaskId => ();
    /// Tasks that were enqueued, and what became of them.
    3: pub Tasks "tasks": TaskId => EnqueuedVideoTask;
    /// Outputs of the tasks.
    4: pub Results "results": TaskId => VideoTaskOutput;
    /// The latest attempt at each task that has counted. It stays when the task is made anew: its worker deletes the objects of
    /// earlier attempts, so none of those may count later.
    7: pub Attempts "attempts": TaskId => Id;
    /// One row while the video is the evidence of a report.
    8: pub Retention "retention": () => ();
    /// Today's viewers of the video, and some of earlier days, keyed by the day since 1970.
    5: pub Viewers "viewers": (u32, UserId) => ();
}

streams! {
    /// Recent progress, for the live channel.
    6: pub Changes "changes": [VideoProgress; PROGRESS_MAX];
}

/// A task that was enqueued.
#[data]
#[derive(Copy)]
pub struct EnqueuedVideoTask {
    /// Never [`TaskState::Waiting`].
    state: TaskState,
    /// Number of the node that has reported it.
    node: Option<u32>,
}

type Cx<'a> = Context<'a, Video>;

#[actor(
    "videos.video", key = VideoId, tables(Plans, Waiting, Tasks, Results, Viewers, Attempts,
    Retention), streams(Changes)
)]
impl Video {
    /// Makes an uploaded file a video: its tasks begin. A repeat changes nothing.
    #[command(1)]
    #[derive(Copy)]
    fn start_video(&mut self, cx: &mut Context, owner: UserId) {
        if self.details.is_some() {
            return;
        }
        let mut video = VideoDetails::new(owner, cx.now());
        cx.put::<Waiting>(&TaskId::Probe, &());
        video.advance(cx);
        self.details = Some(Box::new(video));
    }

    /// Reports the outcome of a task. Only the first report of a task that is under way counts. A result for a task
    /// that still waits for its turn counts too.
    #[command(2)]
    fn note_task(
        &mut self,
        cx: &mut Context,
        task: TaskId,
        /// Number of the node that has run it, for people.
        node: u32,
        outcome: VideoTaskOutcome,
        /// Names the object that it has stored, if any: see [`TaskId::object_key`]. Later attempts have larger ids.
        #[serde(default)]
        attempt: Option<Id>,
    ) -> TaskReportOutcome {
        let Some(video) = &mut self.details else { return TaskReportOutcome::Obsolete };
        let counted = cx.get::<Attempts>(&task);
        let begun = cx.get::<Tasks>(&task).map(|it| it.state);
        match begun {
            Some(TaskState::Enqueued) if attempt.is_none() || attempt > counted => {}
            // The output was made ahead of its turn, together with another rendition.
            None if attempt > counted && cx.get::<Waiting>(&task).is_some() => {}
            Some(TaskState::Done | TaskState::Failed)
                if attempt.is_none() || attempt == counted =>
            {
                return TaskReportOutcome::Taken;
            }
            Some(_) | None => return TaskReportOutcome::Obsolete,
        }
        if !video.fits(task, &outcome, cx) {
            return TaskReportOutcome::OtherEncoder;
        }

        if begun.is_some() {
            video.tasks_enqueued -= 1;
        } else {
            cx.remove::<Waiting>(&task);
        }
        video.reported_at = cx.now();
        let kept = video.keep(task, outcome, cx);
        let state = if kept.is_ok() { TaskState::Done } else { TaskState::Failed };
        cx.put::<Tasks>(&task, &EnqueuedVideoTask { state, node: Some(node) });
        if let Some(attempt) = attempt {
            cx.put::<Attempts>(&task, &attempt);
        }
        match kept {
            Ok(()) => video.tasks_done += 1,
            Err(reason) => video.fail(task, reason, cx),
        }

        video.advance(cx);
        TaskReportOutcome::Taken
    }

    /// Makes what has failed or was cancelled again: one rendition, or all that is missing.
    #[command(3, json)]
    #[derive(Copy)]
    fn retry_video(
        &mut self,
        cx: &mut Context,
        /// Which rendition alone, counted from 0. It is made anew even if it is there.
        #[serde(default)]
        rendition: Option<u8>,
    ) -> Result<VideoView, ChangeVideoError> {
        let video = self.own(cx.caller())?;
        if let Some(rendition) = rendition {
            if usize::from(rendition) >= video.renditions.len() {
                return Err(ChangeVideoError::Rendition);
            }
            check_unlocked(cx)?;
            video.reset_rendition(rendition, cx);
        }
        // Parts keep their addresses, and playlists of a ready video are cached for ever, also those that lack a track.
        if rendition.is_some() || (video.state == VideoState::Ready && video.reason.is_some()) {
            cx.send(&PurgeLogId::ONLY, &OrderPurge::tag(cache_tag(cx.key().0)));
        }
        video.retry(rendition, cx);
        Ok(video.view(cx))
    }

    /// Stops making anything more of a video. What can be watched already stays.
    #[command(4, frees_space, json)]
    #[derive(Copy)]
    fn cancel_video(&mut self, cx: &mut Context) -> Result<VideoView, ChangeVideoError> {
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

    /// Makes a reported video playable and keeps it so, whatever its owner does, or ends that. A repeat changes nothing.
    #[command(8)]
    fn retain_video(
        &mut self,
        cx: &mut Context,
        /// Whether it is retained from now on.
        is_retained: bool,
    ) {
        if !is_retained {
            cx.remove::<Retention>(&());
        } else if cx.get::<Retention>(&()).is_none() {
            cx.put::<Retention>(&(), &());
            // The owner may have cancelled it before this arrived.
            if let Some(video) = self.details.as_deref_mut().filter(|it| !it.is_playable()) {
                video.retry(None, cx);
            }
        }
    }

    /// Reads a video.
    #[query(1)]
    #[derive(Copy)]
    fn read_video(&self, cx: &Context) -> Result<VideoView, UnknownVideoError> {
        Ok(self.known()?.view(cx))
    }

    /// Reads the plan of a video, to run a task of it.
    #[query(2)]
    #[derive(Copy)]
    fn read_plan(&self, cx: &Context, task: TaskId) -> Result<PlannedTask, UnknownVideoError> {
        self.known()?;
        let begun = cx.get::<Tasks>(&task);
        let is_wanted = begun.is_some_and(|it| it.state == TaskState::Enqueued);
        Ok(PlannedTask { is_wanted, plan: cx.get::<Plans>(&()) })
    }

    /// Asks for all tasks of a video.
    #[query(3, json)]
    #[derive(Copy)]
    fn list_tasks(&self, cx: &Context) -> Result<TaskList, UnknownVideoError> {
        let video = self.known()?;
        if !video.is_of(cx.caller()) {
            return Err(UnknownVideoError::Unknown);
        }
        let begun = BTreeMap::from_iter(cx.scan_all::<Tasks>(SCAN_ROWS_MAX));
        let waiting: BTreeSet<_> =
            cx.scan_all::<Waiting>(SCAN_ROWS_MAX).into_iter().map(|it| it.0).collect();
        let planned = cx.get::<Plans>(&()).map_or(Vec::new(), |it| it.tasks());
        let tasks = [TaskId::Probe].into_iter().chain(planned).map(|task| match begun.get(&task) {
            Some(begun) => TaskView { task, state: begun.state, node: begun.node },
            None if waiting.contains(&task) => {
                TaskView { task, state: TaskState::Waiting, node: None }
            }
            // The task was given up with its rendition, or with the video.
            None => TaskView { task, state: TaskState::Failed, node: None },
        });
        Ok(TaskList { tasks: tasks.collect() })
    }

    /// Reads everything that manifests need.
    #[query(4)]
    #[derive(Copy)]
    fn read_tracks(&self, cx: &Context) -> Result<TrackList, UnknownVideoError> {
        let video = self.known()?;
        let plan = cx.get::<Plans>(&()).ok_or(UnknownVideoError::Unknown)?;
        let duration_ms = plan.source.duration_ms;
        let (mut renditions, mut sounds, mut captions) = (Vec::new(), Vec::new(), Vec::new());
        if video.is_playable() {
            let whole = video.whole(&plan).filter_map(|(number, rendition)| {
                let track = joined(number, cx)?;
                Some(VideoTrack { number, rendition, rate: plan.source.rate, track })
            });
            renditions = whole.collect();
            for (number, source) in (0..).zip(&plan.source.sounds) {
                if let Some(VideoTaskOutput::Track(track)) =
                    cx.get::<Results>(&TaskId::Sound(number))
                {
                    sounds.push(SoundTrack { number, source: source.clone(), track });
                }
            }
            for (number, source) in (0..).zip(&plan.source.captions) {
                if cx.get::<Results>(&TaskId::Captions(number)).is_some() {
                    captions.push((number, source.clone()));
                }
            }
        }
        Ok(TrackList { duration_ms, renditions, sounds, captions })
    }

    /// Returns where the bytes of a part are.
    #[query(5)]
    #[derive(Copy)]
    fn locate_part(&self, cx: &Context, part: VideoPart) -> Result<LocatedPart, UnknownVideoError> {
        let owner = self.known()?.owner;
        let (task, segment) = match part {
            VideoPart::VideoHeader(rendition) => (TaskId::Encode(rendition, 0), None),
            VideoPart::VideoSegment(rendition, number) => {
                let plan = cx.get::<Plans>(&()).ok_or(UnknownVideoError::Unknown)?;
                let (chunk, segment) = chunk_of(&plan, number);
                (TaskId::Encode(rendition, chunk), Some(segment))
            }
            VideoPart::SoundHeader(track) => (TaskId::Sound(track), None),
            VideoPart::SoundSegment(track, number) => (TaskId::Sound(track), Some(number)),
            VideoPart::Captions(track) => (TaskId::Captions(track), None),
            VideoPart::Poster | VideoPart::Previews => (TaskId::Pictures, None),
        };
        let made = cx.get::<Results>(&task).ok_or(UnknownVideoError::Unknown)?;
        let (from, bytes) = match (made, segment) {
            (VideoTaskOutput::Track(track), None) => (0, track.header_bytes),
            (VideoTaskOutput::Track(track), Some(number)) => {
                track.locate(number).ok_or(UnknownVideoError::Unknown)?
            }
            (VideoTaskOutput::Pictures { poster_bytes, previews }, _)
                if part == VideoPart::Previews =>
            {
                (poster_bytes.into(), previews.bytes)
            }
            (
                VideoTaskOutput::Pictures { poster_bytes: bytes, .. }
                | VideoTaskOutput::Captions { bytes },
                _,
            ) => (0, bytes),
        };
        let attempt = cx.get::<Attempts>(&task);
        Ok(LocatedPart { owner, task, attempt, from, bytes: bytes.into() })
    }

    /// Deletes a video with all that was made of it. Files that are no videos have none.
    #[command(5, frees_space)]
    #[derive(Copy)]
    fn delete_video(&mut self, cx: &mut Context) {
        if let Some(video) = self.details.take() {
            let job = VideoJob { owner: video.owner, video: cx.key(), work: VideoWork::Delete };
            NewJob::new(JobId(cx.id()), &job).enqueue(cx, &queue());
            // The purge for the deleted file may have come before this: caches may have fetched parts since.
            cx.send(&PurgeLogId::ONLY, &OrderPurge::tag(cache_tag(cx.key().0)));
        } else if *cx.caller() != Caller::Itself {
            return;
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
    }

    /// Fails a video whose tasks have stalled. The video sends this to itself.
    #[command(7)]
    #[derive(Copy)]
    fn check_progress(&mut self, cx: &mut Context) {
        let Some(video) = &mut self.details else { return };
        video.is_guarded = false;
        if !video.is_under_way() {
            return;
        }
        if cx.now() < video.reported_at + stall_timeout(cx) {
            video.schedule_stall_check(cx);
            return;
        }
        video.stop(cx);
        video.reason = Some(STALLED.to_owned());
        video.end(VideoState::Failed, cx);
    }

    /// Counts the caller as a viewer: once a day.
    #[command(6, json)]
    #[derive(Copy)]
    fn count_view(&mut self, cx: &mut Context) {
        let Caller::Account(viewer) = *cx.caller() else { return };
        let Some(video) = self.details.as_mut().filter(|it| it.is_playable()) else {
            return;
        };
        let (today, viewer) = (day(cx.now()), UserId(viewer));
        if cx.get::<Viewers>(&(today, viewer)).is_some() {
            return;
        }

        for (key, ()) in cx.scan_all::<Viewers>(FORGOTTEN) {
            if key.0 < today {
                cx.remove::<Viewers>(&key);
            }
        }
        cx.put::<Viewers>(&(today, viewer), &());
        video.views += 1;

        cx.publish(&VideoViewed { owner: video.owner, video: cx.key(), viewer });
    }

    /// Leaves one view out of the count, because its viewer is suspended, or counts it again.
    #[command(20)]
    #[data(release = 5)]
    fn mark_view(
        &mut self,
        _: &mut Context,
        /// Whether it is left out from now on.
        is_suspended: bool,
    ) {
        if let Some(video) = &mut self.details {
            video.views = video.views.saturating_add_signed(if is_suspended { -1 } else { 1 });
        }
    }
}

impl Video {
    /// The video, for its owner and for operators.
    fn own(&mut self, caller: &Caller) -> Result<&mut VideoDetails, ChangeVideoError> {
        let video = self.details.as_deref_mut().filter(|it| it.is_of(caller));
        video.ok_or(ChangeVideoError::Unknown)
    }

    fn known(&self) -> Result<&VideoDetails, UnknownVideoError> {
        self.details.as_deref().ok_or(UnknownVideoError::Unknown)
    }
}

impl VideoDetails {
    fn new(owner: UserId, now: Time) -> Self {
        let (reason, tasks_done, tasks_enqueued, round, renditions) = Default::default();
        let (sounds_missing, was_playable, is_guarded, views) = Default::default();
        Self {
            owner,
            created_at: now,
            state: VideoState::Waiting,
            reason,
            tasks: 1,
            tasks_done,
            tasks_enqueued,
            round,
            renditions,
            sounds_missing,
            was_playable,
            reported_at: now,
            is_guarded,
            views,
        }
    }

    /// Whether something is still being made.
    fn is_under_way(&self) -> bool {
        match self.state {
            VideoState::Waiting | VideoState::Processing => true,
            VideoState::Ready | VideoState::Failed | VideoState::Cancelled => false,
        }
    }

    /// Whether one rendition is whole, and every sound track that has not failed.
    fn is_playable(&self) -> bool {
        self.sounds_missing == 0 && self.renditions.iter().any(RenditionProgress::is_whole)
    }

    /// Stores the output of a task, or returns why it has failed.
    fn keep(
        &mut self,
        task: TaskId,
        outcome: VideoTaskOutcome,
        cx: &mut Cx<'_>,
    ) -> Result<(), String> {
        match (task, outcome) {
            (TaskId::Probe, VideoTaskOutcome::Probed(source)) => {
                if source.sounds.len().max(source.captions.len()) > TRACKS_MAX {
                    let kept = format!("{TRACKS_MAX} sound tracks and {TRACKS_MAX} captions");
                    self.reason = Some(format!("Some tracks are left out: {kept} are kept."));
                }
                let plan = EncodingPlan::of(source.checked()?);
                self.begin(&plan, cx);
                cx.put::<Plans>(&(), &plan);
                return Ok(());
            }
            (
                TaskId::Encode(rendition, _),
                VideoTaskOutcome::Made(made @ VideoTaskOutput::Track(_)),
            ) => {
                self.renditions[usize::from(rendition)].missing -= 1;
                cx.put::<Results>(&task, &made);
            }
            (TaskId::Sound(track), VideoTaskOutcome::Made(made @ VideoTaskOutput::Track(_))) => {
                self.sounds_missing &= !(1 << track);
                cx.put::<Results>(&task, &made);
            }
            (TaskId::Pictures, VideoTaskOutcome::Made(made @ VideoTaskOutput::Pictures { .. }))
            | (
                TaskId::Captions(_),
                VideoTaskOutcome::Made(made @ VideoTaskOutput::Captions { .. }),
            ) => {
                cx.put::<Results>(&task, &made);
            }
            (_, VideoTaskOutcome::Failed(reason)) => return Err(reason),
            (_, VideoTaskOutcome::Probed(_) | VideoTaskOutcome::Made(_)) => {
                return Err("A worker has reported something else than it was to make.".to_owned());
            }
        }
        Ok(())
    }

    /// Adds all tasks of the plan to [`Waiting`].
    fn begin(&mut self, plan: &EncodingPlan, cx: &mut Cx<'_>) {
        let tasks = plan.tasks();
        for task in &tasks {
            cx.put::<Waiting>(task, &());
            if let TaskId::Sound(track) = task {
                self.sounds_missing |= 1 << track;
            }
        }
        self.state = VideoState::Processing;
        self.tasks += u32::try_from(tasks.len()).expect("a plan has some hundred tasks");
        self.renditions =
            plan.renditions.iter().map(|_| RenditionProgress::new(plan.chunks)).collect();
    }

    /// Drops the output that depends on a failed task.
    fn fail(&mut self, task: TaskId, mut reason: String, cx: &mut Cx<'_>) {
        reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
        // A reason that fails the video takes precedence over that of a dropped track.
        if self.reason.is_none() || matches!(task, TaskId::Probe | TaskId::Encode(..)) {
            self.reason = Some(reason);
        }
        match task {
            TaskId::Encode(rendition, _) => self.give_up_rendition(rendition, cx),
            TaskId::Sound(track) => self.sounds_missing &= !(1 << track),
            TaskId::Probe | TaskId::Pictures | TaskId::Captions(_) => {}
        }
    }

    /// Enqueues the next tasks, up to [`TASKS_AT_ONCE`], and publishes the progress. Ends the video if no task is left.
    fn advance(&mut self, cx: &mut Cx<'_>) {
        let free = TASKS_AT_ONCE.saturating_sub(self.tasks_enqueued as usize);
        let next = if free == 0 { Vec::new() } else { cx.scan_all::<Waiting>(free) };
        for (task, ()) in next {
            cx.remove::<Waiting>(&task);
            cx.put::<Tasks>(&task, &EnqueuedVideoTask { state: TaskState::Enqueued, node: None });
            self.tasks_enqueued += 1;
            self.enqueue(task, cx);
        }

        if self.is_playable() && !self.was_playable {
            self.was_playable = true;
            cx.publish(&VideoPlayable { owner: self.owner, video: cx.key() });
        }
        if self.tasks_enqueued == 0 {
            let is_ready =
                self.is_playable() && self.renditions.iter().all(RenditionProgress::is_whole);
            let state = match self.reason {
                _ if is_ready => VideoState::Ready,
                Some(_) => VideoState::Failed,
                // The remaining tasks were cancelled.
                None => VideoState::Cancelled,
            };
            self.end(state, cx);
        } else {
            self.schedule_stall_check(cx);
            self.notify(cx);
        }
    }

    /// Nothing more is made of the video.
    fn end(&mut self, state: VideoState, cx: &mut Cx<'_>) {
        self.state = state;
        self.notify(cx);
        cx.publish(&VideoEnded { owner: self.owner, video: cx.key(), state });
    }

    fn notify(&self, cx: &mut Cx<'_>) {
        let Self { state, tasks_done, tasks, .. } = *self;
        let is_playable = self.is_playable();
        cx.append::<Changes>(&VideoProgress { state, is_playable, tasks_done, tasks });
    }

    fn enqueue(&self, task: TaskId, cx: &mut Cx<'_>) {
        let video = cx.key();
        let job = VideoJob { owner: self.owner, video, work: VideoWork::Task(task) };
        let priority = match task {
            TaskId::Probe | TaskId::Pictures | TaskId::Sound(_) | TaskId::Encode(0, _) => {
                Priority::High
            }
            TaskId::Encode(..) | TaskId::Captions(_) => Priority::Normal,
        };
        let job = NewJob::new(job_id(video, self.round, task), &job);
        NewJob { priority, ..job }.enqueue_with(video.id(), cx, &queue());
    }

    /// Whether the caller may change the video: its owner, and operators.
    fn is_of(&self, caller: &Caller) -> bool {
        match caller {
            Caller::Account(account) => self.owner == UserId(*account),
            Caller::Operator => true,
            Caller::Anyone | Caller::Entity(_) | Caller::Itself => false,
        }
    }

    /// Schedules the missing tasks again: those of one rendition, or of the whole video.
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
        self.advance(cx);
    }

    /// Forgets the tasks that wait, are in the queue, or run.
    fn stop(&mut self, cx: &mut Cx<'_>) {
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

    /// The renditions that are whole, with their numbers.
    fn whole(&self, plan: &EncodingPlan) -> impl Iterator<Item = (u8, Rendition)> {
        let all = (0..).zip(&plan.renditions).zip(&self.renditions);
        all.filter(|(_, it)| it.is_whole()).map(|((number, rendition), _)| (number, *rendition))
    }

    /// The video as clients see it.
    fn view(&self, cx: &Cx<'_>) -> VideoView {
        let plan = cx.get::<Plans>(&());
        let pictures = cx.get::<Results>(&TaskId::Pictures);
        let renditions = plan.iter().flat_map(|it| self.whole(it)).map(|(_, it)| it).collect();
        VideoView {
            video: cx.key(),
            owner: self.owner,
            state: self.state,
            is_playable: self.is_playable(),
            reason: self.reason.clone(),
            tasks_done: self.tasks_done,
            tasks: self.tasks,
            source: plan.map(|it| it.source),
            renditions,
            previews: pictures.and_then(|it| match it {
                VideoTaskOutput::Pictures { previews, .. } => Some(previews),
                VideoTaskOutput::Track(_) | VideoTaskOutput::Captions { .. } => None,
            }),
            views: self.views,
            created_at: self.created_at,
        }
    }

    /// Whether a new chunk has the header of the other chunks of its rendition, so that players can join them. Other outcomes
    /// always fit.
    fn fits(&mut self, task: TaskId, outcome: &VideoTaskOutcome, cx: &mut Cx<'_>) -> bool {
        let (TaskId::Encode(rendition, _), VideoTaskOutcome::Made(VideoTaskOutput::Track(track))) =
            (task, outcome)
        else {
            return true;
        };
        let rendering = &mut self.renditions[usize::from(rendition)];
        if rendering.header.is_some_and(|it| it != track.header_digest) {
            rendering.misfits += 1;
            if rendering.misfits < MISFITS_MAX {
                return false;
            }
            self.reset_rendition(rendition, cx);
        }
        let rendering = &mut self.renditions[usize::from(rendition)];
        (rendering.header, rendering.misfits) = (Some(track.header_digest), 0);
        true
    }

    /// Forgets the chunks of a rendition that are there, and has them wait for their turn.
    fn reset_rendition(&mut self, rendition: u8, cx: &mut Cx<'_>) {
        let chunks = chunks::<Tasks>(rendition, cx);
        let rendering = &mut self.renditions[usize::from(rendition)];
        for (task, _) in chunks.into_iter().filter(|(_, it)| it.state == TaskState::Done) {
            cx.remove::<Tasks>(&task);
            cx.remove::<Results>(&task);
            cx.put::<Waiting>(&task, &());
            self.tasks_done -= 1;
            rendering.missing += 1;
        }
        rendering.header = None;
        self.round = self.round.wrapping_add(1);
    }

    /// Makes nothing more of a rendition. Its chunks stay, for another try.
    fn give_up_rendition(&mut self, rendition: u8, cx: &mut Cx<'_>) {
        for (task, ()) in chunks::<Waiting>(rendition, cx) {
            cx.remove::<Waiting>(&task);
        }
        let begun = chunks::<Tasks>(rendition, cx).into_iter();
        for (task, _) in begun.filter(|(_, it)| it.state == TaskState::Enqueued) {
            cx.remove::<Tasks>(&task);
            self.tasks_enqueued -= 1;
        }
    }

    /// Sets a wake-up that checks for stalled tasks, unless one is pending.
    fn schedule_stall_check(&mut self, cx: &mut Cx<'_>) {
        if !self.is_guarded {
            self.is_guarded = true;
            cx.wake_at(self.reported_at + stall_timeout(cx), &CheckProgress {});
        }
    }
}

/// The job of a task: the same each time within a round. The lower half of a file's id is random, so no other video has it.
fn job_id(video: VideoId, round: u16, task: TaskId) -> JobId {
    let name = u128::from(round) << 32 | u128::from(task.place());
    JobId(Id(video.id().0 ^ name))
}

/// Refuses the owner of a retained video.
fn check_unlocked(cx: &Cx<'_>) -> Result<(), ChangeVideoError> {
    let is_locked = *cx.caller() != Caller::Operator && cx.get::<Retention>(&()).is_some();
    if is_locked { Err(ChangeVideoError::Locked) } else { Ok(()) }
}

/// The chunk that has a segment, and the segment's number there. All chunks but the last have the same number of segments;
/// a file that ends before its stated length has no more behind its end.
fn chunk_of(plan: &EncodingPlan, segment: u32) -> (u16, u32) {
    let last = plan.chunks.saturating_sub(1);
    let chunk = u16::try_from(segment / plan.chunk_segments).unwrap_or(last).min(last);
    (chunk, segment - u32::from(chunk) * plan.chunk_segments)
}

/// The chunks of a rendition as one track.
fn joined(rendition: u8, cx: &Cx<'_>) -> Option<SegmentedTrack> {
    let rows = cx.scan::<Results>(&TaskId::Encode(rendition, 0), CHUNKS_MAX.into());
    let mut chunks = rows.into_iter().filter_map(|(task, made)| match (task, made) {
        (TaskId::Encode(of, _), VideoTaskOutput::Track(track)) if of == rendition => Some(track),
        (
            _,
            VideoTaskOutput::Track(_)
            | VideoTaskOutput::Pictures { .. }
            | VideoTaskOutput::Captions { .. },
        ) => None,
    });
    let mut track = chunks.next()?;
    track.segments.extend(chunks.flat_map(|it| it.segments));
    Some(track)
}

impl SegmentedTrack {
    /// The first byte of a segment, and its length.
    fn locate(&self, number: u32) -> Option<(u64, u32)> {
        let (before, rest) = self.segments.split_at_checked(usize::try_from(number).ok()?)?;
        let from = before.iter().map(|it| u64::from(it.bytes)).sum::<u64>();
        Some((u64::from(self.header_bytes) + from, rest.first()?.bytes))
    }
}

/// Removes rows of a table, at most [`PAGE`], and returns how many there were.
fn remove_page<T: Table>(cx: &mut Cx<'_>) -> usize {
    let rows = cx.scan_all::<T>(PAGE);
    for (key, _) in &rows {
        cx.remove::<T>(key);
    }
    rows.len()
}

/// The rows of the chunks of a rendition.
fn chunks<T: Table<Key = TaskId>>(rendition: u8, cx: &Cx<'_>) -> Vec<(TaskId, T::Row)> {
    let mut rows = cx.scan::<T>(&TaskId::Encode(rendition, 0), CHUNKS_MAX.into());
    rows.retain(|(task, _)| matches!(task, TaskId::Encode(it, _) if *it == rendition));
    rows
}

fn stall_timeout(cx: &Cx<'_>) -> Duration {
    Duration::from_mins(cx.setting::<ReportMinutes>())
}

/// The day of a time, counted from 1970, in UTC.
fn day(now: Time) -> u32 {
    const DAY_SECONDS: u64 = 24 * 60 * 60;
    let days = now.since(Time::default()).as_secs() / DAY_SECONDS;
    u32::try_from(days).unwrap_or(u32::MAX)
}
