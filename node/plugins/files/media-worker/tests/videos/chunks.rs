//! Renditions whose chunks were encoded apart, of files with time stamps of all kinds.

use transcode::{EncodeOrder, FrameRate, OutputFrameMessage, TranscodeOrder, read_frame};

use crate::rig::{BITS_PER_SECOND_MAX, Clip, Joined, decode, numbered, run, start};

/// Encodes a file in chunks of two segments, each of `segment_frames` frames, and checks which pictures
/// it shows.
#[track_caller]
fn check(clip: &Clip, segment_frames: u32, expected: impl Iterator<Item = u32>) -> Joined {
    let joined = Joined::encode(&clip.path, segment_frames, 2);
    assert_eq!(joined.numbers(10, 1), expected.collect::<Vec<_>>());
    joined.check_times(segment_frames as usize);
    assert!(joined.tracks.iter().all(|it| it.frames_damaged == 0));
    joined
}

#[test]
fn mp4_with_key_frames_off_the_grid() {
    let arguments = format!("{} -c:v libx264 -g 75 -bf 2", numbered("30", 10));
    let Some(clip) = Clip::make("plain.mp4", &arguments) else { return };
    let joined = check(&clip, 60, 0..300);
    assert_eq!(joined.tracks.len(), 3);
    assert!(joined.tracks[0].codec.starts_with("avc1.6400"));
    assert_eq!(joined.probed.duration_ms, 10_000);
}

#[test]
fn mov_with_a_fractional_rate() {
    let arguments = format!("{} -c:v libx264 -g 50", numbered("30000/1001", 8));
    let Some(clip) = Clip::make("fraction.mov", &arguments) else { return };
    check(&clip, 60, 0..240);
}

#[test]
fn matroska_with_one_key_frame_and_coarse_times() {
    let arguments = format!("{} -c:v libx264 -g 1000", numbered("24000/1001", 8));
    let Some(clip) = Clip::make("one-key.mkv", &arguments) else { return };
    check(&clip, 48, 0..192);
}

#[test]
fn webm_of_a_browser_without_length_and_index() {
    let Some(whole) = Clip::make(
        "whole.webm",
        &format!("{} -c:v libvpx -deadline realtime -cpu-used 8 -g 40", numbered("25", 8)),
    ) else {
        return;
    };
    let clip = Clip::of_bytes("stream.webm", &decode(&whole.path, "-c copy -f webm"));
    check(&clip, 50, 0..200);
}

#[test]
fn mpeg_ts_cut_between_key_frames() {
    const PACKET: usize = 188;
    let arguments = format!("{} -c:v libx264 -g 50 -bf 2 -muxrate 400k", numbered("25", 10));
    let Some(whole) = Clip::make("whole.ts", &arguments) else { return };
    let bytes = whole.bytes();
    let from = bytes.len() / 3 / PACKET * PACKET;
    let clip = Clip::of_bytes("cut.ts", &bytes[from..]);
    let joined = Joined::encode(&clip.path, 50, 1);
    joined.check_times(50);
    let numbers = joined.numbers(10, 1);
    let first = numbers.iter().position(|it| *it != numbers[0]).unwrap();
    assert!(numbers[first..].iter().zip(numbers[first]..250).all(|(a, b)| *a == b), "{numbers:?}");
    assert_eq!(numbers.last(), Some(&249));
}

#[test]
fn a_hole_is_filled_with_the_picture_before_it() {
    let select = "select='not(between(n,65,200))'";
    let arguments = format!("{},{select} -fps_mode vfr -c:v libx264 -g 30", numbered("30", 10));
    let Some(clip) = Clip::make("hole.mp4", &arguments) else { return };
    check(&clip, 60, (0..300).map(|it| if (65..=200).contains(&it) { 64 } else { it }));
}

#[test]
fn bits_per_second_are_limited() {
    let noise = "-f lavfi -i nullsrc=s=320x192:r=30:d=6,noise=alls=100:allf=t,format=yuv420p";
    let arguments = format!("{noise} -c:v libx264 -preset ultrafast");
    let Some(clip) = Clip::make("noise.mp4", &arguments) else { return };
    let joined = Joined::encode(&clip.path, 60, 2);
    let bytes: u32 = joined.tracks.iter().flat_map(|it| &it.segments).map(|it| it.bytes).sum();
    let most = BITS_PER_SECOND_MAX / 8 * 6;
    // The encoder may spend the seconds of its buffer at once, in each chunk.
    assert!(bytes > most / 2 && bytes < most * 5 / 3, "{bytes} of {most}");
}

#[test]
fn twice_as_many_frames_as_players_like_are_halved() {
    let arguments = format!("{} -c:v libx264 -g 100", numbered("120", 4));
    let Some(clip) = Clip::make("fast.mp4", &arguments) else { return };
    check(&clip, 120, (0..480).step_by(2));
}

#[test]
fn sizes_that_are_encoded_together_are_as_if_each_were_alone() {
    let Some(clip) = Clip::make("sizes.mp4", &format!("{} -c:v libx264", numbered("30", 3))) else {
        return;
    };
    let sizes = [(80, 48), (160, 96), (120, 72)].map(|(width, height)| EncodeOrder {
        width,
        height,
        rate: FrameRate { frames: 30, seconds: 1 },
        is_hdr: false,
        bits_per_second_max: BITS_PER_SECOND_MAX,
        segment_frames: 20,
        from_frame: 20,
        to_frame: None,
    });
    let output =
        start(&clip.path, &TranscodeOrder::EncodeAll(sizes.to_vec())).wait_with_output().unwrap();
    let (mut from, mut bytes, mut together) = (&output.stdout[..], Vec::new(), Vec::new());
    while let Some(frame) = read_frame(&mut from).unwrap() {
        match frame {
            OutputFrameMessage::Data(more) => bytes.extend(more),
            OutputFrameMessage::Progress(_) => {}
            OutputFrameMessage::Report(report) => {
                together.push((std::mem::take(&mut bytes), report));
            }
        }
    }
    let alone = sizes
        .map(|it| run(&clip.path, &TranscodeOrder::Encode(it)))
        .map(|it| (it.bytes, it.report));
    assert_eq!(together, alone);
}
