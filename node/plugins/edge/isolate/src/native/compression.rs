//! Incremental gzip, zlib and raw DEFLATE, with bounded output for each step.

use std::collections::VecDeque;
use std::io::{self, BufRead, ErrorKind, Read};

use flate2::Compression;
use flate2::bufread::{
    DeflateDecoder, DeflateEncoder, GzDecoder, GzEncoder, ZlibDecoder, ZlibEncoder,
};
use rquickjs::function::MutFn;
use rquickjs::{Ctx, Function, Object, Result};

use super::values::{Bytes, define, type_error};

/// Most output of one step, however far its input expands.
const CHUNK_BYTES_MAX: usize = 64 << 10;

pub(super) fn install<'js>(native: &Object<'js>) -> Result<()> {
    define(native, "coder", |ctx: Ctx<'js>, kind: String| {
        let (input, level) = (ChunkReader::default(), Compression::default());
        match &*kind {
            "compress gzip" => coder(ctx, GzEncoder::new(input, level), GzEncoder::get_mut),
            "compress deflate" => coder(ctx, ZlibEncoder::new(input, level), ZlibEncoder::get_mut),
            "compress deflate-raw" => {
                coder(ctx, DeflateEncoder::new(input, level), DeflateEncoder::get_mut)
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
    let step = move |ctx: Ctx<'_>, chunk: Option<Bytes>| {
        match chunk {
            Some(chunk) => input(&mut coder).bytes.extend(chunk.0),
            None => input(&mut coder).has_ended = true,
        }
        let mut output = vec![0; CHUNK_BYTES_MAX];
        match coder.read(&mut output) {
            Ok(0) if input(&mut coder).bytes.is_empty() => Ok(None),
            Ok(0) => Err(type_error(&ctx, "Bytes follow the end of the compressed data")),
            Ok(count) => Ok(Some(Bytes::of(&output[..count]))),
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
