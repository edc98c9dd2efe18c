//! Pictures for the time line of a player, as `WebVTT`: each cue names a part of `previews.jpg`.

use std::fmt::Write;

use files::videos::api::Previews;

/// The cues of a video of this length. The last picture lasts until its end.
pub(crate) fn cues(previews: &Previews, duration_ms: u64) -> String {
    let mut text = "WEBVTT\n".to_owned();
    let Previews { count, columns, width, height, period_ms, .. } = *previews;
    for at in 0..count {
        let from = u64::from(at) * u64::from(period_ms);
        let next = from + u64::from(period_ms);
        let to = if at + 1 == count { duration_ms.max(from + 1) } else { next };
        let (column, row) = (at % columns.max(1), at / columns.max(1));
        let (x, y) = (u32::from(column) * u32::from(width), u32::from(row) * u32::from(height));
        let (from, to) = (time(from), time(to));
        writeln!(text, "\n{from} --> {to}\npreviews.jpg#xywh={x},{y},{width},{height}")
            .expect("memory takes all");
    }
    text
}

/// A time as cues have it.
fn time(ms: u64) -> String {
    let (hours, minutes) = (ms / 3_600_000, ms / 60_000 % 60);
    format!("{hours:02}:{minutes:02}:{:02}.{:03}", ms / 1_000 % 60, ms % 1_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pictures_stand_in_rows() {
        let previews = Previews {
            bytes: 1,
            count: 3,
            columns: 2,
            width: 160,
            height: 90,
            period_ms: 1_500_500,
        };
        let expected = "WEBVTT\n\
            \n00:00:00.000 --> 00:25:00.500\npreviews.jpg#xywh=0,0,160,90\n\
            \n00:25:00.500 --> 00:50:01.000\npreviews.jpg#xywh=160,0,160,90\n\
            \n00:50:01.000 --> 01:00:00.007\npreviews.jpg#xywh=0,90,160,90\n";
        assert_eq!(cues(&previews, 3_600_007), expected);
        // Cues that end before they begin are none.
        assert!(
            cues(&previews, 5)
                .ends_with("00:50:01.000 --> 00:50:01.001\npreviews.jpg#xywh=0,90,160,90\n")
        );
        assert_eq!(cues(&Previews { count: 0, columns: 0, ..previews }, 5), "WEBVTT\n");
    }
}
