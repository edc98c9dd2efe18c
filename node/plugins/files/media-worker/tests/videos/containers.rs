//! Files of camcorders, older cameras and other programs: their containers, time stamps and tracks.

use transcode::{SoundOrder, TranscodeOrder, TranscodeReport};

use crate::rig::{Clip, Joined, numbered, probe, refusal, run};

fn sound(stream: u32) -> TranscodeOrder {
    TranscodeOrder::Sound(SoundOrder { stream, segment_seconds: 2 })
}

#[test]
fn usual_containers_keep_picture_and_sound() {
    for (name, options) in [
        ("camcorder.m2ts", "-c:v libx264 -c:a ac3"),
        ("xvid.avi", "-c:v mpeg4 -c:a libmp3lame"),
        ("camera.avi", "-c:v mjpeg -c:a adpcm_ima_wav"),
        ("windows.wmv", "-c:v wmv2 -c:a wmav2"),
        ("flash.flv", "-c:v flv -c:a libmp3lame"),
        ("disc.vob", "-c:v mpeg2video -c:a ac3"),
        ("free.ogv", "-c:v libtheora -q:v 8 -c:a libvorbis"),
        ("studio.mxf", "-c:v mpeg2video -c:a pcm_s16le -ar 48000"),
        ("pcm8.mov", "-c:v mjpeg -c:a pcm_u8"),
        ("dashcam.mov", "-c:v libx264 -c:a adpcm_ima_qt"),
    ] {
        let arguments = format!("{} -f lavfi -i sine=d=2 -g 10 {options}", numbered("25", 2));
        let Some(clip) = Clip::make(name, &arguments) else { return };
        let joined = Joined::encode(&clip.path, 25, 1);
        let mut numbers = joined.numbers(10, 1);
        // Some containers begin with a frame that has no picture.
        assert!((50..=52).contains(&numbers.len()), "{name}: {numbers:?}");
        numbers.dedup();
        assert_eq!(numbers, (0..50).collect::<Vec<_>>(), "{name}");
        let made = run(&clip.path, &sound(joined.probed.sounds[0].stream)).report;
        let TranscodeReport::Track(track) = made else { panic!("{name}: {made:?}") };
        let samples: u32 = track.segments.iter().map(|it| it.ticks).sum();
        assert!(samples.abs_diff(96_000) < 9_600, "{name}: {samples}");
    }
}

#[test]
fn time_stamps_may_begin_late() {
    for name in ["late.mkv", "late.mp4", "late.flv", "late.ts"] {
        let arguments = format!("{} -c:v libx264 -g 10 -output_ts_offset 20000", numbered("25", 2));
        let Some(clip) = Clip::make(name, &arguments) else { return };
        let numbers = Joined::encode(&clip.path, 25, 1).numbers(10, 1);
        assert_eq!(numbers, (0..50).collect::<Vec<_>>(), "{name}");
    }
}

#[test]
fn joined_recordings_follow_each_other() {
    let part = |from: u32| {
        let arguments =
            format!("{} -c:v libx264 -g 20 -output_ts_offset {from}", numbered("25", 2));
        Some(Clip::make("part.ts", &arguments)?.bytes())
    };
    let Some(first) = part(100) else { return };
    let parts = [first.clone(), first, part(9_000).unwrap(), part(0).unwrap()];
    let joined = Joined::encode(&Clip::of_bytes("parts.ts", &parts.concat()).path, 30, 2);
    assert_eq!(joined.probed.duration_ms, 8_000);
    assert_eq!(joined.numbers(10, 1), (0..200).map(|it| it % 50).collect::<Vec<_>>());
}

#[test]
fn default_tracks_come_first_and_unusual_ones_say_that_they_are_left_out() {
    let arguments = "-f lavfi -i color=s=64x64:d=1 -f lavfi -i color=s=32x32:d=1 -f lavfi -i sine=d=1 \
                     -map 0 -map 1 -map 2 -map 2 -map 2 -c:v libx264 -c:a flac -c:a:0 tta \
                     -disposition:v:0 0 -disposition:v:1 default -disposition:a:0 0 -disposition:a:2 default";
    let Some(clip) = Clip::make("default.mkv", arguments) else { return };
    let probed = probe(&clip.path);
    assert_eq!(probed.width, 32);
    assert_eq!(probed.sounds.iter().map(|it| it.stream).collect::<Vec<_>>(), [4, 3, 2]);
    assert!(refusal(&clip.path, &sound(2)).starts_with("A sound track is left out"));
}
