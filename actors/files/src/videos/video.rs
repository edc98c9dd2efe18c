//! Video entity: enqueues the tasks of one video, and counts what workers report.

use base::accounts::api::UserId;
use base::jobs::api::{JobId, NewJob, Priority};
use entity::registry::{Items, Rows};
use entity::{Context, Entity, Handle, Id, Never, Stream, Table, Time, data};

use crate::videos::api::{
    Made, NoteTask, Outcome, PROGRESS_MAX, Plan, REASON_BYTES_MAX, StartVideo, TASKS_AT_ONCE,
    TRACKS_MAX, TaskId, TaskNoted, TaskState, VideoEnded, VideoId, VideoJob, VideoPlayable,
    VideoState, Videos, Work, queue,
};
use crate::videos::channel::VideoProgress;
use crate::videos::rendering::Rendering;
use crate::videos::viewers::Viewers;

/// A video; nothing for a file that is none, or was deleted.
#[data]
#[derive(Default)]
pub struct Video {
    pub(super) details: Option<Box<Details>>,
}

/// How far a video is.
#[data]
pub struct Details {
    pub(super) owner: UserId,
    pub(super) created_at: Time,
    pub(super) state: VideoState,
    /// What failed, or was left out.
    pub(super) reason: Option<String>,
    /// All tasks, how many of them are done, and how many are in the queue or run.
    pub(super) tasks: u32,
    pub(super) tasks_done: u32,
    pub(super) tasks_enqueued: u32,
    /// How often tasks were made anew. Tells jobs of the same task apart.
    pub(super) round: u16,
    /// The smallest first; none before the file was looked at.
    pub(super) renditions: Vec<Rendering>,
    /// A bit for each sound track without which the video is not shown yet.
    pub(super) sounds_missing: u8,
    /// Whether it was told that the video can be watched.
    pub(super) was_playable: bool,
    /// When the last task was reported.
    pub(super) reported_at: Time,
    /// Whether a wake-up will look at that.
    pub(super) is_guarded: bool,
    pub(super) views: u64,
}

impl Entity for Video {
    type Kind = Videos;
    type Tables = (
        Rows<Plans>,
        Rows<Waiting>,
        Rows<Tasks>,
        Rows<Results>,
        Rows<Viewers>,
        Items<Changes>,
        Rows<Attempts>,
        Rows<Retention>,
    );
}

/// The plan, once the file was looked at.
pub enum Plans {}

impl Table for Plans {
    const NAME: &'static str = "plan";
    const TAG: u8 = 1;
    type Key = ();
    type Row = Plan;
}

/// Tasks that are to be enqueued, the next one first.
pub enum Waiting {}

impl Table for Waiting {
    const NAME: &'static str = "waiting";
    const TAG: u8 = 2;
    type Key = TaskId;
    type Row = ();
}

/// Tasks that were enqueued, and what became of them.
pub enum Tasks {}

impl Table for Tasks {
    const NAME: &'static str = "tasks";
    const TAG: u8 = 3;
    type Key = TaskId;
    type Row = BegunTask;
}

/// Outputs of the tasks.
pub enum Results {}

impl Table for Results {
    const NAME: &'static str = "results";
    const TAG: u8 = 4;
    type Key = TaskId;
    type Row = Made;
}

/// How far the video was lately.
pub enum Changes {}

impl Stream for Changes {
    const NAME: &'static str = "changes";
    const TAG: u8 = 6;
    const ITEMS_MAX: u64 = PROGRESS_MAX;
    type Item = VideoProgress;
}

/// The latest attempt at each task that has counted. It stays when the task is made anew: its worker deletes the objects of
/// earlier attempts, so none of those may count later.
pub enum Attempts {}

impl Table for Attempts {
    const NAME: &'static str = "attempts";
    const TAG: u8 = 7;
    type Key = TaskId;
    type Row = Id;
}

/// One row while the video is the evidence of a report.
pub enum Retention {}

impl Table for Retention {
    const NAME: &'static str = "retention";
    const TAG: u8 = 8;
    type Key = ();
    type Row = ();
}

/// A task that was enqueued.
#[data]
#[derive(Copy)]
pub struct BegunTask {
    /// Never [`TaskState::Waiting`].
    pub(super) state: TaskState,
    /// Number of the node that has reported it.
    pub(super) node: Option<u32>,
}

pub(super) type Cx<'a> = Context<'a, Video>;

impl Handle<StartVideo> for Video {
    fn handle(&mut self, start: StartVideo, cx: &mut Cx<'_>) -> Result<(), Never> {
        if self.details.is_some() {
            return Ok(());
        }
        let mut video = Details::new(start.owner, cx.now());
        cx.put::<Waiting>(&TaskId::Probe, &());
        video.go_on(cx);
        self.details = Some(Box::new(video));
        Ok(())
    }
}

impl Handle<NoteTask> for Video {
    fn handle(&mut self, note: NoteTask, cx: &mut Cx<'_>) -> Result<TaskNoted, Never> {
        let NoteTask { task, node, outcome, attempt } = note;
        let Some(video) = &mut self.details else { return Ok(TaskNoted::Obsolete) };
        let counted = cx.get::<Attempts>(&task);
        let begun = cx.get::<Tasks>(&task).map(|it| it.state);
        match begun {
            Some(TaskState::Enqueued) if attempt.is_none() || attempt > counted => {}
            // It was made before its turn, together with another rendition.
            None if attempt > counted && cx.get::<Waiting>(&task).is_some() => {}
            Some(TaskState::Done | TaskState::Failed)
                if attempt.is_none() || attempt == counted =>
            {
                return Ok(TaskNoted::Taken);
            }
            Some(_) | None => return Ok(TaskNoted::Obsolete),
        }
        if !video.fits(task, &outcome, cx) {
            return Ok(TaskNoted::OtherEncoder);
        }

        if begun.is_some() {
            video.tasks_enqueued -= 1;
        } else {
            cx.remove::<Waiting>(&task);
        }
        video.reported_at = cx.now();
        let kept = video.keep(task, outcome, cx);
        let state = if kept.is_ok() { TaskState::Done } else { TaskState::Failed };
        cx.put::<Tasks>(&task, &BegunTask { state, node: Some(node) });
        if let Some(attempt) = attempt {
            cx.put::<Attempts>(&task, &attempt);
        }
        match kept {
            Ok(()) => video.tasks_done += 1,
            Err(reason) => video.fail(task, reason, cx),
        }

        video.go_on(cx);
        Ok(TaskNoted::Taken)
    }
}

impl Details {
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
    pub(super) fn is_under_way(&self) -> bool {
        match self.state {
            VideoState::Waiting | VideoState::Processing => true,
            VideoState::Ready | VideoState::Failed | VideoState::Cancelled => false,
        }
    }

    /// Whether one rendition is whole, and every sound track that has not failed.
    pub(super) fn is_playable(&self) -> bool {
        self.sounds_missing == 0 && self.renditions.iter().any(Rendering::is_whole)
    }

    /// Keeps what a task has made, or says why it has failed.
    fn keep(&mut self, task: TaskId, outcome: Outcome, cx: &mut Cx<'_>) -> Result<(), String> {
        match (task, outcome) {
            (TaskId::Probe, Outcome::Probed(source)) => {
                if source.sounds.len().max(source.captions.len()) > TRACKS_MAX {
                    let kept = format!("{TRACKS_MAX} sound tracks and {TRACKS_MAX} captions");
                    self.reason = Some(format!("Some tracks are left out: {kept} are kept."));
                }
                let plan = Plan::of(source.checked()?);
                self.begin(&plan, cx);
                cx.put::<Plans>(&(), &plan);
                return Ok(());
            }
            (TaskId::Encode(rendition, _), Outcome::Made(made @ Made::Track(_))) => {
                self.renditions[usize::from(rendition)].missing -= 1;
                cx.put::<Results>(&task, &made);
            }
            (TaskId::Sound(track), Outcome::Made(made @ Made::Track(_))) => {
                self.sounds_missing &= !(1 << track);
                cx.put::<Results>(&task, &made);
            }
            (TaskId::Pictures, Outcome::Made(made @ Made::Pictures { .. }))
            | (TaskId::Captions(_), Outcome::Made(made @ Made::Captions { .. })) => {
                cx.put::<Results>(&task, &made);
            }
            (_, Outcome::Failed(reason)) => return Err(reason),
            (_, Outcome::Probed(_) | Outcome::Made(_)) => {
                return Err("A worker has reported something else than it was to make.".to_owned());
            }
        }
        Ok(())
    }

    /// Has all tasks of the plan wait for their turn.
    fn begin(&mut self, plan: &Plan, cx: &mut Cx<'_>) {
        let tasks = plan.tasks();
        for task in &tasks {
            cx.put::<Waiting>(task, &());
            if let TaskId::Sound(track) = task {
                self.sounds_missing |= 1 << track;
            }
        }
        self.state = VideoState::Processing;
        self.tasks += u32::try_from(tasks.len()).expect("a plan has some hundred tasks");
        self.renditions = plan.renditions.iter().map(|_| Rendering::new(plan.chunks)).collect();
    }

    /// Leaves out what a failed task was needed for.
    fn fail(&mut self, task: TaskId, mut reason: String, cx: &mut Cx<'_>) {
        reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
        // What fails the video matters more than a track that is left out.
        if self.reason.is_none() || matches!(task, TaskId::Probe | TaskId::Encode(..)) {
            self.reason = Some(reason);
        }
        match task {
            TaskId::Encode(rendition, _) => self.give_up_rendition(rendition, cx),
            TaskId::Sound(track) => self.sounds_missing &= !(1 << track),
            TaskId::Probe | TaskId::Pictures | TaskId::Captions(_) => {}
        }
    }

    /// Enqueues the next tasks, as many as may be in the queue, and tells how far the video is. Without a task left, it
    /// has ended.
    pub(super) fn go_on(&mut self, cx: &mut Cx<'_>) {
        let free = TASKS_AT_ONCE.saturating_sub(self.tasks_enqueued as usize);
        let next = if free == 0 { Vec::new() } else { cx.scan_all::<Waiting>(free) };
        for (task, ()) in next {
            cx.remove::<Waiting>(&task);
            cx.put::<Tasks>(&task, &BegunTask { state: TaskState::Enqueued, node: None });
            self.tasks_enqueued += 1;
            self.enqueue(task, cx);
        }

        if self.is_playable() && !self.was_playable {
            self.was_playable = true;
            cx.publish(&VideoPlayable { owner: self.owner, video: cx.key() });
        }
        if self.tasks_enqueued == 0 {
            let is_ready = self.is_playable() && self.renditions.iter().all(Rendering::is_whole);
            let state = match self.reason {
                _ if is_ready => VideoState::Ready,
                Some(_) => VideoState::Failed,
                // The rest was not wanted any more.
                None => VideoState::Cancelled,
            };
            self.end(state, cx);
        } else {
            self.guard(cx);
            self.notify(cx);
        }
    }

    /// Nothing more is made of the video.
    pub(super) fn end(&mut self, state: VideoState, cx: &mut Cx<'_>) {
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
        let job = VideoJob { owner: self.owner, video, work: Work::Task(task) };
        let priority = match task {
            TaskId::Probe | TaskId::Pictures | TaskId::Sound(_) | TaskId::Encode(0, _) => {
                Priority::High
            }
            TaskId::Encode(..) | TaskId::Captions(_) => Priority::Normal,
        };
        let job = NewJob::new(job_id(video, self.round, task), &job);
        NewJob { priority, ..job }.enqueue_with(video.id(), cx, &queue());
    }
}

/// The job of a task: the same each time within a round. The lower half of a file's id is random, so no other video has it.
fn job_id(video: VideoId, round: u16, task: TaskId) -> JobId {
    let name = u128::from(round) << 32 | u128::from(task.place());
    JobId(Id(video.id().0 ^ name))
}
