//! Clips that cameras have recorded: the samples of imageio, in the folder that `ROOST_TEST_CLIPS` names.

use std::path::{Path, PathBuf};

use transcode::{SoundOrder, TranscodeOrder, TranscodeReport};

use crate::rig::{Clip, Joined, decode, run};

/// Pixels of a frame as it is compared: 16 by 16.
const PIXELS: usize = 256;

/// How far the brightness of a frame may be from that of the file, on average, of 255.
const DIFFERENCE_MAX: usize = 3;

fn recorded(name: &str) -> Option<PathBuf> {
    let folder = testkit::tool("ROOST_TEST_CLIPS")?;
    Some(Path::new(&folder).join(name))
}

/// Encodes a clip in chunks, and compares each frame, and the length of its sound, with what `ffmpeg` reads.
#[track_caller]
fn check(file: &Path, segment_frames: u32) {
    let joined = Joined::encode(file, segment_frames, 2);
    assert!(joined.tracks.len() > 1);
    joined.check_times(segment_frames as usize);
    let small = "-vf scale=16:16:flags=area,format=gray -fps_mode passthrough -f rawvideo";
    let (before, after) = (decode(file, small), decode(&joined.clip.path, small));
    assert_eq!(before.len() / PIXELS, after.len() / PIXELS);
    for (frame, (before, after)) in before.chunks(PIXELS).zip(after.chunks(PIXELS)).enumerate() {
        let sum: usize = before.iter().zip(after).map(|(a, b)| usize::from(a.abs_diff(*b))).sum();
        assert!(sum / PIXELS <= DIFFERENCE_MAX, "frame {frame} differs by {}", sum / PIXELS);
    }

    let stream = joined.probed.sounds[0].stream;
    let made = run(file, &TranscodeOrder::Sound(SoundOrder { stream, segment_seconds: 4 }));
    assert!(
        matches!(&made.report, TranscodeReport::Track(it) if it.frames_damaged == 0),
        "{:?}",
        made.report
    );
    let sound =
        Clip::of_bytes(&format!("{}.m4a", file.file_name().unwrap().display()), &made.bytes);
    let [before, after] = [file, &sound.path].map(|it| decode(it, "-ac 1 -ar 1000 -f u8").len());
    assert!(before.abs_diff(after) < 200, "{before} ms have become {after}");
}

#[test]
fn a_phone_with_an_uneven_frame_rate() {
    let Some(file) = recorded("realshort.mp4") else { return };
    check(&file, 10);
}

#[test]
fn hd_in_full_colour_with_mp3() {
    let Some(file) = recorded("cockatoo.mp4") else { return };
    check(&file, 80);
}
