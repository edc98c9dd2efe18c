//! Still pictures that a node cannot decode.

use heifer_isobmff::boxes::HevcConfig;
use heifer_isobmff::writer::{HeifWriter, ImageSpec};
use testkit::{JpegScanLayout, flat_jpeg};
use transcode::{DecodedStill, StillFormat, StillOrder, TranscodeOrder, TranscodeReport};

use crate::rig::{Clip, refusal, run};

const RED: [u8; 4] = [200, 90, 60, 255];
const GREEN: [u8; 4] = [20, 170, 70, 255];

/// [`RED`] in 4:2:0.
const COMPONENTS: [(u8, u8); 3] = [(2, 120), (1, 94), (1, 185)];

fn order(format: StillFormat) -> TranscodeOrder {
    let memory_bytes_max = Some(512 << 20);
    TranscodeOrder::Still(StillOrder {
        format,
        pixels_max: 40_000,
        side_max: 300,
        memory_bytes_max,
    })
}

struct Shown {
    made: DecodedStill,
    bytes: Vec<u8>,
}

impl Shown {
    #[track_caller]
    fn of(clip: &Clip, format: StillFormat, size: (u32, u32)) -> Self {
        let made = run(&clip.path, &order(format));
        let TranscodeReport::Still(still) = made.report else {
            panic!("{}: {:?}", clip.path.display(), made.report)
        };
        assert_eq!((still.width, still.height), size, "{}", clip.path.display());
        Self { made: still, bytes: made.bytes }
    }

    #[track_caller]
    fn check(&self, x: u32, y: u32, expected: [u8; 4]) {
        let pixel = &self.bytes[4 * (y * self.made.width + x) as usize..][..4];
        let is_near = pixel.iter().zip(expected).all(|(a, b)| a.abs_diff(b) <= 6);
        assert!(is_near, "{pixel:?} at {x}, {y} of {:?}", self.made);
    }
}

/// An input of `ffmpeg`: one picture in one colour.
fn flat([red, green, blue, _]: [u8; 4], size: &str) -> String {
    format!(
        "-f lavfi -i color=c=0x{red:02x}{green:02x}{blue:02x}:s={size},format=rgb24 -frames:v 1"
    )
}

/// The configuration and the slices of a tile of HEVC.
fn tile(name: &str, colour: [u8; 4]) -> Option<(HevcConfig, Vec<Vec<u8>>)> {
    let options =
        "-pix_fmt yuv420p -c:v libx265 -x265-params log-level=none:info=0:pools=none -f hevc";
    let stream = Clip::make(name, &format!("{} {options}", flat(colour, "64x64")))?.bytes();
    let starts = (0..stream.len()).filter(|it| stream[*it..].starts_with(&[0, 0, 1]));
    let starts: Vec<usize> = starts.chain([stream.len()]).collect();
    let units = starts.windows(2).map(|it| stream[it[0] + 3..it[1]].to_vec());
    let (nal_units, slices) = units.partition(|it| it[0] >> 1 >= 32);
    let (profile_idc, level_idc, chroma_format, bit_depth) = (1, 30, 1, 8);
    let config = HevcConfig::new(profile_idc, level_idc, chroma_format, bit_depth, nal_units);
    Some((config, slices))
}

#[test]
fn the_photo_of_a_phone_is_joined_cropped_and_turned() {
    let Some(red) = tile("red.hevc", RED) else { return };
    let green = tile("green.hevc", GREEN).unwrap();
    let mut file = HeifWriter::new();
    let tiles = [&red, &green, &green, &green]
        .map(|(config, slices)| file.add_image(&ImageSpec::new(64, 64, config.clone(), slices)));
    let grid = file.add_grid(2, 2, 121, 99, &tiles, None, None);
    file.add_icc_profile(grid, b"the profile");
    file.add_exif(grid, b"II*\0SECRET PLACE");
    // The writer knows no rotation: another property becomes one, by three quarters to the left.
    file.add_icc_profile(grid, b"turn");
    let mut bytes = file.finish();
    let at = bytes.windows(12).position(|it| it == b"colrprofturn").unwrap();
    bytes[at..at + 5].copy_from_slice(b"irot\x03");

    let shown = Shown::of(&Clip::of_bytes("phone.heic", &bytes), StillFormat::Heif, (99, 121));
    shown.check(98, 0, RED);
    shown.check(40, 58, RED);
    for (x, y) in [(0, 0), (0, 120), (98, 120), (30, 58), (40, 68)] {
        shown.check(x, y, GREEN);
    }
    assert_eq!(&shown.bytes[4 * 99 * 121..], b"the profile");

    let cut = Clip::of_bytes("cut.heic", &bytes[..bytes.len() - 30]);
    assert!(refusal(&cut.path, &order(StillFormat::Heif)).contains("cut off"));
}

#[test]
fn a_cropped_picture_keeps_its_transparency() {
    let Some((config, slices)) = tile("colour.hevc", RED) else { return };
    let (grey, alpha) = tile("alpha.hevc", [100; 4]).unwrap();
    let mut file = HeifWriter::new();
    let mut cropped = ImageSpec::new(64, 64, config, &slices);
    cropped.crop = Some((33, 21));
    let id = file.add_image(&cropped);
    file.add_alpha(id, &ImageSpec::new(64, 64, grey, &alpha));
    let clip = Clip::of_bytes("sticker.heic", &file.finish());
    Shown::of(&clip, StillFormat::Heif, (33, 21)).check(32, 20, [200, 90, 60, 100]);
}

#[test]
fn other_formats_keep_their_colours() {
    let avif = "-c:v libaom-av1 -cpu-used 8 -still-picture 1";
    for (name, options, format) in [
        ("plain.avif", &*format!("{avif} -pix_fmt yuv420p"), StillFormat::Heif),
        ("deep.avif", &format!("{avif} -pix_fmt yuv444p10le"), StillFormat::Heif),
        ("plain.bmp", "", StillFormat::Bmp),
        ("plain.png", "", StillFormat::Png),
        ("deep.tiff", "-pix_fmt rgb48le -compression_algo lzw", StillFormat::Tiff),
    ] {
        let Some(clip) = Clip::make(name, &format!("{} -s 33x21 {options}", flat(RED, "32x20")))
        else {
            return;
        };
        Shown::of(&clip, format, (33, 21)).check(32, 20, RED);
        let bytes = clip.bytes();
        let cut = Clip::of_bytes(&format!("cut-{name}"), &bytes[..bytes.len() / 2]);
        assert!(refusal(&cut.path, &order(format)).contains("cut off"), "{name}");
    }
}

#[test]
fn a_picture_in_hdr_is_brought_down() {
    // White of 200 nits.
    let arguments = "-f lavfi -i color=s=32x20,scale=33:21,format=yuv420p10le,geq=lum=570:cb=512:cr=512 -frames:v 1 \
                     -c:v libaom-av1 -cpu-used 8 -color_trc smpte2084 -color_primaries bt2020 -colorspace bt2020nc";
    let Some(clip) = Clip::make("hdr.avif", arguments) else { return };
    let shown = Shown::of(&clip, StillFormat::Heif, (33, 21));
    assert!((155..=235).contains(&shown.bytes[0]), "{:?}", &shown.bytes[..4]);
}

#[test]
fn unusual_jpeg_files_are_read_unless_pixels_are_missing() {
    let whole = flat_jpeg((128, 96), &COMPONENTS, JpegScanLayout::One, &[]);
    let scans = flat_jpeg((128, 96), &COMPONENTS, JpegScanLayout::PerComponent, &[]);
    for file in [&scans[..], &whole[..whole.len() - 2]] {
        let clip = Clip::of_bytes("unusual.jpg", file);
        Shown::of(&clip, StillFormat::Jpeg, (128, 96)).check(127, 95, RED);
    }
    let mut huge = whole.clone();
    let frame = huge.windows(2).position(|it| it == [0xff, 0xc0]).unwrap();
    huge[frame + 5..frame + 9].fill(0x3a);
    for file in [&whole[..whole.len() - 60], &huge] {
        let clip = Clip::of_bytes("refused.jpg", file);
        assert!(refusal(&clip.path, &order(StillFormat::Jpeg)).contains("cut off"));
    }
}

#[test]
fn large_photos_and_panoramas_are_reduced() {
    for (size, shown) in [((8_160, 6_144), (230, 173)), ((19_200, 640), (300, 10))] {
        let clip =
            Clip::of_bytes("large.jpg", &flat_jpeg(size, &COMPONENTS, JpegScanLayout::One, &[]));
        Shown::of(&clip, StillFormat::Jpeg, shown).check(200, 9, RED);
    }
}
