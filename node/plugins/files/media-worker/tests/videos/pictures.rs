//! The poster, and the pictures for the time line.

use transcode::{PicturesOrder, TranscodeOrder, TranscodeReport, WrittenPictures};

use crate::rig::{Clip, decode, numbered, run};

const ORDER: PicturesOrder = PicturesOrder {
    poster_width: 320,
    poster_height: 192,
    is_hdr: false,
    preview_width: 80,
    preview_height: 48,
    period_ms: 1_000,
    count: 7,
    columns: 3,
};

#[test]
fn pictures_stand_side_by_side() {
    // It begins in black, because 0 has no digits.
    let arguments = format!("{} -c:v libx264 -g 1000", numbered("30", 7));
    let Some(clip) = Clip::make("pictures.mp4", &arguments) else { return };
    let made = run(&clip.path, &TranscodeOrder::Pictures(ORDER));
    let TranscodeReport::Pictures(report) = made.report else { panic!("{:?}", made.report) };
    let WrittenPictures { poster_bytes, previews_bytes, count } = report;
    assert_eq!(made.bytes.len(), (poster_bytes + previews_bytes) as usize);
    assert_eq!(count, 7);
    let (poster, sheet) = made.bytes.split_at(poster_bytes as usize);

    let poster = numbers("poster.jpg", poster, 1, 1);
    assert!(poster[0] > 0 && poster[0].is_multiple_of(30), "{poster:?}");
    let sheet = numbers("sheet.jpg", sheet, 3, 3);
    assert_eq!(sheet, [0, 30, 60, 90, 120, 150, 180, 0, 0]);
}

/// The numbers that a picture shows in its columns and rows.
fn numbers(name: &str, jpeg: &[u8], columns: usize, rows: usize) -> Vec<u32> {
    let clip = Clip::of_bytes(name, jpeg);
    let filter = format!("-vf scale={}:{rows}:flags=area,format=gray -f rawvideo", 10 * columns);
    let digits = decode(&clip.path, &filter);
    assert_eq!(digits.len(), 10 * columns * rows);
    let number = |it: &[u8]| it.iter().rev().fold(0, |sum, it| 2 * sum + u32::from(*it > 125));
    digits.chunks(10).map(number).collect()
}
