//! Frame rates: one constant rate for each file, whatever its time stamps are.

use ffmpeg_next::Rational;
use ffmpeg_next::format::stream::Stream;
use transcode::Rate;

/// Rates that players and encoders meet every day, the slowest first. None is higher: few people see a difference, and
/// every frame costs.
const USUAL: [Rate; 12] = [
    rate(10, 1),
    rate(12, 1),
    rate(15, 1),
    rate(20, 1),
    rate(24_000, 1_001),
    rate(24, 1),
    rate(25, 1),
    rate(30_000, 1_001),
    rate(30, 1),
    rate(50, 1),
    rate(60_000, 1_001),
    rate(60, 1),
];

/// How far a rate may be from a usual one that is meant: a hundredth.
const DEVIATION_MAX: f64 = 0.01;

const fn rate(frames: u32, seconds: u32) -> Rate {
    Rate { frames, seconds }
}

/// The rate that fits a track.
pub(crate) fn of_stream(stream: &Stream<'_>) -> Rate {
    fitting(per_second(stream.avg_frame_rate()), per_second(stream.rate()))
}

/// The length of a frame, in seconds.
pub(crate) fn frame_length(rate: Rate) -> Rational {
    let number = |it| i32::try_from(it).unwrap_or(i32::MAX);
    Rational(number(rate.seconds), number(rate.frames))
}

/// The usual rate for a track that has `average` frames per second, and would have `densest` if all followed each other
/// like the nearest two do. What is not known is 0.
fn fitting(average: f64, densest: f64) -> Rate {
    let [average, densest] = [average, densest].map(halved);
    let is_known = average > 0.0;
    let meant = near(average).or_else(|| near(densest));
    let next = || USUAL.into_iter().find(|it| is_known && frames_per_second(*it) >= average);
    meant.or_else(next).unwrap_or(rate(30, 1))
}

/// Leaves out every other frame until there are few enough.
fn halved(mut frames: f64) -> f64 {
    let most = frames_per_second(USUAL[USUAL.len() - 1]);
    while frames.is_finite() && frames > most * (1.0 + DEVIATION_MAX) {
        frames /= 2.0;
    }
    frames
}

fn near(frames: f64) -> Option<Rate> {
    let distance = |it: &Rate| (frames_per_second(*it) - frames).abs() / frames_per_second(*it);
    let nearest = USUAL.into_iter().min_by(|a, b| distance(a).total_cmp(&distance(b)))?;
    (distance(&nearest) <= DEVIATION_MAX).then_some(nearest)
}

fn per_second(rate: Rational) -> f64 {
    if rate.denominator() == 0 { 0.0 } else { f64::from(rate) }
}

fn frames_per_second(rate: Rate) -> f64 {
    f64::from(rate.frames) / f64::from(rate.seconds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_gets_a_usual_rate() {
        let cases = [
            (30.0, 30.0, rate(30, 1)),
            (29.97, 29.97, rate(30_000, 1_001)),
            (23.976, 24.0, rate(24_000, 1_001)),
            (24.0, 24.0, rate(24, 1)),
            (119.88, 119.88, rate(60_000, 1_001)),
            (100.0, 100.0, rate(50, 1)),
            (240.0, 240.0, rate(60, 1)),
            // Recorded screens and phones: frames come when there is something new.
            (22.5, 30.0, rate(30, 1)),
            (13.2, 90_000.0, rate(15, 1)),
            (1.0, 1.0, rate(10, 1)),
            (0.0, 25.0, rate(25, 1)),
            (0.0, 0.0, rate(30, 1)),
        ];
        for (average, densest, expected) in cases {
            assert_eq!(fitting(average, densest), expected, "{average} {densest}");
        }
    }
}
