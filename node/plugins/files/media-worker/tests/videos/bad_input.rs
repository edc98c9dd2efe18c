//! Files that are no videos, broken, or meant to do harm: all end in a sentence that people understand.

use transcode::{SoundOrder, TranscodeOrder, TranscodeReport};

use crate::rig::{Clip, numbered, refusal, run};

#[track_caller]
fn check(name: &str, bytes: &[u8], expected: &str) {
    let clip = Clip::of_bytes(name, bytes);
    let reason = refusal(&clip.path, &TranscodeOrder::Probe);
    assert!(reason.contains(expected), "{name}: {reason}");
}

#[test]
fn other_files_are_refused() {
    let playlist = b"#EXTM3U\n#EXT-X-TARGETDURATION:9\n#EXTINF:9,\nsecret.ts\n#EXT-X-ENDLIST\n";
    let noise: Vec<u8> =
        (0..100_000_u32).map(|it| (it.wrapping_mul(2_654_435_761) >> 24) as u8).collect();
    check("empty.mp4", b"", "no video");
    check("playlist.mp4", playlist, "no video");
    check("concat.mp4", b"ffconcat version 1.0\nfile secret.mp4\n", "no video");
    check("noise.mp4", &noise, "no video");
    check("text.mkv", "Dear diary, today ".repeat(500).as_bytes(), "no video");
}

#[test]
fn incomplete_files_are_refused() {
    let picture = numbered("30", 20);
    for (name, options, expected) in [
        ("end.mp4", "-c:v libx264", "damaged or incomplete"),
        ("begin.mp4", "-c:v libx264 -movflags +faststart", "ends after"),
        ("half.mkv", "-c:v libx264", "ends after"),
    ] {
        let Some(clip) = Clip::make(name, &format!("{picture} {options}")) else { return };
        let bytes = clip.bytes();
        check(&format!("cut-{name}"), &bytes[..bytes.len() / 2], expected);
    }
}

#[test]
fn videos_without_a_usable_picture_are_refused() {
    for (name, arguments, expected) in [
        ("sound.mp4", "-f lavfi -i sine=d=2 -c:a aac", "no moving picture"),
        (
            "cover.mp4",
            "-f lavfi -i sine=d=2 -f lavfi -i color=d=1:r=1 -map 0 -map 1 -c:v mjpeg -disposition:v attached_pic",
            "no moving picture",
        ),
        ("pixel.mp4", "-f lavfi -i color=s=2x2:d=1 -c:v mpeg4", "2 × 2"),
        ("large.mp4", "-f lavfi -i color=s=8000x4000:d=0.1:r=10 -c:v mjpeg", "8000 × 4000"),
        ("still.mkv", "-f lavfi -i color=d=1 -c:v snow", "Convert it to H.264"),
        (
            "years.mkv",
            "-f lavfi -i color=d=2:r=1 -vf setpts=N*100000000/TB -c:v libx264",
            "longer than 4 hours",
        ),
    ] {
        let Some(clip) = Clip::make(name, arguments) else { return };
        let reason = refusal(&clip.path, &TranscodeOrder::Probe);
        assert!(reason.contains(expected), "{name}: {reason}");
    }
}

#[test]
fn files_with_many_tracks_are_refused() {
    let arguments = format!(
        "-f lavfi -i anullsrc=d=0.1 {} {} -c:v libx264 -c:a pcm_s16le",
        numbered("30", 1),
        "-map 0 ".repeat(80)
    );
    let Some(clip) = Clip::make("tracks-80.mkv", &(arguments + " -map 1")) else { return };
    assert!(refusal(&clip.path, &TranscodeOrder::Probe).contains("81 tracks"));
}

#[test]
fn a_file_with_ten_thousand_tracks_is_refused() {
    let arguments = format!("{} -c:v libx264", numbered("1", 1));
    let Some(clip) = Clip::make("tracks-1.mp4", &arguments) else { return };
    let mut bytes = clip.bytes();
    // A box begins with its length and its name. The last of the file, `moov`, has the tracks.
    let find = |name: &[u8]| bytes.windows(4).rposition(|it| it == name).unwrap() - 4;
    let (movie, track) = (find(b"moov"), find(b"trak"));
    let length = u32::from_be_bytes(bytes[track..][..4].try_into().unwrap());
    bytes.extend(bytes[track..][..length as usize].repeat(9_999));
    let length = u32::try_from(bytes.len() - movie).unwrap();
    bytes[movie..][..4].copy_from_slice(&length.to_be_bytes());
    // FFmpeg gives up at 1,000 tracks, and calls that a lack of memory.
    check("tracks-10000.mp4", &bytes, "too much memory");
}

#[test]
fn damaged_files_never_crash_the_program() {
    let arguments = format!("{} -f lavfi -i sine=d=4 -c:v libx264 -g 30", numbered("30", 4));
    for (name, seeds) in [("flipped.mp4", 0..2_u32), ("flipped.mkv", 2..4), ("flipped.ts", 4..6)] {
        let Some(clip) = Clip::make(name, &arguments) else { return };
        let whole = clip.bytes();
        for seed in seeds {
            let mut bytes = whole.clone();
            let mut random = seed;
            for _ in 0..40 {
                random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                let at = random as usize % bytes.len();
                bytes[at] ^= (random >> 24) as u8;
            }
            let damaged = Clip::of_bytes(&format!("{seed}-{name}"), &bytes);
            run(&damaged.path, &TranscodeOrder::Probe);
            let made = run(
                &damaged.path,
                &TranscodeOrder::Sound(SoundOrder { stream: 1, segment_seconds: 2 }),
            );
            assert!(matches!(made.report, TranscodeReport::Track(_) | TranscodeReport::Refused(_)));
        }
    }
}
