//! Sound tracks: in step with the picture, whatever the file does.

use std::path::Path;

use transcode::{SoundOrder, TranscodeOrder, TranscodeReport};

use crate::rig::{Clip, decode, numbered, probe, run};

/// Samples per second of what is made.
const RATE: usize = 48_000;

/// Farthest that a beep may be from where it belongs, in samples: 40 ms. Beyond that people notice it.
const AWAY_MAX: usize = RATE * 40 / 1_000;

/// An input of `ffmpeg` that beeps at each full second.
fn beeps(rate: u32, seconds: u32) -> String {
    format!("-f lavfi -i aevalsrc='0.8*sin(2*PI*880*t)*lt(mod(t,1),0.1)':s={rate}:d={seconds}")
}

/// Encodes a sound track, and returns when it beeps, in samples after the beginning of the picture.
#[track_caller]
fn heard(file: &Path, stream: u32) -> Vec<usize> {
    let made = run(file, &TranscodeOrder::Sound(SoundOrder { stream, segment_seconds: 2 }));
    let TranscodeReport::Track(track) = made.report else { panic!("{:?}", made.report) };
    assert_eq!((track.codec.as_str(), track.frames_damaged), ("mp4a.40.2", 0));
    let name = file.file_name().unwrap().to_string_lossy();
    let clip = Clip::of_bytes(&format!("{name}-{stream}.m4a"), &made.bytes);
    let samples = decode(&clip.path, "-ac 1 -f s16le");
    let length: u32 = track.segments.iter().map(|it| it.ticks).sum();
    assert!((samples.len() / 2).abs_diff(length as usize) <= 1_024, "{length}");
    let samples = samples.as_chunks::<2>().0.iter().map(|it| i16::from_le_bytes([it[0], it[1]]));
    let before = RATE - usize::try_from(track.starts_at).unwrap();
    let (mut beeps, mut loud_at) = (Vec::new(), None);
    for (at, _) in samples.enumerate().filter(|(_, it)| it.unsigned_abs() > 4_000) {
        if loud_at.is_none_or(|before| at - before > RATE / 4) {
            beeps.push(at.saturating_sub(before));
        }
        loud_at = Some(at);
    }
    beeps
}

/// Checks when a track beeps, in tenths of seconds.
#[track_caller]
fn check(file: &Path, stream: u32, expected: &[usize]) {
    let beeps = heard(file, stream);
    let is_near = |(at, tenths): (&usize, &usize)| at.abs_diff(tenths * RATE / 10) <= AWAY_MAX;
    assert_eq!(beeps.len(), expected.len(), "{beeps:?}");
    assert!(beeps.iter().zip(expected).all(is_near), "{beeps:?}");
}

#[test]
fn each_track_is_in_step() {
    let picture = numbered("30", 4);
    let (first, second) = (beeps(44_100, 4), beeps(48_000, 3));
    let arguments = format!(
        "{picture} {first} -itsoffset 0.7 {second} -map 0 -map 1 -map 2 -c:v libx264 -ac:1 1 \
         -c:a:0 aac -c:a:1 libopus -metadata:s:a:1 language=kor -metadata:s:a:1 title=Late"
    );
    for name in ["tracks.mkv", "tracks.mp4"] {
        let Some(clip) = Clip::make(name, &arguments) else { return };
        let sounds = probe(&clip.path).sounds;
        let described = |it: usize| (sounds[it].stream, sounds[it].language.as_deref());
        assert_eq!((described(0), described(1)), ((1, None), (2, Some("kor"))));
        check(&clip.path, 1, &[0, 10, 20, 30]);
        check(&clip.path, 2, &[7, 17, 27]);
    }
}

#[test]
fn holes_are_silent() {
    for (from, until, expected) in [(25, 35, vec![0, 10, 20, 40, 50]), (5, 45, vec![0, 50])] {
        let (picture, beeps) = (numbered("30", 6), beeps(48_000, 6));
        let hole = format!("aselect='not(between(10*t,{from},{until}))'");
        let arguments = format!("{picture} {beeps},{hole} -c:v libx264 -c:a libmp3lame");
        let Some(clip) = Clip::make("silence.mkv", &arguments) else { return };
        check(&clip.path, 1, &expected);
    }
}

#[test]
fn sound_may_change_in_the_middle() {
    let part = |name, rate, channels, from| {
        let (picture, beeps) = (numbered("25", 2), beeps(rate, 2));
        let arguments = format!(
            "{picture} {beeps} -c:v libx264 -c:a aac -ac {channels} -output_ts_offset {from}"
        );
        Clip::make(name, &arguments)
    };
    let Some(first) = part("first.ts", 48_000, 2, 10) else { return };
    // Its time stamps continue, or restart.
    for from in [12, 10, 500] {
        let second = part("second.ts", 44_100, 1, from).unwrap();
        let clip = Clip::of_bytes("both.ts", &[first.bytes(), second.bytes()].concat());
        check(&clip.path, 1, &[0, 10, 20, 30]);
    }
}

#[test]
fn a_video_may_be_silent() {
    let Some(clip) = Clip::make("silent.mp4", &numbered("30", 1)) else { return };
    assert_eq!(probe(&clip.path).sounds, []);
}
