//! Pictures that lie on their side, have odd sizes or other pixels, or bright colours.

use crate::rig::{Clip, Joined, decode, numbered};

/// The display matrix of a picture that is to be turned clockwise.
const CLOCKWISE: [i32; 5] = [0, 1 << 16, 0, -1 << 16, 0];

#[test]
fn phones_turn_pictures() {
    let arguments = format!("{} -c:v libx264 -g 30", numbered("30", 4));
    let Some(flat) = Clip::make("flat.mp4", &arguments) else { return };
    let mut bytes = flat.bytes();
    // The matrix stands 44 bytes behind the name of the box that describes a track.
    let matrix = 44 + bytes.windows(4).position(|it| it == b"tkhd").unwrap();
    for (number, at) in CLOCKWISE.iter().zip((matrix..).step_by(4)) {
        bytes[at..at + 4].copy_from_slice(&number.to_be_bytes());
    }
    let joined = Joined::encode(&Clip::of_bytes("turned.mp4", &bytes).path, 60, 1);
    assert_eq!((joined.probed.width, joined.probed.height), (96, 160));
    assert_eq!(joined.numbers(1, 10), (0..120).collect::<Vec<_>>());
}

#[test]
fn sizes_are_those_that_people_see() {
    let cases = [
        ("scale=161:97,setsar=1,format=yuv444p", 161, 97),
        ("setsar=4/3", 213, 96),
        ("setsar=1/2", 160, 192),
        // Two halves that lie between each other.
        ("setfield=tff -flags +ilme+ildct", 160, 96),
    ];
    for (filter, width, height) in cases {
        let arguments = format!("{},{filter} -c:v libx264", numbered("30", 1));
        let Some(clip) = Clip::make("odd.mp4", &arguments) else { return };
        let joined = Joined::encode(&clip.path, 60, 1);
        assert_eq!((joined.probed.width, joined.probed.height), (width, height), "{filter}");
        assert_eq!(joined.numbers(10, 1), (0..30).collect::<Vec<_>>(), "{filter}");
    }
}

#[test]
fn bright_colours_are_brought_down() {
    // White of 200 nits, in the notation of HDR.
    let arguments = "-f lavfi -i color=c=gray:s=160x96:d=1,format=yuv420p10le,geq=lum=570:cb=512:cr=512 \
                     -c:v libx264 -color_trc smpte2084 -color_primaries bt2020 -colorspace bt2020nc";
    let Some(clip) = Clip::make("hdr.mp4", arguments) else { return };
    let joined = Joined::encode(&clip.path, 60, 1);
    assert!(joined.probed.is_hdr);
    let light = decode(&joined.clip.path, "-frames:v 1 -vf format=gray -f rawvideo");
    assert!(light.iter().all(|it| (150..=235).contains(it)), "{}", light[0]);
}

#[test]
fn hdr_may_have_an_odd_size_and_name_only_its_curve() {
    let picture = "-f lavfi -i color=s=160x96:d=0.2,scale=161:97,setsar=1,format=yuv420p10le,geq=lum=570:cb=512:cr=512";
    for tags in ["", "-color_primaries bt2020 -colorspace bt2020nc"] {
        let arguments = format!("{picture} -c:v ffv1 -color_trc smpte2084 {tags}");
        let Some(clip) = Clip::make("odd-hdr.mkv", &arguments) else { return };
        let joined = Joined::encode(&clip.path, 60, 1);
        let light = decode(&joined.clip.path, "-frames:v 1 -vf format=gray -f rawvideo");
        assert!(
            joined.probed.is_hdr && light.iter().all(|it| (150..=235).contains(it)),
            "{}",
            light[0]
        );
    }
}

#[test]
fn a_picture_that_changes_its_proportions_gets_margins() {
    let part =
        |size| Clip::make("size.ts", &format!("-f lavfi -i color=white:s={size}:d=1 -c:v libx264"));
    let Some(wide) = part("160x96").map(|it| it.bytes()) else { return };
    let both = Clip::of_bytes("sizes.ts", &[wide, part("96x160").unwrap().bytes()].concat());
    let mut columns = Joined::encode(&both.path, 25, 1).numbers(10, 1);
    columns.dedup();
    assert_eq!(columns, [0b11_1111_1111, 0b00_0111_1000]);
}
