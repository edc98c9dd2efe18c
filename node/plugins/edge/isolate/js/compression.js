// Compression streams, and the content encodings of bodies.

import { TextDecoder, view } from './encoding.js';
import { native, STATE, tag, text } from './native.js';
import { ReadableStream } from './streams.js';

/** Input that is accepted before anything is read. Scripts often write all of a small input first. */
const QUEUED_BYTES_MAX = 1 << 20;
/** Most input that a native coder holds. The rest waits on the heap. */
const PIECE_BYTES = 16 << 10;
/** About the size of a native coder. A buffer of this size charges it to the heap. */
const CODER_BYTES = { compress: 320 << 10, decompress: 48 << 10, 'compress brotli': 1536 << 10 };
/** The first bytes of gzip: its magic number and its only method. Source: RFC 1952, 2.3.1. */
const GZIP_START = [0x1f, 0x8b, 8];
/** A stream that begins with this many bytes of text is plain. */
const TEXT_BYTES_MIN = 32;

/** Output is made as it is read, so that a small input cannot fill the heap. */
class Coder {
  constructor(direction, format) {
    const kind = `${direction} ${text(format)}`;
    let step = native.coder(kind);
    const charge = () => {
      const bytes = (CODER_BYTES[kind] ?? CODER_BYTES[direction]) + (step.windowBytes?.() ?? 0);
      if (step[STATE]?.byteLength === bytes) return;
      // The smaller buffer is freed first.
      step[STATE] = undefined;
      step[STATE] = new ArrayBuffer(bytes);
    };
    charge();
    const transform = (chunk, queue) => {
      const bytes = view(chunk);
      for (let at = 0; at < bytes.length; at += PIECE_BYTES) queue.enqueue(bytes.slice(at, at + PIECE_BYTES));
    };
    const input = new TransformStream({ transform }, {}, { highWaterMark: QUEUED_BYTES_MAX, size: (it) => it.length });
    const reader = input.readable.getReader();
    const pull = async (controller) => {
      try {
        let output = step('');
        while (!output) {
          // A header alone makes Brotli allocate its window, and the input may then stall.
          charge();
          const { done, value } = await reader.read();
          output = step(value);
          if (done && !output) return controller.close();
        }
        charge();
        controller.enqueue(output);
      } catch (error) {
        // An errored stream must not keep a window for which the heap was not charged.
        step = undefined;
        controller.error(error);
        await reader.cancel(error);
      }
    };
    this.readable = new ReadableStream({ pull, cancel: (reason) => reader.cancel(reason) }, { highWaterMark: 0 });
    this.writable = input.writable;
  }
}

export class CompressionStream extends Coder {
  constructor(format) {
    super('compress', format);
  }
}

export class DecompressionStream extends Coder {
  constructor(format) {
    super('decompress', format);
  }
}

tag({ CompressionStream, DecompressionStream });

/**
 * The content encodings. `isEncoded` returns whether a body that begins with these bytes is in the format, or undefined
 * if that takes more of them.
 */
export const ENCODINGS = {
  br: { format: 'brotli', isEncoded: isBrotli },
  gzip: { format: 'gzip', isEncoded: isGzip },
};

function isGzip(start, isWhole) {
  if (!isWhole && start.length < GZIP_START.length) return undefined;
  return GZIP_START.every((byte, index) => start[index] === byte);
}

function isBrotli(start, isWhole) {
  const verdict = native.isBrotli(start, isWhole);
  if (verdict === false || !isText(start, isWhole)) return verdict;
  // A line of text, such as a server-sent event, must not wait for the next.
  const isLine = start.at(-1) === 10 && start.length >= 6;
  return isWhole || isLine || start.length >= TEXT_BYTES_MIN ? false : undefined;
}

/** Text in an uncompressed meta-block can be valid UTF-8 too, but its header has control codes that begin no text. */
function isText(start, isWhole) {
  if (start.subarray(0, 4).some((byte) => byte <= 0x08 || byte === 0x10)) return false;
  try {
    new TextDecoder('utf-8', { fatal: true }).decode(start, { stream: !isWhole });
    return true;
  } catch {
    return false;
  }
}
