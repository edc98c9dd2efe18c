//! Encoder of AVIF, for still pictures that a node has decoded.

use std::fs::File;
use std::io::{self, Cursor, Read, Seek, SeekFrom, Write};
use std::mem::take;
use std::sync::mpsc::{self, Sender};

use ffmpeg_next::format::Pixel;
use ffmpeg_next::format::context::StreamIo;
use ffmpeg_next::{Codec, Dictionary, Error, Packet, Rational, codec, encoder, format, frame};
use transcode::{OutputFrameMessage, write_frame};

use crate::codecs;
use crate::failure::OrderFailure;
use crate::filters::{FilterChain, FrameFormat, FrameRotation};

/// Bytes of a pixel in the file.
const PIXEL_BYTES: usize = 3;

/// Quality, from 0 to 63: lower is better, and larger.
const CRF: &str = "24";

/// Speed, from 0 to 8: a request waits for the picture.
const SPEED: &str = "8";

/// A file in memory that the muxer seeks in. Dropped, it hands over its bytes.
struct AvifBuffer {
    bytes: Cursor<Vec<u8>>,
    to: Sender<Vec<u8>>,
}

/// Encodes the pixels in a file.
pub(crate) fn avif(
    mut file: &File,
    width: u32,
    height: u32,
    out: &mut dyn Write,
) -> Result<(), OrderFailure> {
    let mut picture = frame::Video::new(Pixel::RGB24, width, height);
    let stride = picture.stride(0);
    for row in picture.data_mut(0).chunks_mut(stride) {
        file.read_exact(&mut row[..width as usize * PIXEL_BYTES])?;
    }
    let (turn, pixel_aspect) = (FrameRotation::default(), Rational(1, 1));
    let target =
        FrameFormat { width, height, turn, pixel_aspect, is_hdr: false, pixel: Pixel::YUV420P };
    let mut picture = FilterChain::new(target).run(&picture)?;
    picture.set_pts(Some(0));
    let encoded = encode(codecs::encoder(codecs::AV1)?, &picture);
    let encoded = encoded.map_err(|it| OrderFailure::Library("encoding AVIF", it))?;
    Ok(write_frame(out, &OutputFrameMessage::Data(encoded))?)
}

fn encode(codec: Codec, picture: &frame::Video) -> Result<Vec<u8>, Error> {
    let mut encoder = open(codec, picture)?;
    encoder.send_frame(picture)?;
    encoder.send_eof()?;
    let mut packet = Packet::empty();
    encoder.receive_packet(&mut packet)?;

    let (to, written) = mpsc::channel();
    let stream = StreamIo::from_write_seek(AvifBuffer { bytes: Cursor::default(), to })?;
    let mut output = format::output_to_stream(stream, None, Some("avif"))?;
    output.add_stream_with(&encoder)?.set_time_base((1, 1));
    output.write_header()?;
    packet.write(&mut output)?;
    output.write_trailer()?;
    drop(output);
    Ok(written.try_recv().expect("the file is dropped with its muxer"))
}

fn open(codec: Codec, picture: &frame::Video) -> Result<encoder::video::Encoder, Error> {
    let mut encoder = codec::Context::new_with_codec(codec).encoder().video()?;
    encoder.set_width(picture.width());
    encoder.set_height(picture.height());
    encoder.set_format(picture.format());
    encoder.set_time_base((1, 1));
    encoder.set_flags(codec::Flags::GLOBAL_HEADER);
    let mut options = Dictionary::new();
    for (name, value) in [
        ("usage", "allintra"),
        ("still-picture", "1"),
        ("cpu-used", SPEED),
        ("crf", CRF),
        ("threads", "1"),
        ("colorspace", "bt709"),
        ("color_primaries", "bt709"),
        // The transfer function of sRGB.
        ("color_trc", "iec61966-2-1"),
        ("color_range", "tv"),
    ] {
        options.set(name, value);
    }
    encoder.open_with(options)
}

impl Write for AvifBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for AvifBuffer {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.bytes.seek(to)
    }
}

impl Drop for AvifBuffer {
    fn drop(&mut self) {
        self.to.send(take(self.bytes.get_mut())).expect("the receiver outlives the muxer");
    }
}
