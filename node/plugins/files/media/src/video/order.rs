//! Orders: the work of a process for a task, and the limits that follow from the length of its input.

use std::time::Duration;

use files::videos::api::{EncodingPlan, Rate, SEGMENT_SECONDS, TaskId, frames_of_chunk};
use transcode::{EncodeOrder, PicturesOrder, SoundOrder, TranscodeOrder};

/// Base of a process's timeout, to which the time for the video's length is added.
const TIMEOUT_MIN: Duration = Duration::from_mins(2);

/// Upper bound of a process's timeout, however long the video is.
pub(crate) const TIMEOUT_MAX: Duration = Duration::from_hours(4);

/// How much longer than a chunk its encoding may take. On a processor that has nothing else to do it takes about as long
/// for the largest rendition.
const ENCODING_FACTOR: u32 = 30;

/// How much longer than a video it may take to read all of it, as pictures and sound need.
const READING_FACTOR: u32 = 4;

/// Base of a task's output limit, in bytes, to which its own allowance is added.
const WRITTEN_BYTES_MIN: u64 = 8 << 20;

/// Most bytes per second of a sound track: twice what it is encoded with.
const SOUND_BYTES_PER_SECOND: u64 = 32 << 10;

/// Longer side of the poster, in pixels, unless the video is smaller.
const POSTER_PIXELS: u32 = 1_280;

/// Longer side of each picture for the time line, in pixels.
const PREVIEW_PIXELS: u32 = 160;

/// Most pictures for the time line.
const PREVIEWS_MAX: u64 = 400;

/// Pictures for the time line in a row.
const PREVIEW_COLUMNS: u32 = 20;

/// Least time between two pictures for the time line, in milliseconds.
const PREVIEW_PERIOD_MS: u64 = 2_000;

/// An order with its limits.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct LimitedOrder {
    pub(crate) order: TranscodeOrder,
    /// Timeout of the process.
    pub(crate) timeout: Duration,
    /// Most bytes that the process may write.
    pub(crate) bytes_max: u64,
}

/// The order for a task. None if the plan has no such task.
pub(crate) fn order(task: TaskId, plan: Option<&EncodingPlan>) -> Option<LimitedOrder> {
    if task == TaskId::Probe {
        return Some(LimitedOrder {
            order: TranscodeOrder::Probe,
            timeout: TIMEOUT_MIN,
            bytes_max: 0,
        });
    }
    let plan = plan?;
    let whole = Duration::from_millis(plan.source.duration_ms);
    let reading = whole * READING_FACTOR;
    let limited = |order, duration: Duration, bytes| LimitedOrder {
        order,
        timeout: (TIMEOUT_MIN + duration).min(TIMEOUT_MAX),
        bytes_max: WRITTEN_BYTES_MIN + bytes,
    };
    Some(match task {
        TaskId::Probe => return None,
        TaskId::Pictures => limited(TranscodeOrder::Pictures(pictures(plan)), reading, 0),
        TaskId::Sound(track) => {
            let stream = plan.source.sounds.get(usize::from(track))?.stream;
            let order = SoundOrder { stream, segment_seconds: SEGMENT_SECONDS };
            limited(TranscodeOrder::Sound(order), reading, whole.as_secs() * SOUND_BYTES_PER_SECOND)
        }
        TaskId::Encode(rendition, chunk) => {
            let order = encoding(plan, rendition, chunk)?;
            let duration = chunk_duration(plan);
            // Twice what the encoder is allowed over some seconds.
            let bytes = duration.as_secs() * u64::from(order.bits_per_second_max) / 8 * 2;
            limited(TranscodeOrder::Encode(order), duration * ENCODING_FACTOR, bytes)
        }
        TaskId::Captions(track) => {
            let stream = plan.source.captions.get(usize::from(track))?.stream;
            limited(TranscodeOrder::Captions { stream }, reading, 0)
        }
    })
}

/// One order for an order and those that encode the same frames in other sizes, and how long it may take.
pub(crate) fn together(first: &LimitedOrder, later: &[LimitedOrder]) -> (TranscodeOrder, Duration) {
    if later.is_empty() {
        return (first.order.clone(), first.timeout);
    }
    let all = || [first].into_iter().chain(later);
    let sizes = all()
        .filter_map(|it| if let TranscodeOrder::Encode(it) = it.order { Some(it) } else { None });
    let timeout: Duration = all().map(|it| it.timeout).sum();
    (TranscodeOrder::EncodeAll(sizes.collect()), timeout.min(TIMEOUT_MAX))
}

fn encoding(plan: &EncodingPlan, rendition: u8, chunk: u16) -> Option<EncodeOrder> {
    let rendition = plan.renditions.get(usize::from(rendition))?;
    let (from_frame, to_frame) = (chunk < plan.chunks).then(|| frames_of_chunk(plan, chunk))?;
    let Rate { frames, seconds } = plan.source.rate;
    Some(EncodeOrder {
        width: rendition.width,
        height: rendition.height,
        rate: transcode::FrameRate { frames, seconds },
        is_hdr: plan.source.is_hdr,
        bits_per_second_max: rendition.bits_per_second_max,
        segment_frames: plan.segment_frames,
        from_frame,
        to_frame,
    })
}

/// How long a chunk is at most, in whole seconds.
fn chunk_duration(plan: &EncodingPlan) -> Duration {
    let frames = u64::from(plan.segment_frames) * u64::from(plan.chunk_segments);
    let Rate { frames: per, seconds } = plan.source.rate;
    Duration::from_secs((frames * u64::from(seconds)).div_ceil(per.max(1).into()))
}

fn pictures(plan: &EncodingPlan) -> PicturesOrder {
    let duration_ms = plan.source.duration_ms;
    let period_ms = duration_ms.div_ceil(PREVIEWS_MAX).max(PREVIEW_PERIOD_MS);
    let count = u32::try_from(duration_ms.div_ceil(period_ms)).unwrap_or(u32::MAX).max(1);
    let (poster_width, poster_height) = within(plan, POSTER_PIXELS);
    let (preview_width, preview_height) = within(plan, PREVIEW_PIXELS);
    PicturesOrder {
        poster_width,
        poster_height,
        is_hdr: plan.source.is_hdr,
        preview_width,
        preview_height,
        period_ms: u32::try_from(period_ms).unwrap_or(u32::MAX),
        count,
        columns: count.min(PREVIEW_COLUMNS),
    }
}

/// The size of the picture if no side is longer than `side_max` pixels. It is even, and not
/// enlarged.
fn within(plan: &EncodingPlan, side_max: u32) -> (u32, u32) {
    let (width, height) = (plan.source.width, plan.source.height);
    let longer = width.max(height).max(1);
    let side = longer.min(side_max);
    let scaled = |it: u32| {
        let pixels = u64::from(it) * u64::from(side) / u64::from(longer);
        (u32::try_from(pixels).unwrap_or(u32::MAX) & !1).max(2)
    };
    (scaled(width), scaled(height))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::video::outcome::tests::source;

    #[test]
    fn orders_follow_from_the_plan() {
        let plan = EncodingPlan::of(source(60_000));
        let frames = |task| match order(task, Some(&plan)).map(|it| it.order) {
            Some(TranscodeOrder::Encode(it)) => {
                Some((it.width, it.height, it.from_frame, it.to_frame))
            }
            Some(_) | None => None,
        };
        assert_eq!(frames(TaskId::Encode(0, 0)), Some((640, 360, 0, Some(360))));
        assert_eq!(frames(TaskId::Encode(2, 4)), Some((1_280, 720, 1_440, None)));
        for missing in [TaskId::Encode(3, 0), TaskId::Encode(0, 5), TaskId::Captions(0)] {
            assert_eq!(order(missing, Some(&plan)), None, "{missing:?}");
        }
        assert_eq!(order(TaskId::Sound(0), None), None);
        assert!(order(TaskId::Probe, None).is_some());
    }

    #[test]
    fn limits_grow_with_what_is_read() {
        let limits = |task, seconds: u64| {
            let limited = order(task, Some(&EncodingPlan::of(source(seconds * 1_000)))).unwrap();
            (limited.timeout.as_secs(), limited.bytes_max >> 20)
        };
        assert_eq!(limits(TaskId::Probe, 60), (120, 0));
        assert_eq!(limits(TaskId::Encode(0, 0), 60), (480, 10));
        assert_eq!(limits(TaskId::Encode(0, 0), 14_400), (2_280, 23));
        assert_eq!(limits(TaskId::Sound(0), 60), (360, 9));
        assert_eq!(limits(TaskId::Sound(0), 14_400), (14_400, 458));
    }

    #[test]
    fn pictures_are_neither_many_nor_enlarged() {
        for (duration_ms, count, columns) in
            [(1, 1, 1), (60_000, 30, 20), (800_000, 400, 20), (14_400_000, 400, 20)]
        {
            let order = pictures(&EncodingPlan::of(source(duration_ms)));
            assert_eq!((order.count, order.columns), (count, columns), "{duration_ms}");
            assert_eq!((order.preview_width, order.preview_height), (160, 90));
            assert_eq!((order.poster_width, order.poster_height), (1_280, 720));
        }
    }
}
