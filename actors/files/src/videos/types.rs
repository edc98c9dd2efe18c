//! Shared types of videos: ids, limits, replies and refusals.

use base::accounts::api::UserId;
use base::jobs::api::QueueId;
use entity::builtin::prelude::*;

use crate::media::api::FileId;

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

/// Names a video: the file that was uploaded.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct VideoId(pub FileId);

/// Names a user as one who watches videos. Lives where the user's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct WatcherId(pub UserId);

entity::key! { VideoId(FileId) WatcherId(UserId) }

/// Longest video, in seconds: 4 hours.
pub const DURATION_SECONDS_MAX: u32 = 4 * 60 * 60;

/// Most sound tracks of a video that are kept, and most captions.
pub const TRACKS_MAX: usize = 8;

/// Tasks of one video that are enqueued at once. The others follow as these end, so that a long video does not hold up
/// short ones.
pub const TASKS_AT_ONCE: usize = 16;

/// Positions that are kept for a user. The oldest are forgotten.
pub const POSITIONS_MAX: usize = 1_000;

/// Most changes of a video that are kept for clients that come back. Each says how far the video is.
pub const PROGRESS_MAX: u64 = 16;

/// Longest reason why a video is not shown, in bytes. The rest is cut off.
pub const REASON_BYTES_MAX: usize = 200;

/// How long a signed address of a video is valid, in seconds: a day, so that a player that was paused goes on.
pub const ADDRESS_SECONDS: u64 = 24 * 60 * 60;

/// The queue of [`VideoJob`]s.
pub fn queue() -> QueueId {
    QueueId::system("videos.process")
}

/// Something to be done with a video.
#[data]
#[derive(Copy)]
pub struct VideoJob {
    /// Whose video it is.
    pub owner: UserId,
    pub video: VideoId,
    /// What is to be done.
    pub work: Work,
}

/// What is to be done with a video.
#[data]
#[derive(Copy)]
pub enum Work {
    /// One task of its plan, which is reported with [`NoteTask`].
    Task(TaskId),
    /// Delete all that was made of it.
    Delete,
}

/// What a report has changed.
#[data]
#[derive(Copy)]
pub enum TaskNoted {
    /// It counts, or did so before.
    Taken,
    /// The video was deleted or cancelled, or another attempt counts: what this one has stored has to be deleted.
    Obsolete,
    /// It was encoded by another version than the chunks before, and does not fit them: another node should try.
    OtherEncoder,
}

/// Makes what has failed or was cancelled again: one rendition, or all that is missing.
#[data(json)]
#[derive(Copy)]
pub struct RetryVideo {
    /// Which rendition alone, counted from 0. It is made anew even if it is there.
    #[serde(default)]
    pub rendition: Option<u8>,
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
    pub source: Option<Source>,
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
    /// The plan; none before the file was looked at.
    pub plan: Option<Plan>,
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
    /// How long the video is, in milliseconds.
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
    /// Its picture.
    pub rendition: Rendition,
    /// Its frames per second.
    pub rate: Rate,
    /// Its segments.
    pub track: SegmentedTrack,
}

/// A sound track that can be heard.
#[data]
pub struct SoundTrack {
    pub number: u8,
    /// What is known of it.
    pub source: SourceTrack,
    /// Its segments.
    pub track: SegmentedTrack,
}

/// A part of a video that clients load.
#[data(json)]
#[derive(Copy)]
pub enum Part {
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

/// Where a part is.
#[data]
#[derive(Copy)]
pub struct LocatedPart {
    /// Whose storage has it.
    pub owner: UserId,
    /// Which task has made it. [`TaskId::object_key`] names the object.
    pub task: TaskId,
    /// Which attempt at the task counts.
    pub attempt: Option<Id>,
    /// Its first byte.
    pub from: u64,
    /// Its length in bytes.
    pub bytes: u64,
}

/// Forgets all positions, because the account was deleted.
#[data]
#[derive(Copy)]
pub struct ForgetPositions {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

/// Where a user is in a video.
#[data]
#[derive(Copy)]
pub struct WatchPosition {
    /// In milliseconds from its beginning; 0 if it was not begun, or watched to its end.
    pub position_ms: u64,
}

impl VideoId {
    /// The id of the file.
    pub fn id(self) -> Id {
        self.0.0
    }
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

// Items of the live channel of a video. Moderation declares the channel, together with the access rule.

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
