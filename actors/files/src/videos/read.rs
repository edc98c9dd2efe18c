//! Video entity: queries, for people, for workers, and for the gateway.

use std::collections::BTreeMap;

use entity::Answer;
use entity::limits::SCAN_ROWS_MAX;

use crate::videos::api::{
    ListTasks, LocatePart, LocatedPart, Made, Part, Plan, PlannedTask, ReadPlan, ReadTracks,
    ReadVideo, Rendition, SegmentedTrack, SoundTrack, TaskId, TaskList, TaskState, TaskView,
    TrackList, UnknownVideoError, VideoTrack, VideoView,
};
use crate::videos::plan::CHUNKS_MAX;
use crate::videos::video::{Attempts, Cx, Details, Plans, Results, Tasks, Video, Waiting};

impl Answer<ReadVideo> for Video {
    fn answer(&self, _: ReadVideo, cx: &Cx<'_>) -> Result<VideoView, UnknownVideoError> {
        Ok(self.known()?.view(cx))
    }
}

impl Answer<ReadPlan> for Video {
    fn answer(&self, asked: ReadPlan, cx: &Cx<'_>) -> Result<PlannedTask, UnknownVideoError> {
        self.known()?;
        let begun = cx.get::<Tasks>(&asked.task);
        let is_wanted = begun.is_some_and(|it| it.state == TaskState::Enqueued);
        Ok(PlannedTask { is_wanted, plan: cx.get::<Plans>(&()) })
    }
}

impl Answer<ListTasks> for Video {
    fn answer(&self, _: ListTasks, cx: &Cx<'_>) -> Result<TaskList, UnknownVideoError> {
        let video = self.known()?;
        if !video.is_of(cx.caller()) {
            return Err(UnknownVideoError::Unknown);
        }
        let begun = BTreeMap::from_iter(cx.scan_all::<Tasks>(SCAN_ROWS_MAX));
        let waiting = BTreeMap::from_iter(cx.scan_all::<Waiting>(SCAN_ROWS_MAX));
        let planned = cx.get::<Plans>(&()).map_or(Vec::new(), |it| it.tasks());
        let tasks = [TaskId::Probe].into_iter().chain(planned).map(|task| match begun.get(&task) {
            Some(begun) => TaskView { task, state: begun.state, node: begun.node },
            None if waiting.contains_key(&task) => {
                TaskView { task, state: TaskState::Waiting, node: None }
            }
            // Given up with its rendition, or with the video.
            None => TaskView { task, state: TaskState::Failed, node: None },
        });
        Ok(TaskList { tasks: tasks.collect() })
    }
}

impl Answer<ReadTracks> for Video {
    fn answer(&self, _: ReadTracks, cx: &Cx<'_>) -> Result<TrackList, UnknownVideoError> {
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
                if let Some(Made::Track(track)) = cx.get::<Results>(&TaskId::Sound(number)) {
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
}

impl Answer<LocatePart> for Video {
    fn answer(&self, asked: LocatePart, cx: &Cx<'_>) -> Result<LocatedPart, UnknownVideoError> {
        let owner = self.known()?.owner;
        let (task, segment) = match asked.part {
            Part::VideoHeader(rendition) => (TaskId::Encode(rendition, 0), None),
            Part::VideoSegment(rendition, number) => {
                let plan = cx.get::<Plans>(&()).ok_or(UnknownVideoError::Unknown)?;
                let (chunk, segment) = chunk_of(&plan, number);
                (TaskId::Encode(rendition, chunk), Some(segment))
            }
            Part::SoundHeader(track) => (TaskId::Sound(track), None),
            Part::SoundSegment(track, number) => (TaskId::Sound(track), Some(number)),
            Part::Captions(track) => (TaskId::Captions(track), None),
            Part::Poster | Part::Previews => (TaskId::Pictures, None),
        };
        let made = cx.get::<Results>(&task).ok_or(UnknownVideoError::Unknown)?;
        let (from, bytes) = match (made, segment) {
            (Made::Track(track), None) => (0, track.header_bytes),
            (Made::Track(track), Some(number)) => {
                track.locate(number).ok_or(UnknownVideoError::Unknown)?
            }
            (Made::Pictures { poster_bytes, previews }, _) if asked.part == Part::Previews => {
                (poster_bytes.into(), previews.bytes)
            }
            (Made::Pictures { poster_bytes: bytes, .. } | Made::Captions { bytes }, _) => {
                (0, bytes)
            }
        };
        let attempt = cx.get::<Attempts>(&task);
        Ok(LocatedPart { owner, task, attempt, from, bytes: bytes.into() })
    }
}

/// The chunk that has a segment, and the segment's number there. All chunks but the last have the same number of segments;
/// a file that ends before its stated length has no more behind its end.
fn chunk_of(plan: &Plan, segment: u32) -> (u16, u32) {
    let last = plan.chunks.saturating_sub(1);
    let chunk = u16::try_from(segment / plan.chunk_segments).unwrap_or(last).min(last);
    (chunk, segment - u32::from(chunk) * plan.chunk_segments)
}

/// The chunks of a rendition as one track.
fn joined(rendition: u8, cx: &Cx<'_>) -> Option<SegmentedTrack> {
    let rows = cx.scan::<Results>(&TaskId::Encode(rendition, 0), CHUNKS_MAX.into());
    let mut chunks = rows.into_iter().filter_map(|(task, made)| match (task, made) {
        (TaskId::Encode(of, _), Made::Track(track)) if of == rendition => Some(track),
        (_, Made::Track(_) | Made::Pictures { .. } | Made::Captions { .. }) => None,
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

impl Video {
    fn known(&self) -> Result<&Details, UnknownVideoError> {
        self.details.as_deref().ok_or(UnknownVideoError::Unknown)
    }
}

impl Details {
    /// The renditions that are whole, with their numbers.
    fn whole(&self, plan: &Plan) -> impl Iterator<Item = (u8, Rendition)> {
        let all = (0..).zip(&plan.renditions).zip(&self.renditions);
        all.filter(|(_, it)| it.is_whole()).map(|((number, rendition), _)| (number, *rendition))
    }

    /// The video as clients see it.
    pub(super) fn view(&self, cx: &Cx<'_>) -> VideoView {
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
                Made::Pictures { previews, .. } => Some(previews),
                Made::Track(_) | Made::Captions { .. } => None,
            }),
            views: self.views,
            created_at: self.created_at,
        }
    }
}
