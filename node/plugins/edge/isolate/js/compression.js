// Compression streams.

import { view } from './encoding.js';
import { native, STATE, tag, text } from './native.js';
import { ReadableStream } from './streams.js';

/** Input that is accepted before anything is read. Scripts often write all of a small input first. */
const QUEUED_BYTES_MAX = 1 << 20;
/** Most input that a native coder holds. The rest waits on the heap. */
const PIECE_BYTES = 16 << 10;
/** About the size of a native coder. A buffer of this size charges it to the heap. */
const CODER_BYTES = { compress: 320 << 10, decompress: 48 << 10 };

/** Output is made as it is read, so that a small input cannot fill the heap. */
class Coder {
  constructor(direction, format) {
    const step = native.coder(`${direction} ${text(format)}`);
    step[STATE] = new ArrayBuffer(CODER_BYTES[direction]);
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
          const { done, value } = await reader.read();
          output = step(value);
          if (done && !output) return controller.close();
        }
        controller.enqueue(output);
      } catch (error) {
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
