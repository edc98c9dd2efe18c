// Transform streams.

import { encode, TextDecoder, view } from './encoding.js';
import { expose, STATE } from './native.js';
import { deferred, ReadableStream, WritableStream } from './streams.js';

class TransformStream {
  constructor(transformer, writableStrategy, readableStrategy) {
    let pulled = deferred();
    const stopWriting = (reason) => {
      this.writable[STATE].fail(reason);
      pulled.resolve();
    };
    const cancel = (reason) => {
      stopWriting(reason);
      return transformer?.cancel?.(reason);
    };
    const strategy = { highWaterMark: readableStrategy?.highWaterMark ?? 0, size: readableStrategy?.size };
    this.readable = new ReadableStream({ pull: () => pulled.resolve(), cancel }, strategy);
    const source = this.readable[STATE];
    const controller = {
      get desiredSize() {
        return source.controller.desiredSize;
      },
      enqueue: (chunk) => source.enqueue(chunk),
      error: (reason) => {
        source.fail(reason);
        stopWriting(reason);
      },
      terminate: () => {
        if (source.isOpen) source.close();
        stopWriting(new TypeError('The stream was terminated'));
      },
    };
    const sink = {
      write: async (chunk) => {
        while (source.isOpen && !source.hasDemand) {
          pulled = deferred();
          await pulled.promise;
        }
        if (!source.isOpen) throw this.writable[STATE].reason;
        await (transformer?.transform ? transformer.transform(chunk, controller) : source.enqueue(chunk));
      },
      close: async () => {
        await transformer?.flush?.(controller);
        if (source.isOpen) source.close();
      },
      abort: (reason) => transformer?.cancel?.(reason),
    };
    this.writable = new WritableStream(sink, writableStrategy);
    const state = this.writable[STATE];
    state.closed.promise.catch((reason) => source.isOpen && controller.error(reason));
    state.last = Promise.resolve(transformer?.start?.(controller)).catch(controller.error);
  }
}

class TextEncoderStream extends TransformStream {
  constructor() {
    // The first half of a surrogate pair waits for the next chunk.
    let rest = '';
    const transform = (chunk, controller) => {
      const string = `${rest}${chunk}`;
      rest = /[\ud800-\udbff]/.test(string.slice(-1)) ? string.slice(-1) : '';
      if (string !== rest) controller.enqueue(encode(string.slice(0, string.length - rest.length)));
    };
    super({ transform, flush: (controller) => rest && controller.enqueue(encode(rest)) });
  }
}

class TextDecoderStream extends TransformStream {
  constructor(label, options) {
    const decoder = new TextDecoder(label, options);
    const emit = (string, controller) => string && controller.enqueue(string);
    super({
      transform: (chunk, controller) => emit(decoder.decode(chunk, { stream: true }), controller),
      flush: (controller) => emit(decoder.decode(), controller),
    });
  }
}

const copyOf = (chunk) => (typeof chunk === 'string' ? encode(chunk) : view(chunk).slice());

class IdentityTransformStream extends TransformStream {
  constructor(strategy) {
    super({ transform: (chunk, controller) => controller.enqueue(copyOf(chunk)) }, strategy);
  }
}

/** As a body, it is sent with a `Content-Length`. */
class FixedLengthStream extends TransformStream {
  constructor(length, strategy) {
    let left = Number(length);
    if (!Number.isSafeInteger(left) || left < 0) throw new TypeError('The length must be a number of bytes');
    const transform = (chunk, controller) => {
      const bytes = copyOf(chunk);
      left -= bytes.length;
      if (left < 0) throw new TypeError(`The stream has more than ${length} bytes`);
      controller.enqueue(bytes);
    };
    const flush = () => {
      if (left > 0) throw new TypeError(`The stream has fewer than ${length} bytes`);
    };
    super({ transform, flush }, strategy);
    this.readable[STATE].length = left;
  }
}

expose({ FixedLengthStream, IdentityTransformStream, TextDecoderStream, TextEncoderStream, TransformStream });
