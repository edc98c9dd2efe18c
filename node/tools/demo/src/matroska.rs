//! Matroska files with one track of JPEG frames. Source of the element ids: RFC 9559, 5.1.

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

/// An element with its length in eight bytes, of which the first says so.
fn element(id: &[u8], content: &[u8]) -> Vec<u8> {
    let length = 1 << 56 | content.len() as u64;
    [id, &length.to_be_bytes(), content].concat()
}
