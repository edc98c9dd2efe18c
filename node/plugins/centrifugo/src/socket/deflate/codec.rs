//! Compression of one message (RFC 7692, 7.2). No state outlives a call.

use zlib_rs::{Deflate, DeflateFlush, Inflate, InflateFlush, Status};

use crate::socket::disconnect::{Disconnect, NO_DEFLATE, TOO_LARGE};

/// Smallest and largest window that zlib compresses with, as a power of two of bytes.
pub(super) const WINDOW_BITS_MIN: u8 = 9;
pub(super) const WINDOW_BITS_MAX: u8 = 15;

/// Shortest message that is worth setting up a compressor, in bytes.
const MESSAGE_BYTES_MIN: usize = 512;

/// The fastest level that fits its Huffman codes to the message.
const LEVEL: i32 = 2;

/// What is inflated between two checks of the limit, in bytes.
const STEP_BYTES: usize = 4 * 1024;

/// The end of a sync flush, which senders leave out.
const FLUSH_END: &[u8] = &[0, 0, 0xff, 0xff];

/// An empty final block. A message that is cut short does not end with it.
const FINAL_BLOCK: &[u8] = &[1, 0, 0, 0xff, 0xff];

/// Compresses a message, unless it is short or would not get shorter.
pub(super) fn deflate(message: &[u8], window_bits: u8) -> Option<Vec<u8>> {
    if message.len() < MESSAGE_BYTES_MIN {
        return None;
    }
    let mut deflater = Deflate::new(LEVEL, false, window_bits);
    let mut payload = vec![0; message.len()];
    deflater.compress(message, &mut payload, DeflateFlush::SyncFlush).expect("the stream is new");
    // The flush is complete only if room is left.
    let written = length(deflater.total_out());
    (written < payload.len()).then(|| {
        payload.truncate(written - FLUSH_END.len());
        payload
    })
}

/// Decompresses a message, and stops as soon as it is too long.
pub(super) fn inflate(payload: &[u8], bytes_max: usize) -> Result<Vec<u8>, Disconnect> {
    let input = [payload, FLUSH_END, FINAL_BLOCK].concat();
    let mut inflater = Inflate::new(false, WINDOW_BITS_MAX);
    let (mut message, mut step, mut read) = (Vec::new(), [0; STEP_BYTES], 0);
    loop {
        let status = inflater.decompress(&input[read..], &mut step, InflateFlush::NoFlush);
        let written = length(inflater.total_out());
        if written > bytes_max {
            return Err(TOO_LARGE);
        }
        message.extend_from_slice(&step[..written - message.len()]);
        read = length(inflater.total_in());
        // A client may end with a final block of its own: an empty one, or one and a byte of padding (7.2.3.4).
        let is_all = matches!(&input[read..], [] | FINAL_BLOCK)
            || matches!(payload.get(read..), Some([] | [0]));
        match status {
            Ok(Status::Ok) => {}
            Ok(Status::StreamEnd) if is_all => return Ok(message),
            Ok(Status::StreamEnd | Status::BufError) | Err(_) => return Err(NO_DEFLATE),
        }
    }
}

fn length(total: u64) -> usize {
    usize::try_from(total).expect("it counts bytes in memory")
}
