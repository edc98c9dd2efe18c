//! Simulation workload: users who upload and delete videos, and workers who take the jobs of the tasks and report once,
//! twice, late or never. In the end each task has counted once, every video has ended, and deleted ones are gone.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::UserId;
use base::jobs::api::{Ending, Finish, FinishedJob, JobLease, QueuePartitionId, Take, TakenJobs};
use entity::Id;
use entity::setting::SettingValues;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::media::api::FileId;
use crate::videos::plan::{
    Previews, Rate, SegmentedTrack, SourceTrack, TaskId, VideoId, VideoSegmentSize, VideoSource,
    VideoTaskOutcome, VideoTaskOutput,
};
use crate::videos::video::{
    DeleteVideo, ListTasks, NoteTask, ReadTracks, ReadVideo, StartVideo, TaskList,
    TaskReportOutcome, TaskState, VideoJob, VideoState, VideoView, VideoWork, queue,
};

/// The owner of all videos. Their ids follow.
const OWNER: UserId = UserId(Id(15_000_000));

/// Segments of each video: a whole chunk, and one that ends earlier.
const CHUNKS: [usize; 2] = [3, 2];

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(VideosWorkload {
        clients: chance.within(2..=8).try_into().expect("a few"),
        videos_max: chance.within(1..=6).try_into().expect("a few"),
        promising: BTreeSet::new(),
        pending: PendingOperations::default(),
        held: BTreeMap::new(),
        videos: BTreeMap::new(),
    })
}

/// A client's request in flight.
#[derive(Clone, Debug)]
enum VideoClientAction {
    Starting(VideoId),
    Deleting(VideoId),
    Taking(QueuePartitionId),
    /// A task of a video that was known to be deleted, or was not.
    Reporting(VideoId, TaskId, bool),
    Finishing,
}

/// A job that a client has taken.
#[derive(Clone, Debug)]
struct HeldVideoJob {
    partition: QueuePartitionId,
    lease: JobLease,
    job: VideoJob,
    is_reported: bool,
}

/// Expected state of a video.
#[derive(Clone, Debug)]
struct VideoModel {
    started: OperationFate,
    deleted: Option<OperationFate>,
    /// The reports that were sent for each task, and may have counted.
    reported: BTreeSet<(TaskId, bool)>,
    /// Tasks of which a report has counted.
    counted: BTreeSet<TaskId>,
}

#[derive(Debug)]
struct VideosWorkload {
    clients: usize,
    videos_max: usize,
    /// Partitions that may have jobs.
    promising: BTreeSet<QueuePartitionId>,
    pending: PendingOperations<VideoClientAction>,
    held: BTreeMap<usize, Vec<HeldVideoJob>>,
    videos: BTreeMap<VideoId, VideoModel>,
}

impl VideosWorkload {
    fn start(&mut self, client: usize) -> Call {
        let video = VideoId(FileId(Id(OWNER.0.0 + 1 + self.videos.len() as u128)));
        let (reported, counted) = Default::default();
        let known =
            VideoModel { started: OperationFate::Unknown, deleted: None, reported, counted };
        self.videos.insert(video, known);
        self.pending.begin(client, VideoClientAction::Starting(video));
        Call::command(&video, &StartVideo { owner: OWNER })
    }

    fn delete(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        // Deletes only videos whose start was acknowledged: a late start would create the video again.
        let is_there = |it: &VideoModel| it.started == OperationFate::Done && it.deleted.is_none();
        let there = self.videos.iter_mut().filter(|(_, it)| is_there(it));
        let mut there: Vec<_> = there.collect();
        let at = usize::try_from(chance.below(there.len() as u64 + 1)).expect("a few");
        let (video, known) = there.get_mut(at)?;
        known.deleted = Some(OperationFate::Unknown);
        self.pending.begin(client, VideoClientAction::Deleting(**video));
        Some(Call::command(*video, &DeleteVideo {}))
    }

    fn take(&mut self, client: usize, chance: &mut Rng) -> Call {
        if self.promising.is_empty() {
            self.promising.extend(queue().partitions());
        }
        let partitions: Vec<QueuePartitionId> = self.promising.iter().cloned().collect();
        let partition = chance.pick(&partitions).clone();
        self.pending.begin(client, VideoClientAction::Taking(partition.clone()));
        let take = Take { limit: 3, lease_seconds: Some(2), worker: None, is_group_whole: false };
        Call::command(&partition, &take)
    }

    /// A worker reports, reports again, completes its job, or vanishes.
    fn work(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let mut held = self.held.get_mut(&client)?.pop()?;
        let fate = chance.below(10);
        match held.job.work {
            _ if fate == 0 => None,
            VideoWork::Task(task) if !held.is_reported => {
                held.is_reported = true;
                let video = held.job.video;
                self.held.entry(client).or_default().push(held);
                Some(self.report(client, video, task, chance))
            }
            VideoWork::Task(task) if fate < 3 => {
                Some(self.report(client, held.job.video, task, chance))
            }
            VideoWork::Task(_) | VideoWork::Delete => {
                self.pending.begin(client, VideoClientAction::Finishing);
                let (lease, ending) = (held.lease, Ending::Done);
                let jobs = vec![FinishedJob { lease, ending, checkpoint: None }];
                Some(Call::command(&held.partition, &Finish { jobs }))
            }
        }
    }

    fn report(&mut self, client: usize, video: VideoId, task: TaskId, chance: &mut Rng) -> Call {
        let known = self.known(video);
        let has_failed = chance.hits(Probability(30_000));
        known.reported.insert((task, has_failed));
        let is_deleted = known.deleted == Some(OperationFate::Done);
        self.pending.begin(client, VideoClientAction::Reporting(video, task, is_deleted));
        let outcome =
            if has_failed { VideoTaskOutcome::Failed("no".to_owned()) } else { outcome(task) };
        let node = client.try_into().expect("a few");
        Call::command(&video, &NoteTask { task, node, outcome, attempt: None })
    }
}

impl Workload for VideosWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        if let Some(call) = self.work(client, chance) {
            return Some(call);
        }
        if self.videos.len() < self.videos_max && chance.hits(Probability(200_000)) {
            return Some(self.start(client));
        }
        if chance.hits(Probability(20_000))
            && let Some(call) = self.delete(client, chance)
        {
            return Some(call);
        }
        Some(self.take(client, chance))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let action = self.pending.end(client);
        let fate = OperationFate::of(done);
        holds(fate != OperationFate::Refused, || format!("{action:?} is refused"))?;
        match action {
            VideoClientAction::Starting(video) => self.known(video).started = fate,
            VideoClientAction::Deleting(video) => self.known(video).deleted = Some(fate),
            VideoClientAction::Taking(partition) => {
                let jobs = done.reply::<TakenJobs>().map_or(Vec::new(), |it| it.jobs);
                if jobs.is_empty() {
                    self.promising.remove(&partition);
                }
                for taken in jobs {
                    let job = serde_json::from_str(&taken.payload).map_err(|it| it.to_string())?;
                    let (partition, lease) = (partition.clone(), taken.lease);
                    let held = HeldVideoJob { partition, lease, job, is_reported: false };
                    self.held.entry(client).or_default().push(held);
                }
            }
            VideoClientAction::Reporting(video, task, was_deleted) => match done
                .reply::<TaskReportOutcome>()
            {
                Some(TaskReportOutcome::Taken) => {
                    holds(!was_deleted, || format!("{task:?} counts, and {video} was deleted"))?;
                    self.known(video).counted.insert(task);
                    // A counted report may enqueue further tasks.
                    self.promising.clear();
                }
                Some(TaskReportOutcome::Obsolete) | None => {}
                Some(TaskReportOutcome::OtherEncoder) => {
                    return Err(format!("{task:?} of {video} should fit: there is one encoder"));
                }
            },
            VideoClientAction::Finishing => {}
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for (video, known) in &self.videos {
            check_video(*video, known, view).under(video)?;
        }
        Ok(())
    }
}

impl VideosWorkload {
    fn known(&mut self, video: VideoId) -> &mut VideoModel {
        self.videos.get_mut(&video).expect("it was started before")
    }
}

fn check_video(
    video: VideoId,
    known: &VideoModel,
    view: &mut SettledWorld<'_>,
) -> Result<(), String> {
    let Ok(found) = view.ask_or_refusal(&video, &ReadVideo {})? else {
        let may_be_gone = known.started != OperationFate::Done || known.deleted.is_some();
        return holds(may_be_gone, || format!("{video} is lost: {known:?}"));
    };
    holds(known.deleted != Some(OperationFate::Done), || {
        format!("{video} was deleted, and is there")
    })?;
    let is_under_way = matches!(found.state, VideoState::Waiting | VideoState::Processing);
    holds(!is_under_way || !view.is_at_rest(), || format!("{video} never ends: {found:?}"))?;

    let TaskList { tasks } = view.ask(&video, &ListTasks {})?;
    let mut done = BTreeSet::new();
    for it in &tasks {
        let (may_be, is_counted) = match it.state {
            TaskState::Done => {
                done.insert(it.task);
                (known.reported.contains(&(it.task, false)), true)
            }
            TaskState::Failed => (true, known.reported.contains(&(it.task, true))),
            TaskState::Waiting | TaskState::Enqueued => (true, false),
        };
        holds(may_be && (is_counted || !known.counted.contains(&it.task)), || {
            format!("{it:?} of {video}, of which is known: {known:?}")
        })?;
    }
    let counts = (found.tasks_done as usize, found.tasks as usize);
    holds(counts == (done.len(), tasks.len()), || {
        format!("{video} has {} of {} tasks done: {found:?}", done.len(), tasks.len())
    })?;
    check_tracks(&found, &done, view)
}

/// A rendition can be watched when all its chunks are there, and has each segment once.
fn check_tracks(
    found: &VideoView,
    done: &BTreeSet<TaskId>,
    view: &mut SettledWorld<'_>,
) -> Result<(), String> {
    let video = found.video;
    let is_whole =
        |it: &u8| (0..).take(CHUNKS.len()).all(|at| done.contains(&TaskId::Encode(*it, at)));
    let whole: Vec<u8> = (0..2).filter(is_whole).collect();
    holds(found.renditions.len() == whole.len(), || format!("{whole:?} are whole: {found:?}"))?;
    if !found.is_playable {
        return Ok(());
    }
    let tracks = view.ask(&video, &ReadTracks {})?;
    let numbers: Vec<u8> = tracks.renditions.iter().map(|it| it.number).collect();
    holds(numbers == whole, || format!("{video} shows {numbers:?}, and {whole:?} are whole"))?;
    let count = CHUNKS.iter().sum::<usize>();
    let is_right = tracks.renditions.iter().all(|it| it.track.segments.len() == count);
    holds(is_right, || format!("{video} has segments twice, or not all: {tracks:?}"))
}

/// The outcome that a simulated worker reports for a task.
fn outcome(task: TaskId) -> VideoTaskOutcome {
    let track = |segments: usize| {
        let (codec, segment) =
            ("avc1.64001e".to_owned(), VideoSegmentSize { bytes: 1_000, ticks: 100 });
        let (timescale, header_digest, header_bytes, starts_at) = (25, [1; 16], 700, 25);
        let segments = vec![segment; segments];
        VideoTaskOutput::Track(SegmentedTrack {
            codec,
            timescale,
            header_digest,
            header_bytes,
            starts_at,
            segments,
        })
    };
    VideoTaskOutcome::Made(match task {
        TaskId::Probe => return VideoTaskOutcome::Probed(source()),
        TaskId::Pictures => {
            let (bytes, count, columns) = (9_000, 10, 5);
            let (width, height, period_ms) = (160, 90, 2_000);
            let previews = Previews { bytes, count, columns, width, height, period_ms };
            VideoTaskOutput::Pictures { poster_bytes: 5_000, previews }
        }
        TaskId::Sound(_) => track(CHUNKS.iter().sum()),
        TaskId::Encode(_, chunk) => track(CHUNKS[usize::from(chunk)]),
        TaskId::Captions(_) => VideoTaskOutput::Captions { bytes: 100 },
    })
}

/// 20 seconds, which get two renditions of two chunks.
fn source() -> VideoSource {
    let track = SourceTrack { stream: 1, language: None, title: None };
    VideoSource {
        duration_ms: 20_000,
        width: 854,
        height: 480,
        rate: Rate { frames: 25, seconds: 1 },
        is_hdr: false,
        sounds: vec![track],
        captions: Vec::new(),
    }
}
