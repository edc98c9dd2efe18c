//! Landscapes: sky, sun, hills, a lake and birds. Positions are in heights of the picture, from its top left corner.

use std::f32::consts::TAU;

use image::codecs::jpeg::JpegEncoder;
use image::{Rgb, RgbImage};
use serde::Deserialize;

/// Sizes in pixels, and the length of the video. They are small because each start of a new demo processes them.
const PICTURE_SIZE: [u16; 2] = [768, 432];
const VIDEO_SIZE: [u16; 2] = [640, 360];
const FRAME_COUNT: u16 = 60;
const FRAME_MS: u16 = 50;

const JPEG_QUALITY: u8 = 92;

/// Where the hills meet the lake, which mirrors what is above.
const SHORE: f32 = 0.76;

/// Position and half the wingspan of each bird.
const BIRDS: [[f32; 3]; 5] = [
    [0.78, 0.20, 0.045],
    [0.64, 0.14, 0.036],
    [0.62, 0.28, 0.038],
    [0.50, 0.10, 0.028],
    [0.47, 0.33, 0.030],
];

/// A landscape, by its time of day.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Landscape {
    Dawn,
    Noon,
    Dusk,
    Night,
}

struct Palette {
    zenith: Rgb<u8>,
    horizon: Rgb<u8>,
    land: Rgb<u8>,
    sun: [f32; 2],
}

impl Landscape {
    /// The alternative text.
    pub(crate) fn description(self) -> &'static str {
        match self {
            Self::Dawn => "Drawing: five birds over a lake and blue hills, in a pale morning sky.",
            Self::Noon => "Drawing: five birds over a lake and green hills, in a blue sky.",
            Self::Dusk => "Drawing: five birds over a lake and purple hills, in an orange sunset.",
            Self::Night => "Drawing: five birds over a lake and dark hills, under a full moon.",
        }
    }

    /// A JPEG file.
    pub(crate) fn picture(self) -> Vec<u8> {
        self.with_birds(self.background(PICTURE_SIZE), 0.0)
    }

    /// A Matroska file in which the birds fly.
    pub(crate) fn video(self) -> Vec<u8> {
        let background = self.background(VIDEO_SIZE);
        let seconds = (0..FRAME_COUNT).map(|it| f32::from(it * FRAME_MS) / 1_000.0);
        let frames: Vec<_> = seconds.map(|it| self.with_birds(background.clone(), it)).collect();
        file(VIDEO_SIZE, FRAME_MS, &frames)
    }

    fn palette(self) -> Palette {
        let (zenith, horizon, land, sun) = match self {
            Self::Dawn => ([122, 164, 208], [255, 219, 184], [38, 66, 102], [1.15, 0.42]),
            Self::Noon => ([62, 142, 218], [212, 236, 244], [28, 88, 66], [1.10, 0.18]),
            Self::Dusk => ([72, 62, 132], [255, 158, 92], [44, 26, 62], [1.05, 0.43]),
            Self::Night => ([18, 28, 70], [84, 112, 164], [8, 12, 28], [0.95, 0.24]),
        };
        Palette { zenith: Rgb(zenith), horizon: Rgb(horizon), land: Rgb(land), sun }
    }

    fn background(self, [width, height]: [u16; 2]) -> RgbImage {
        let Palette { zenith, horizon, land, sun } = self.palette();
        let (light, scale) = (Rgb([255, 248, 226]), f32::from(height));
        let mut image = RgbImage::new(width.into(), height.into());
        for column in 0..width {
            let x = f32::from(column) / scale;
            // From far to near. Each time of day has other hills.
            let ridges = [0.0_f32, 1.0, 2.0].map(|near| {
                let along = x * (3.0 + near) + near * 2.3 + sun[1] * 20.0;
                0.52 + near * 0.08 + 0.045 * along.sin() + 0.018 * (along * 2.7).sin()
            });
            for row in 0..height {
                let depth = f32::from(row) / scale - SHORE;
                let y = SHORE - depth.abs() * if depth > 0.0 { 1.8 } else { 1.0 };
                let ripple = depth.max(0.0) * 0.08 * (depth * 260.0).sin();
                let from_sun = (x + ripple - sun[0]).hypot(y - sun[1]) - 0.075;
                let mut colour = mix(zenith, horizon, y / 0.55);
                colour =
                    mix(colour, light, (0.02 / (from_sun.abs() + 0.05)).max(-from_sun * scale));
                for (ridge, shade) in ridges.into_iter().zip([0.4, 0.68, 0.95]) {
                    colour =
                        mix(colour, mix(horizon, land, shade), (y + ripple / 4.0 - ridge) * scale);
                }
                let water = (depth * scale).min(0.35);
                image.put_pixel(column.into(), row.into(), mix(colour, zenith, water));
            }
        }
        image
    }

    /// Adds the birds as they are after some seconds, and encodes the picture.
    fn with_birds(self, mut image: RgbImage, seconds: f32) -> Vec<u8> {
        let height = u16::try_from(image.height()).expect("it is one of the sizes above");
        let (scale, ink) = (f32::from(height), self.palette().land);
        for [x, y, span] in BIRDS {
            let (x, lift) =
                (x + seconds * 0.22, 0.75 + 0.5 * ((seconds * 1.5 + y * 9.0) * TAU).sin());
            let near = |centre: f32| {
                (0..2 * height).filter(move |it| (f32::from(*it) / scale - centre).abs() < span)
            };
            for (column, row) in near(x).flat_map(|column| near(y).map(move |row| (column, row))) {
                // A wing is an arc that gets thinner towards its tip.
                let out = (f32::from(column) / scale - x).abs() / span;
                let wing = y - span * (lift * out - 0.7 * out * out);
                let inside = span * 0.13 * (1.0 - out) - (f32::from(row) / scale - wing).abs();
                let pixel = image.get_pixel_mut(column.into(), row.into());
                *pixel = mix(*pixel, ink, inside * scale + 0.7);
            }
        }
        let mut file = Vec::new();
        let encoded = JpegEncoder::new_with_quality(&mut file, JPEG_QUALITY).encode_image(&image);
        encoded.expect("memory takes a small picture");
        file
    }
}

/// A colour between two. `share` of the second counts as 0 below that, and as 1 above.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "between two bytes")]
fn mix(first: Rgb<u8>, second: Rgb<u8>, share: f32) -> Rgb<u8> {
    let share = share.clamp(0.0, 1.0);
    let channel = |at: usize| f32::from(first[at]) * (1.0 - share) + f32::from(second[at]) * share;
    Rgb([0, 1, 2].map(|at| (channel(at) + 0.5) as u8))
}

// Matroska files with one track of JPEG frames. Source of the element ids: RFC 9559, 5.1.

const EBML: &[u8] = b"\x1A\x45\xDF\xA3";
const DOC_TYPE: &[u8] = b"\x42\x82";
const SEGMENT: &[u8] = b"\x18\x53\x80\x67";
const INFO: &[u8] = b"\x15\x49\xA9\x66";
const DURATION: &[u8] = b"\x44\x89";
const TRACKS: &[u8] = b"\x16\x54\xAE\x6B";
const TRACK_ENTRY: &[u8] = b"\xAE";
const TRACK_NUMBER: &[u8] = b"\xD7";
const TRACK_UID: &[u8] = b"\x73\xC5";
const TRACK_TYPE: &[u8] = b"\x83";
const CODEC_ID: &[u8] = b"\x86";
const DEFAULT_DURATION: &[u8] = b"\x23\xE3\x83";
const VIDEO: &[u8] = b"\xE0";
const PIXEL_WIDTH: &[u8] = b"\xB0";
const PIXEL_HEIGHT: &[u8] = b"\xBA";
const CLUSTER: &[u8] = b"\x1F\x43\xB6\x75";
const TIMESTAMP: &[u8] = b"\xE7";
const SIMPLE_BLOCK: &[u8] = b"\xA3";

/// In a block: the number of the only track, and the flag of a key frame.
const FIRST_TRACK: u8 = 0x81;
const KEY_FRAME: u8 = 0x80;

/// A file of frames that are each shown for `frame_ms`. All are in one cluster, which holds at most 32 seconds.
pub(crate) fn file([width, height]: [u16; 2], frame_ms: u16, frames: &[Vec<u8>]) -> Vec<u8> {
    let mut cluster = element(TIMESTAMP, &[0]);
    let mut at_ms: u16 = 0;
    for frame in frames {
        let [high, low] = at_ms.to_be_bytes();
        let head = [FIRST_TRACK, high, low, KEY_FRAME];
        cluster.extend(element(SIMPLE_BLOCK, &[&head[..], frame].concat()));
        at_ms += frame_ms;
    }
    let size =
        [element(PIXEL_WIDTH, &width.to_be_bytes()), element(PIXEL_HEIGHT, &height.to_be_bytes())];
    let frame_nanoseconds = u64::from(frame_ms) * 1_000_000;
    let track = [
        element(TRACK_NUMBER, &[1]),
        element(TRACK_UID, &[1]),
        element(TRACK_TYPE, &[1]),
        element(CODEC_ID, b"V_MJPEG"),
        element(DEFAULT_DURATION, &frame_nanoseconds.to_be_bytes()),
        element(VIDEO, &size.concat()),
    ];
    let segment = [
        element(INFO, &element(DURATION, &f64::from(at_ms).to_be_bytes())),
        element(TRACKS, &element(TRACK_ENTRY, &track.concat())),
        element(CLUSTER, &cluster),
    ];
    [element(EBML, &element(DOC_TYPE, b"matroska")), element(SEGMENT, &segment.concat())].concat()
}

/// An element whose length takes eight bytes; the first byte encodes that width.
fn element(id: &[u8], content: &[u8]) -> Vec<u8> {
    let length = 1 << 56 | content.len() as u64;
    [id, &length.to_be_bytes(), content].concat()
}
