//! Decodes generated pictures, and checks the results.

use std::cell::Cell;
use std::io::Cursor;
use std::time::Duration;

use fuzz::memory::most_held;
use image::codecs::gif::{GifEncoder, Repeat};
use image::codecs::jpeg::JpegEncoder;
use image::codecs::png::PngEncoder;
use image::codecs::webp::WebPDecoder;
use image::{
    AnimationDecoder, Delay, DynamicImage, ExtendedColorType, Frame, ImageEncoder, ImageFormat,
    Rgb, RgbImage, Rgba, RgbaImage,
};
use images::error::{ANIMATION_PIXELS_MAX, FILE_BYTES_MAX, FRAMES_MAX};
use images::{
    DecodedImage, DecodedPicture, ImageError, InputFormat, PictureOutputFormat, ResizeSpec,
    second_try,
};
use moxcms::{
    ColorProfile, DataColorSpace, LutDataType, LutStore, LutType, LutWarehouse, Matrix3d,
    ProfileClass,
};
use testkit::{JpegScanLayout, flat_jpeg, jpeg_segment};

const RED: Rgb<u8> = Rgb([220, 30, 20]);
const BLUE: Rgb<u8> = Rgb([20, 40, 210]);

/// 60 × 40 pixels: red on top, blue below, and the top left corner white.
fn flag() -> RgbImage {
    RgbImage::from_fn(60, 40, |x, y| match (x, y) {
        (0..20, 0..20) => Rgb([255; 3]),
        (_, 0..20) => RED,
        _ => BLUE,
    })
}

fn encoded(image: &DynamicImage, format: ImageFormat) -> Vec<u8> {
    let mut file = Cursor::new(Vec::new());
    image.write_to(&mut file, format).expect("it is encoded");
    file.into_inner()
}

/// Metadata that says how a camera was held. It has a comment that must not be published.
fn exif(turn: u8) -> Vec<u8> {
    let mut exif = b"II*\0\x08\0\0\0\x01\0\x12\x01\x03\0\x01\0\0\0".to_vec();
    exif.extend([turn, 0, 0, 0, 0, 0, 0, 0]);
    exif.extend(b"SECRET PLACE");
    exif
}

fn jpeg(image: &RgbImage, metadata: Option<Vec<u8>>, profile: Option<Vec<u8>>) -> Vec<u8> {
    let mut file = Vec::new();
    let mut encoder = JpegEncoder::new_with_quality(&mut file, 95);
    if let Some(metadata) = metadata {
        encoder.set_exif_metadata(metadata).expect("it is encoded");
    }
    if let Some(profile) = profile {
        encoder.set_icc_profile(profile).expect("it is encoded");
    }
    encoder
        .write_image(image, image.width(), image.height(), ExtendedColorType::Rgb8)
        .expect("it is encoded");
    file
}

fn gif(frames: &[RgbaImage], delay: Duration) -> Vec<u8> {
    let mut file = Vec::new();
    let mut encoder = GifEncoder::new(&mut file);
    encoder.set_repeat(Repeat::Infinite).expect("it is encoded");
    for frame in frames {
        let delay = Delay::from_saturating_duration(delay);
        encoder.encode_frame(Frame::from_parts(frame.clone(), 0, 0, delay)).expect("it is encoded");
    }
    drop(encoder);
    file
}

/// A square that moves to the right over a transparent background.
fn moving(frames: u32) -> Vec<RgbaImage> {
    let frame = |at| {
        RgbaImage::from_fn(80, 50, |x, y| {
            let is_inside = (at * 10..at * 10 + 10).contains(&x) && (20..30).contains(&y);
            if is_inside { Rgba([10, 200, 30, 255]) } else { Rgba([0; 4]) }
        })
    };
    (0..frames).map(frame).collect()
}

fn decode(file: &[u8]) -> DynamicImage {
    image::load_from_memory(file).expect("a picture")
}

/// Refuses a file with far less memory than its pixels would take.
fn refused_at_once(file: &[u8]) -> ImageError {
    const HELD_BYTES_MAX: usize = 8 << 20;
    let mut refused = None;
    let held = most_held(|| refused = DecodedPicture::read(file).err());
    assert!(held < HELD_BYTES_MAX, "it was decoded: {held} bytes");
    refused.expect("it is too large")
}

#[track_caller]
fn assert_near(found: Rgb<u8>, expected: Rgb<u8>, tolerance: u8) {
    let is_near = found.0.iter().zip(expected.0).all(|(a, b)| a.abs_diff(b) <= tolerance);
    assert!(is_near, "{found:?} is not {expected:?}");
}

#[test]
fn every_turn_of_a_camera_becomes_upright_without_metadata() {
    let upright = DynamicImage::from(flag());
    // How the sensor saw the same scene in each of the 8 ways to hold a camera.
    let seen = [
        (1, upright.clone()),
        (2, upright.fliph()),
        (3, upright.rotate180()),
        (4, upright.flipv()),
        (5, upright.rotate90().fliph()),
        (6, upright.rotate270()),
        (7, upright.rotate270().fliph()),
        (8, upright.rotate90()),
    ];
    for (turn, seen) in seen {
        let file = jpeg(&seen.to_rgb8(), Some(exif(turn)), None);
        assert!(file.windows(6).any(|it| it == b"SECRET"));
        let picture = DecodedPicture::read(&file).unwrap();
        assert_eq!((picture.facts().width, picture.facts().height), (60, 40), "turn {turn}");
        for output in [PictureOutputFormat::Jpeg, PictureOutputFormat::Webp] {
            let shown = picture.render(ResizeSpec::Whole, output).unwrap();
            assert!(!shown.windows(6).any(|it| it == b"SECRET"));
            let shown = decode(&shown).to_rgb8();
            assert_near(*shown.get_pixel(10, 10), Rgb([255; 3]), 12);
            assert_near(*shown.get_pixel(50, 10), RED, 12);
            assert_near(*shown.get_pixel(10, 32), BLUE, 12);
        }
    }
}

#[test]
fn colours_of_a_wide_profile_become_srgb() {
    let wide = RgbImage::from_pixel(32, 32, Rgb([200, 100, 50]));
    let profile = ColorProfile::new_display_p3().encode().unwrap();
    let file = jpeg(&wide, None, Some(profile));
    let shown = DecodedPicture::read(&file)
        .unwrap()
        .render(ResizeSpec::Whole, PictureOutputFormat::Jpeg)
        .unwrap();
    // Computed by hand from the primaries of Display P3 and sRGB.
    assert_near(*decode(&shown).to_rgb8().get_pixel(16, 16), Rgb([215, 95, 33]), 6);

    let damaged = jpeg(&wide, None, Some(b"no profile at all".to_vec()));
    let shown = DecodedPicture::read(&damaged)
        .unwrap()
        .render(ResizeSpec::Whole, PictureOutputFormat::Jpeg)
        .unwrap();
    assert_near(*decode(&shown).to_rgb8().get_pixel(16, 16), Rgb([200, 100, 50]), 6);
}

#[test]
fn colours_of_print_become_srgb() {
    // 16 × 16 pixels of the red above in CMYK, which no encoder here writes.
    let file = include_bytes!("cmyk.jpg");
    let shown = DecodedPicture::read(file)
        .unwrap()
        .render(ResizeSpec::Whole, PictureOutputFormat::Jpeg)
        .unwrap();
    assert_near(*decode(&shown).to_rgb8().get_pixel(8, 8), RED, 8);
}

#[test]
fn sizes_keep_proportions_and_never_enlarge() {
    let file = encoded(&flag().into(), ImageFormat::Png);
    let picture = DecodedPicture::read(&file).unwrap();
    let cases = [
        (ResizeSpec::Whole, (60, 40)),
        (ResizeSpec::Within { width: 30 }, (30, 20)),
        (ResizeSpec::Within { width: 400 }, (60, 40)),
        (ResizeSpec::Square { side: 20 }, (20, 20)),
        (ResizeSpec::Square { side: 160 }, (40, 40)),
    ];
    for (shape, size) in cases {
        for output in [PictureOutputFormat::Jpeg, PictureOutputFormat::Webp] {
            let shown = decode(&picture.render(shape, output).unwrap());
            assert_eq!((shown.width(), shown.height()), size, "{shape:?} {output:?}");
        }
    }
    // The middle, not the left side with its white corner.
    let square = decode(
        &picture.render(ResizeSpec::Square { side: 40 }, PictureOutputFormat::Webp).unwrap(),
    )
    .to_rgb8();
    assert_near(*square.get_pixel(30, 10), RED, 12);
    assert_near(*square.get_pixel(4, 4), Rgb([255; 3]), 12);
    assert_near(*square.get_pixel(14, 10), RED, 12);
}

#[test]
fn transparency_is_kept_in_webp_and_white_in_jpeg() {
    let image =
        RgbaImage::from_fn(40, 40, |x, _| Rgba([10, 20, 200, if x < 20 { 0 } else { 255 }]));
    let file = encoded(&image.into(), ImageFormat::Png);
    let picture = DecodedPicture::read(&file).unwrap();
    assert!(!picture.facts().is_opaque);
    let webp =
        decode(&picture.render(ResizeSpec::Whole, PictureOutputFormat::Webp).unwrap()).to_rgba8();
    assert_eq!((webp.get_pixel(5, 5)[3], webp.get_pixel(35, 5)[3]), (0, 255));
    let jpeg =
        decode(&picture.render(ResizeSpec::Whole, PictureOutputFormat::Jpeg).unwrap()).to_rgb8();
    assert_near(*jpeg.get_pixel(5, 5), Rgb([255; 3]), 8);

    let opaque =
        encoded(&RgbaImage::from_pixel(8, 8, Rgba([9, 9, 9, 255])).into(), ImageFormat::Png);
    assert!(DecodedPicture::read(&opaque).unwrap().facts().is_opaque);
}

#[test]
fn animations_become_animated_webp() {
    let mut frames = moving(6);
    // A repeated frame extends the duration of the one before.
    frames.insert(3, frames[2].clone());
    let file = gif(&frames, Duration::from_millis(80));
    let picture = DecodedPicture::read(&file).unwrap();
    assert!(picture.facts().is_animated);

    let webp = picture.render(ResizeSpec::Within { width: 40 }, PictureOutputFormat::Webp).unwrap();
    let decoder = WebPDecoder::new(Cursor::new(&webp)).unwrap();
    assert!(decoder.has_animation());
    let shown = decoder.into_frames().collect_frames().unwrap();
    assert_eq!(shown.len(), 6);
    let duration: Vec<u128> =
        shown.iter().map(|it| Duration::from(it.delay()).as_millis()).collect();
    assert_eq!(duration, [80, 80, 160, 80, 80, 80]);
    for (at, frame) in (0..).zip(&shown) {
        assert_eq!(frame.buffer().dimensions(), (40, 25));
        assert!(frame.buffer().get_pixel(at * 5 + 2, 12)[3] > 240, "frame {at}");
        // The area that the square has left is transparent again.
        assert_eq!(frame.buffer().get_pixel((at * 5 + 22) % 40, 12)[3], 0, "frame {at}");
    }

    // An animated WebP stays animated.
    let again = DecodedPicture::read(&webp).unwrap();
    assert_eq!((again.facts().format, again.facts().is_animated), (InputFormat::Webp, true));
    let again = again.render(ResizeSpec::Whole, PictureOutputFormat::Webp).unwrap();
    assert!(WebPDecoder::new(Cursor::new(&again)).unwrap().has_animation());

    // Elsewhere it is its first frame.
    let still =
        decode(&picture.render(ResizeSpec::Whole, PictureOutputFormat::Jpeg).unwrap()).to_rgb8();
    assert_near(*still.get_pixel(5, 25), Rgb([10, 200, 30]), 25);
}

#[test]
fn an_animation_that_is_cut_off_ends_earlier() {
    let file = gif(&moving(6), Duration::from_millis(80));
    let cut = &file[..file.len() * 3 / 4];
    let picture = DecodedPicture::read(cut).unwrap();
    let webp = picture.render(ResizeSpec::Whole, PictureOutputFormat::Webp).unwrap();
    let frames = WebPDecoder::new(Cursor::new(&webp)).unwrap().into_frames().collect_frames();
    assert!((2..6).contains(&frames.unwrap().len()));
}

#[test]
fn a_jpeg_that_is_cut_off_is_refused() {
    let file = jpeg(&flag(), None, None);
    for length in [100, file.len() - 200, file.len() - 3] {
        let read = DecodedPicture::read(&file[..length]);
        assert!(matches!(read, Err(ImageError::Damaged { .. })), "{length}: {read:?}");
    }
}

#[test]
fn what_is_no_picture_is_refused() {
    let png = encoded(&flag().into(), ImageFormat::Png);
    let cases: [(&[u8], bool); 6] = [
        (b"", true),
        (b"Dear diary, this file is called holiday.jpg.", true),
        (b"%PDF-1.7", true),
        (b"\xff\xd8\xff", false),
        (b"GIF89a", false),
        (&png[..png.len() / 2], false),
    ];
    for (bytes, is_other) in cases {
        match DecodedPicture::read(bytes) {
            Err(ImageError::Format) => assert!(is_other, "{bytes:?}"),
            Err(ImageError::Damaged { .. }) => assert!(!is_other, "{bytes:?}"),
            other => panic!("{bytes:?}: {other:?}"),
        }
    }
}

#[test]
fn huge_pictures_are_refused_before_they_are_decoded() {
    let side = 16_000;
    let mut file = Vec::new();
    let black = vec![0; side * side];
    let width = u32::try_from(side).unwrap();
    PngEncoder::new(&mut file).write_image(&black, width, width, ExtendedColorType::L8).unwrap();
    drop(black);
    assert!(file.len() < 2_000_000);

    assert_eq!(refused_at_once(&file), ImageError::Pixels { width, height: width });

    // A JPEG that only claims to be that large.
    let mut jpeg = jpeg(&flag(), None, None);
    let frame = jpeg.windows(2).position(|it| it == [0xff, 0xc0]).unwrap();
    jpeg[frame + 5..frame + 9].copy_from_slice(&[0xfd, 0xe8, 0xfd, 0xe8]);
    let (width, height) = (65_000, 65_000);
    assert_eq!(DecodedPicture::read(&jpeg).unwrap_err(), ImageError::Pixels { width, height });

    let long = [&png_start()[..], &vec![0; FILE_BYTES_MAX]].concat();
    assert!(matches!(DecodedPicture::read(&long), Err(ImageError::FileSize { .. })));
}

fn png_start() -> Vec<u8> {
    encoded(&flag().into(), ImageFormat::Png)[..64].to_vec()
}

#[test]
fn endless_animations_are_refused_before_they_are_decoded() {
    let short = gif(&moving(2), Duration::from_millis(80));
    // Behind the header and its blocks come the frames; each is repeated many times.
    let first = short.windows(2).position(|it| it == [0x21, 0xf9]).unwrap();
    let frames = &short[first..short.len() - 1];
    let many = [&short[..first], &frames.repeat(600)].concat();
    assert_eq!(refused_at_once(&many), ImageError::Animation { frames: 1_200 });
    const { assert!(1_200 > FRAMES_MAX) };

    // Few frames of a large canvas.
    let mut large = [&short[..first], &frames.repeat(30)].concat();
    large[6..10].copy_from_slice(&[0x70, 0x17, 0x70, 0x17]);
    const { assert!(60 * 6_000 * 6_000 > ANIMATION_PIXELS_MAX) };
    assert_eq!(refused_at_once(&large), ImageError::Animation { frames: 60 });
}

#[test]
fn a_large_photo_is_reduced() {
    let file = jpeg(&RgbImage::from_pixel(6_000, 4_000, BLUE), None, None);
    let picture = DecodedPicture::read(&file).unwrap();
    assert_eq!((picture.facts().width, picture.facts().height), (4_899, 3_266));
}

#[test]
fn a_picture_has_a_blurred_preview() {
    let file = jpeg(&flag(), None, None);
    let hash = DecodedPicture::read(&file).unwrap().facts().blurhash.clone();
    assert_eq!(hash.len(), 28);
    let blurred = blurhash::decode(&hash, 6, 4, 1.0).unwrap();
    let pixel = |x: usize, y: usize| &blurred[(y * 6 + x) * 4..][..3];
    assert!(pixel(4, 0)[0] > pixel(4, 0)[2], "red on top");
    assert!(pixel(4, 3)[0] < pixel(4, 3)[2], "blue below");
}

#[test]
fn a_deadline_ends_the_work_between_frames_and_sizes() {
    let file = gif(&moving(6), Duration::from_millis(80));
    let picture = DecodedPicture::read(&file).unwrap();
    let looks = Cell::new(0);
    let is_late = || looks.replace(looks.get() + 1) >= 3;
    assert_eq!(
        picture.render_until(ResizeSpec::Whole, PictureOutputFormat::Webp, &is_late),
        Err(ImageError::Late)
    );
    assert_eq!(looks.get(), 4, "no later frame is begun");
    assert_eq!(
        picture.render_until(ResizeSpec::Whole, PictureOutputFormat::Jpeg, &is_late),
        Err(ImageError::Late)
    );
}

fn colour(picture: &DecodedPicture<'_>) -> Rgb<u8> {
    Rgb(*picture
        .pixels(ResizeSpec::Whole)
        .expect("it has pixels")
        .rgb
        .first_chunk()
        .expect("a pixel"))
}

#[test]
fn adobe_rgb_of_a_camera_becomes_srgb() {
    // Three directories of one entry each: the first names the second, and that the third.
    let entry = |tag: &[u8], value: &[u8]| [b"\0\x01", tag, b"\0\0\0\x01", value, &[0; 4]].concat();
    let exif = [
        b"MM\0*\0\0\0\x08".to_vec(),
        entry(b"\x87\x69\0\x04", &[0, 0, 0, 26]),
        entry(b"\xa0\x05\0\x04", &[0, 0, 0, 44]),
        entry(b"\0\x01\0\x02", b"R03\0"),
    ];
    let file = jpeg(&RgbImage::from_pixel(8, 8, Rgb([200, 100, 50])), Some(exif.concat()), None);
    assert_near(colour(&DecodedPicture::read(&file).unwrap()), Rgb([227, 100, 42]), 5);
}

/// The profile of a press on which only cyan ink shows, and that as grey.
fn press() -> Vec<u8> {
    let curves = |count: usize| LutStore::Store16([0, u16::MAX].repeat(count));
    let corners = [[0xff00, 0x8000, 0x8000].repeat(8), [0x7f80, 0x8000, 0x8000].repeat(8)];
    let mut profile = ColorProfile::default();
    (profile.color_space, profile.pcs) = (DataColorSpace::Cmyk, DataColorSpace::Lab);
    profile.profile_class = ProfileClass::OutputDevice;
    profile.lut_a_to_b_perceptual = Some(LutWarehouse::Lut(LutDataType {
        num_input_channels: 4,
        num_output_channels: 3,
        num_clut_grid_points: 2,
        matrix: Matrix3d::IDENTITY,
        num_input_table_entries: 2,
        num_output_table_entries: 2,
        input_table: curves(4),
        clut_table: LutStore::Store16(corners.concat()),
        output_table: curves(3),
        lut_type: LutType::Lut16,
    }));
    profile.encode().expect("it is encoded")
}

#[test]
fn inks_become_colours_by_the_profile_of_the_press() {
    let profile = jpeg_segment(0xe2, &[&b"ICC_PROFILE\0\x01\x01"[..], &press()].concat());
    // Cyan alone, as CMYK and as YCCK.
    for (transform, values) in [(0, [0, 255, 255, 255]), (2, [76, 85, 255, 255])] {
        let adobe = jpeg_segment(0xee, &[&b"Adobe\0\x64\0\0\0\0"[..], &[transform]].concat());
        let segments = [adobe, profile.clone()].concat();
        let file = flat_jpeg((32, 16), &values.map(|it| (1, it)), JpegScanLayout::One, &segments);
        assert_near(colour(&DecodedPicture::read(&file).unwrap()), Rgb([119; 3]), 8);
    }
}

#[test]
fn other_formats_and_unusual_files_get_a_second_try() {
    let flat = |size, scans| flat_jpeg(size, &[(2, 120), (1, 94), (1, 185)], scans, &[]);
    let whole = flat((32, 32), JpegScanLayout::One);
    assert_near(colour(&DecodedPicture::read(&whole).unwrap()), Rgb([200, 90, 60]), 3);
    let cases: [(&[u8], bool); 7] = [
        (&flat_jpeg((32, 32), &[(1, 120), (2, 94), (2, 185)], JpegScanLayout::One, &[]), true),
        (&flat((32, 32), JpegScanLayout::PerComponent), true),
        (&flat((8_160, 6_144), JpegScanLayout::One), true),
        (&whole[..whole.len() - 2], true),
        (b"\0\0\0\x18ftypheic", true),
        (b"II*\0 and no directory", false),
        (b"GIF89a", false),
    ];
    for (file, expected) in cases {
        let error = DecodedPicture::read(file).unwrap_err();
        assert_eq!(second_try(file, &error), expected, "{error}");
    }
}

#[test]
fn what_another_process_has_decoded_becomes_upright_and_srgb() {
    let decoded = |profile, primaries| DecodedImage {
        width: 2,
        height: 1,
        rgba: [200, 100, 50, 255].repeat(2),
        profile,
        primaries,
    };
    let (turned, heic) = (jpeg(&flag(), Some(exif(6)), None), b"\0\0\0\x18ftypheic");
    let cases = [
        (&turned[..], decoded(Vec::new(), 2), 1, [200, 100, 50]),
        (heic, decoded(ColorProfile::new_display_p3().encode().unwrap(), 2), 2, [215, 95, 33]),
        (heic, decoded(Vec::new(), 12), 2, [215, 95, 33]),
    ];
    for (file, decoded, width, expected) in cases {
        let picture = DecodedPicture::of_decoded(file, decoded).unwrap();
        assert_eq!((picture.facts().width, picture.facts().is_opaque), (width, true));
        assert_near(colour(&picture), Rgb(expected), 4);
    }
    assert!(
        DecodedPicture::of_decoded(heic, DecodedImage { height: 2, ..decoded(Vec::new(), 2) })
            .is_err()
    );
}
