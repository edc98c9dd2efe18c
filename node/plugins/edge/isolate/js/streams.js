// Streams with default readers and writers, backpressure, and piping. There are no BYOB readers.
// web-streams-polyfill is not used: it would double the source that each new process compiles, and has no public
// way to tell whether a stream was read, which `bodyUsed` needs.

import { concat, view } from './encoding.js';
import { AbortController } from './events.js';
import { expose, ignore, refuse, STATE } from './native.js';

/** Returns a promise with its resolvers, whose rejection needs no handler. */
export function deferred() {
  const resolvers = Promise.withResolvers();
  resolvers.promise.catch(ignore);
  return resolvers;
}

const sizeOf = (strategy, chunk) => (strategy?.size ? strategy.size(chunk) : 1);

/** The state of a readable stream. */
class Source {
  status = 'readable';
  chunks = [];
  size = 0;
  reads = [];
  closed = deferred();
  isLocked = false;
  isDisturbed = false;
  isClosing = false;
  /** True while `start` or `pull` runs. */
  isBusy = true;
  wantsPull = true;

  constructor(source, strategy) {
    this.source = source;
    this.strategy = strategy;
    this.highWaterMark = strategy?.highWaterMark ?? (source.type === 'bytes' ? 0 : 1);
    const state = this;
    this.controller = {
      get desiredSize() {
        if (state.status === 'readable') return state.highWaterMark - state.size;
        return state.status === 'closed' ? 0 : null;
      },
      enqueue: (chunk) => this.enqueue(chunk),
      close: () => this.close(),
      error: (reason) => this.fail(reason),
    };
    this.resumeAfter(source.start?.(this.controller));
  }

  get isOpen() {
    return this.status === 'readable' && !this.isClosing;
  }

  get hasDemand() {
    return this.reads.length > 0 || this.size < this.highWaterMark;
  }

  resumeAfter(result) {
    const resume = () => {
      this.isBusy = false;
      if (this.wantsPull) this.pull();
    };
    Promise.resolve(result).then(resume, (reason) => this.fail(reason));
  }

  pull() {
    this.wantsPull = this.isBusy;
    if (this.isBusy || !this.isOpen || !this.hasDemand) return;
    this.isBusy = true;
    this.resumeAfter(Promise.try(() => this.source.pull?.(this.controller)));
  }

  enqueue(value) {
    if (!this.isOpen) throw new TypeError('The stream is closed');
    if (this.reads.length > 0) {
      this.reads.shift().resolve({ value, done: false });
    } else {
      const size = sizeOf(this.strategy, value);
      this.chunks.push({ value, size });
      this.size += size;
    }
    this.pull();
  }

  close() {
    if (!this.isOpen) throw new TypeError('The stream is closed');
    this.isClosing = true;
    if (this.chunks.length === 0) this.finish();
  }

  finish() {
    this.status = 'closed';
    this.chunks = [];
    for (const read of this.reads.splice(0)) read.resolve({ value: undefined, done: true });
    this.closed.resolve();
  }

  fail(reason) {
    if (this.status !== 'readable') return;
    this.status = 'errored';
    this.reason = reason;
    this.chunks = [];
    for (const read of this.reads.splice(0)) read.reject(reason);
    this.closed.reject(reason);
  }

  read() {
    this.isDisturbed = true;
    if (this.status === 'errored') return Promise.reject(this.reason);
    if (this.status === 'closed') return Promise.resolve({ value: undefined, done: true });
    const read = Promise.withResolvers();
    if (this.chunks.length > 0) {
      const { value, size } = this.chunks.shift();
      this.size -= size;
      read.resolve({ value, done: false });
    } else {
      this.reads.push(read);
    }
    if (this.isClosing && this.chunks.length === 0) this.finish();
    else this.pull();
    return read.promise;
  }

  async cancel(reason) {
    this.isDisturbed = true;
    if (this.status === 'errored') throw this.reason;
    if (this.status === 'closed') return;
    this.finish();
    await this.source.cancel?.(reason);
  }
}

/** The state of a writable stream. */
class Sink {
  status = 'writable';
  size = 0;
  closed = deferred();
  /** Pending while there is backpressure. */
  room = null;
  isLocked = false;
  isClosing = false;
  aborter = new AbortController();

  constructor(sink, strategy) {
    this.sink = sink;
    this.strategy = strategy;
    this.highWaterMark = strategy?.highWaterMark ?? 1;
    this.controller = { signal: this.aborter.signal, error: (reason) => this.fail(reason) };
    this.last = Promise.resolve(sink.start?.(this.controller)).catch((reason) => this.fail(reason));
  }

  get ready() {
    if (this.status === 'errored') return this.closed.promise;
    if (this.size < this.highWaterMark || this.isClosing) return Promise.resolve();
    this.room ??= deferred();
    return this.room.promise;
  }

  /** Runs an operation of the sink after all earlier ones. */
  schedule(operation) {
    const result = this.last.then(() => {
      if (this.status === 'errored') throw this.reason;
      return operation();
    });
    this.last = result.catch((reason) => this.fail(reason));
    return result;
  }

  refusal() {
    return Promise.reject(this.status === 'errored' ? this.reason : new TypeError('The stream is closed'));
  }

  write(chunk) {
    if (this.isClosing) return this.refusal();
    const size = sizeOf(this.strategy, chunk);
    this.size += size;
    return this.schedule(async () => {
      await this.sink.write?.(chunk, this.controller);
      this.size -= size;
      if (this.size >= this.highWaterMark) return;
      this.room?.resolve();
      this.room = null;
    });
  }

  close() {
    if (this.isClosing) return this.refusal();
    this.isClosing = true;
    this.room?.resolve();
    return this.schedule(async () => {
      await this.sink.close?.();
      this.status = 'closed';
      this.closed.resolve();
    });
  }

  fail(reason) {
    if (this.status !== 'writable') return;
    this.status = 'errored';
    this.reason = reason;
    this.room?.reject(reason);
    this.closed.reject(reason);
  }

  async abort(reason) {
    if (this.status !== 'writable') return;
    this.aborter.abort(reason);
    this.fail(reason);
    await this.last;
    await this.sink.abort?.(reason);
  }
}

function unlocked(stream) {
  if (stream.locked) throw new TypeError('The stream is locked');
  return stream[STATE];
}

/** The exclusive use of a stream, by a reader or a writer. */
class Lock {
  #state;

  constructor(stream) {
    this.#state = unlocked(stream);
    this.#state.isLocked = true;
  }

  /** Runs an operation on the state of the stream, or rejects if the lock was released. */
  [STATE](operation) {
    return this.#state ? operation(this.#state) : Promise.reject(new TypeError('The lock was released'));
  }

  get closed() {
    return this[STATE]((state) => state.closed.promise);
  }

  releaseLock() {
    if (!this.#state) return;
    for (const read of this.#state.reads?.splice(0) ?? []) read.reject(new TypeError('The lock was released'));
    this.#state.isLocked = false;
    this.#state = null;
  }
}

class ReadableStreamDefaultReader extends Lock {
  read() {
    return this[STATE]((source) => source.read());
  }

  cancel(reason) {
    return this[STATE]((source) => source.cancel(reason));
  }
}

class WritableStreamDefaultWriter extends Lock {
  get ready() {
    return this[STATE]((sink) => sink.ready);
  }

  get desiredSize() {
    return this[STATE]((sink) => ({ writable: sink.highWaterMark - sink.size, closed: 0, errored: null })[sink.status]);
  }

  write(chunk) {
    return this[STATE]((sink) => sink.write(chunk));
  }

  close() {
    return this[STATE]((sink) => sink.close());
  }

  abort(reason) {
    return this[STATE]((sink) => sink.abort(reason));
  }
}

export class ReadableStream {
  constructor(source, strategy) {
    refuse(source, ['autoAllocateChunkSize'], 'ReadableStream');
    this[STATE] = new Source(source ?? {}, strategy);
  }

  static from(iterable) {
    const iterator = (async function* () {
      yield* iterable;
    })();
    const pull = async (controller) => {
      const { value, done } = await iterator.next();
      if (done) controller.close();
      else controller.enqueue(value);
    };
    return new ReadableStream({ pull, cancel: () => iterator.return() }, { highWaterMark: 0 });
  }

  get locked() {
    return this[STATE].isLocked;
  }

  getReader(options) {
    refuse(options, ['mode'], 'getReader');
    return new ReadableStreamDefaultReader(this);
  }

  async cancel(reason) {
    await unlocked(this).cancel(reason);
  }

  async *values(options) {
    const reader = this.getReader();
    try {
      for (let read = await reader.read(); !read.done; read = await reader.read()) yield read.value;
    } finally {
      const cancelled = options?.preventCancel ? undefined : reader.cancel();
      reader.releaseLock();
      await cancelled;
    }
  }

  [Symbol.asyncIterator](options) {
    return this.values(options);
  }

  tee() {
    const reader = this.getReader();
    const open = () => branches.map((branch) => branch[STATE]).filter((source) => source.isOpen);
    const pull = async () => {
      const { value, done } = await reader.read();
      for (const source of open()) {
        if (done) source.close();
        else source.enqueue(value);
      }
    };
    const cancel = (reason) => (open().length === 0 ? reader.cancel(reason) : undefined);
    const branches = [new ReadableStream({ pull, cancel }), new ReadableStream({ pull, cancel })];
    reader.closed.catch((reason) => {
      for (const source of open()) source.fail(reason);
    });
    return [...branches];
  }

  pipeThrough({ readable, writable }, options) {
    unlocked(this);
    unlocked(writable);
    this.pipeTo(writable, options).catch(ignore);
    return readable;
  }

  async pipeTo(destination, { preventAbort, preventCancel, preventClose, signal } = {}) {
    unlocked(destination);
    const [reader, writer] = [this.getReader(), destination.getWriter()];
    const stop = deferred();
    writer.closed.catch(stop.reject);
    signal?.addEventListener('abort', () => stop.reject(signal.reason));
    const copy = async () => {
      for (let read = await reader.read(); !read.done; read = await reader.read()) await writer.write(read.value);
    };
    try {
      signal?.throwIfAborted();
      await Promise.race([copy(), stop.promise]);
      if (!preventClose) await writer.close();
    } catch (reason) {
      await Promise.allSettled([preventAbort || writer.abort(reason), preventCancel || reader.cancel(reason)]);
      throw reason;
    } finally {
      reader.releaseLock();
      writer.releaseLock();
    }
  }
}

export class WritableStream {
  constructor(sink, strategy) {
    this[STATE] = new Sink(sink ?? {}, strategy);
  }

  get locked() {
    return this[STATE].isLocked;
  }

  getWriter() {
    return new WritableStreamDefaultWriter(this);
  }

  async close() {
    await unlocked(this).close();
  }

  async abort(reason) {
    await unlocked(this).abort(reason);
  }
}

export function streamOf(bytes) {
  const stream = ReadableStream.from(bytes.length > 0 ? [bytes] : []);
  stream[STATE].origin = { bytes };
  return stream;
}

/** Reads a stream of bytes to its end. */
export async function collect(stream) {
  const chunks = [];
  // The producer may reuse its buffer.
  for await (const chunk of stream) chunks.push(view(chunk).slice());
  return concat(chunks);
}

class CountQueuingStrategy {
  constructor({ highWaterMark }) {
    this.highWaterMark = highWaterMark;
  }

  size() {
    return 1;
  }
}

class ByteLengthQueuingStrategy extends CountQueuingStrategy {
  size(chunk) {
    return chunk.byteLength;
  }
}

expose({ ByteLengthQueuingStrategy, CountQueuingStrategy });
expose({ ReadableStream, ReadableStreamDefaultReader, WritableStream, WritableStreamDefaultWriter });
