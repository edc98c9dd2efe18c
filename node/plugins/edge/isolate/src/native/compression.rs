//! Incremental gzip, zlib, raw DEFLATE and Brotli, with bounded output for each step.

use std::cell::Cell;
use std::collections::VecDeque;
use std::io::{self, BufRead, ErrorKind, Read};
use std::rc::Rc;

use brotli::enc::StandardAlloc;
use brotli::enc::encode::{BrotliEncoderOperation, BrotliEncoderStateStruct};
use brotli::{BrotliDecompressStream, BrotliResult, BrotliState};
use flate2::Compression;
use flate2::bufread::{
    DeflateDecoder, DeflateEncoder, GzDecoder, GzEncoder, ZlibDecoder, ZlibEncoder,
};
use rquickjs::function::MutFn;
use rquickjs::{Ctx, Function, Object, Result};

use super::values::{JsBytes, define, type_error};

/// Most output of one step, however far its input expands.
const CHUNK_BYTES_MAX: usize = 64 << 10;

pub(super) fn install<'js>(native: &Object<'js>) -> Result<()> {
    define(native, "isBrotli", |start: JsBytes, is_whole: bool| is_brotli(&start, is_whole))?;
    define(native, "coder", |ctx: Ctx<'js>, kind: String| {
        let (input, level) = (ChunkReader::default(), Compression::default());
        match &*kind {
            "compress brotli" => coder(ctx, BrotliEncoder::new(input), |it| &mut it.input),
            "compress gzip" => coder(ctx, GzEncoder::new(input, level), GzEncoder::get_mut),
            "compress deflate" => coder(ctx, ZlibEncoder::new(input, level), ZlibEncoder::get_mut),
            "compress deflate-raw" => {
                coder(ctx, DeflateEncoder::new(input, level), DeflateEncoder::get_mut)
            }
            "decompress brotli" => {
                let decoder = BrotliDecoder::new(input);
                let window_bytes = Rc::clone(&decoder.window_bytes);
                let step = coder(ctx, decoder, |it| &mut it.input)?;
                define(&step, "windowBytes", move || window_bytes.get())?;
                Ok(step)
            }
            "decompress gzip" => coder(ctx, GzDecoder::new(input), GzDecoder::get_mut),
            "decompress deflate" => coder(ctx, ZlibDecoder::new(input), ZlibDecoder::get_mut),
            "decompress deflate-raw" => {
                coder(ctx, DeflateDecoder::new(input), DeflateDecoder::get_mut)
            }
            _ => Err(type_error(&ctx, format!("Cannot {kind}: the format is not supported"))),
        }
    })
}

/// Returns a function that takes more input, or `undefined` at its end, and returns the next output, if any.
fn coder<C: Read + 'static>(
    ctx: Ctx<'_>,
    mut coder: C,
    input: fn(&mut C) -> &mut ChunkReader,
) -> Result<Function<'_>> {
    let step = move |ctx: Ctx<'_>, chunk: Option<JsBytes>| {
        match chunk {
            Some(chunk) => input(&mut coder).bytes.extend(chunk.0),
            None => input(&mut coder).has_ended = true,
        }
        let mut output = vec![0; CHUNK_BYTES_MAX];
        match coder.read(&mut output) {
            Ok(0) if input(&mut coder).bytes.is_empty() => Ok(None),
            Ok(0) => Err(type_error(&ctx, "Bytes follow the end of the compressed data")),
            Ok(count) => Ok(Some(JsBytes::of(&output[..count]))),
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(None),
            Err(error) => Err(type_error(&ctx, error)),
        }
    };
    Function::new(ctx, MutFn::new(step))
}

/// A reader that would block while it waits for the next chunk.
#[derive(Default)]
struct ChunkReader {
    bytes: VecDeque<u8>,
    has_ended: bool,
}

impl Read for ChunkReader {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        self.fill_buf()?;
        self.bytes.read(target)
    }
}

impl BufRead for ChunkReader {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.bytes.is_empty() && !self.has_ended {
            return Err(ErrorKind::WouldBlock.into());
        }
        self.bytes.fill_buf()
    }

    fn consume(&mut self, count: usize) {
        self.bytes.consume(count);
    }
}

// Brotli. The crate's own readers neither flush nor report trailing bytes, so these two call its state machines. Those are
// generic and large: each has one call, in a function that is not generic.

/// The lowest quality that splits blocks. It takes about as much CPU time as gzip.
const BROTLI_QUALITY: i32 = 4;

/// A window of 256 KiB. `CODER_BYTES` in `compression.js` follows from it and from the quality.
const BROTLI_WINDOW_BITS: i32 = 18;

/// Input that [`is_brotli`] decodes between two checks, so that it seldom decodes much of a large body.
const PROBE_BYTES: usize = 4 << 10;

/// Most bytes of a stream that are held back until it is known whether they are Brotli.
const UNDECIDED_BYTES_MAX: usize = 64 << 10;

/// Flushes each chunk, so that a server-sent event does not wait for the next.
struct BrotliEncoder {
    input: ChunkReader,
    state: BrotliEncoderStateStruct<StandardAlloc>,
}

impl BrotliEncoder {
    fn new(input: ChunkReader) -> Self {
        let mut state = BrotliEncoderStateStruct::new(StandardAlloc::default());
        state.params.quality = BROTLI_QUALITY;
        state.params.lgwin = BROTLI_WINDOW_BITS;
        Self { input, state }
    }
}

impl Read for BrotliEncoder {
    fn read(&mut self, output: &mut [u8]) -> io::Result<usize> {
        let operation = if self.input.has_ended {
            BrotliEncoderOperation::BROTLI_OPERATION_FINISH
        } else if self.input.bytes.is_empty() && !self.state.has_more_output() {
            return Err(ErrorKind::WouldBlock.into());
        } else {
            BrotliEncoderOperation::BROTLI_OPERATION_FLUSH
        };
        let input = self.input.bytes.make_contiguous();
        let (mut consumed, mut written) = (0, 0);
        let is_ok = self.state.compress_stream(
            operation,
            &mut input.len(),
            input,
            &mut consumed,
            &mut output.len(),
            output,
            &mut written,
            &mut None,
            &mut |_, _, _, _| (),
        );
        self.input.consume(consumed);
        if is_ok { Ok(written) } else { Err(io::Error::other("The Brotli encoder has failed")) }
    }
}

/// Refuses the windows of more than 16 MiB that RFC 7932 does not have.
struct BrotliDecoder {
    input: ChunkReader,
    state: BrotliState<StandardAlloc, StandardAlloc, StandardAlloc>,
    /// The memory of the window, which grows with the output.
    window_bytes: Rc<Cell<i32>>,
}

impl BrotliDecoder {
    fn new(input: ChunkReader) -> Self {
        let allocator = StandardAlloc::default();
        let state = BrotliState::new_strict(allocator, allocator, allocator);
        Self { input, state, window_bytes: Rc::default() }
    }
}

impl Read for BrotliDecoder {
    fn read(&mut self, output: &mut [u8]) -> io::Result<usize> {
        let input = self.input.bytes.make_contiguous();
        let (mut consumed, mut written) = (0, 0);
        let result = BrotliDecompressStream(
            &mut input.len(),
            &mut consumed,
            input,
            &mut output.len(),
            &mut written,
            output,
            &mut 0,
            &mut self.state,
        );
        self.input.consume(consumed);
        self.window_bytes.set(self.state.ringbuffer_size);
        match result {
            BrotliResult::ResultFailure => Err(io::Error::other("The Brotli data is corrupt")),
            BrotliResult::NeedsMoreInput if written == 0 && self.input.has_ended => {
                Err(io::Error::other("The Brotli data is truncated"))
            }
            BrotliResult::NeedsMoreInput if written == 0 => Err(ErrorKind::WouldBlock.into()),
            BrotliResult::NeedsMoreInput
            | BrotliResult::NeedsMoreOutput
            | BrotliResult::ResultSuccess => Ok(written),
        }
    }
}

/// Whether a body that begins with these bytes is Brotli, which has no magic number. `None` if that takes more of them.
fn is_brotli(start: &[u8], is_whole: bool) -> Option<bool> {
    let mut decoder = BrotliDecoder::new(ChunkReader::default());
    let (mut output, mut input_bytes, mut output_bytes) = (vec![0; CHUNK_BYTES_MAX], 0, 0);
    for piece in start.chunks(PROBE_BYTES) {
        decoder.input.bytes.extend(piece);
        input_bytes += piece.len();
        loop {
            match decoder.read(&mut output) {
                Ok(0) if input_bytes == start.len() && decoder.input.bytes.is_empty() => {
                    return is_whole.then_some(true);
                }
                Ok(count @ 1..) => output_bytes += count,
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Ok(_) | Err(_) => return Some(false),
            }
            // Other bytes often pass for the header of an uncompressed meta-block, but hardly ever for prefix codes.
            if output_bytes > input_bytes {
                return Some(true);
            }
        }
    }
    if is_whole {
        return Some(false);
    }
    let is_flushed = output_bytes > 0 && decoder.state.meta_block_remaining_len == 0;
    (is_flushed || start.len() > UNDECIDED_BYTES_MAX).then_some(output_bytes > 0)
}
