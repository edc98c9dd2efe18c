// Bodies on their way to and from the node, and their content encoding. `streams.rs` is the other end.
// The content of a body is null, a string, bytes or a stream. The `origin` of a stream lets it be sent without being read.

import { concat, encode, view } from './encoding.js';
import { load } from './lazy.js';
import { ignore, limits, STATE } from './native.js';
import { channel, endOfTurn } from './pending.js';
import { ReadableStream, streamOf } from './streams.js';

/** The id of the body of the client's request. */
export const REQUEST_ID = 0;

/** Most chunks of a script that are joined into one. */
const JOINED_CHUNKS_MAX = 256;

export const bytesOf = (content) => (typeof content === 'string' ? encode(content) : content);

const asStream = (content) => (content instanceof ReadableStream ? content : streamOf(bytesOf(content)));

/** Returns a stream of the node. Its signal can abort it only while the call lasts, so with one it is not relayed. */
export function incomingStream(id, signal) {
  const node = channel(id);
  const pull = async (controller) => {
    const chunk = await node.ask('Read');
    if (chunk.length > 0) controller.enqueue(chunk);
    else controller.close();
  };
  const stream = new ReadableStream({ pull, cancel: node.cancel }, { highWaterMark: 0 });
  if (!signal) stream[STATE].origin = { node };
  signal?.addEventListener('abort', () => {
    stream[STATE].fail(signal.reason);
    node.cancel();
  });
  return stream;
}

/** Returns the origin of a stream, which counts as read from now on. */
function takeOrigin(stream) {
  stream[STATE].isDisturbed = stream[STATE].isLocked = true;
  return stream[STATE].origin;
}

/** Workers code these two encodings, and leave any other to the script. */
function encodingOf(headers) {
  for (let index = 0; index < headers.length; index++) {
    if (headers[index][0] === 'content-encoding') return /^(gzip|br)$/.exec(headers[index][1])?.[0];
  }
}

/** Returns a stream with the chunks `first`, and then those of the reader that `open` resolves to at the first need. */
function deferred(open, cancelUnopened, first = []) {
  let reader;
  const pull = async (controller) => {
    if (first.length > 0) return controller.enqueue(first.shift());
    reader ??= open();
    reader = await reader;
    const { value, done } = await reader.read();
    if (done) controller.close();
    else controller.enqueue(value);
  };
  const cancel = (reason) => (reader?.cancel ? reader.cancel(reason) : cancelUnopened(reason));
  return new ReadableStream({ pull, cancel }, { highWaterMark: 0 });
}

/** Returns the content of a fetched response, which is decoded only if it is read. */
export function decoded(content, headers) {
  const encoding = encodingOf(headers);
  if (!encoding || content.length === 0) return content;
  const open = () => {
    const { DecompressionStream, ENCODINGS } = load('compression');
    return asStream(content).pipeThrough(new DecompressionStream(ENCODINGS[encoding].format)).getReader();
  };
  const stream = deferred(open, (reason) => asStream(content).cancel(reason));
  stream[STATE].origin = { encoding, content };
  return stream;
}

/** The encodings of the contents that were fetched with `encodeResponseBody: "manual"`. */
const fetchedEncodings = new WeakMap();

/** Returns the content of a fetched response as it is, and remembers its encoding. */
export function undecoded(content, headers) {
  if (content.length !== 0) fetchedEncodings.set(content, encodingOf(headers));
  return content;
}

/** Returns the content of a response in the encoding that its headers name. */
export function encoded(content, headers) {
  const encoding = encodingOf(headers);
  if (!encoding || content === null) return content;
  const origin = content[STATE]?.origin;
  if (origin?.encoding === encoding) return takeOrigin(content).content;
  if (origin?.bytes?.length > 0) return encoded(takeOrigin(content).bytes, headers);
  if (fetchedEncodings.get(content) === encoding) return content;
  const { CompressionStream, ENCODINGS } = load('compression');
  const { format, isEncoded } = ENCODINGS[encoding];
  const compress = (stream) => stream.pipeThrough(new CompressionStream(format));
  // What is decoded from another encoding is plain. Only bytes of unknown origin are judged by their start.
  if (origin?.encoding) return compress(content);
  if (content instanceof ReadableStream) return encodedOnce(content.getReader(), isEncoded, compress);
  return typeof content !== 'string' && isEncoded(content, true) ? content : compress(asStream(content));
}

/** Encodes a stream unless it begins in that format, which deployed functions send without `encodeBody: "manual"`. */
function encodedOnce(source, isEncoded, compress) {
  const cancel = (reason) => source.cancel(reason);
  const open = async () => {
    let [start, verdict] = [new Uint8Array(), undefined];
    while (verdict === undefined) {
      const { value, done } = await source.read();
      if (!done) start = concat([start, view(value)]);
      verdict = isEncoded(start, done);
    }
    const all = deferred(() => source, cancel, [start]);
    return (verdict ? all : compress(all)).getReader();
  };
  return deferred(open, cancel);
}

/** Copies a stream to the node. The chunks of one turn of the event loop share a frame. */
class Pump {
  #reader;
  #reading = null;
  #chunks = [];
  #size = 0;
  isDone = false;

  constructor(stream) {
    this.#reader = stream.getReader();
  }

  /** Reads what is there without I/O, up to a full frame. */
  async gather() {
    const turn = endOfTurn();
    while (!this.isDone && this.#size < limits.chunkBytes && this.#chunks.length < JOINED_CHUNKS_MAX) {
      this.#reading ??= this.#reader.read();
      const read = await Promise.race([this.#reading, turn]);
      if (!read) return;
      this.#reading = null;
      this.isDone = read.done;
      if (read.done) return;
      // The producer may reuse its buffer.
      this.#chunks.push(view(read.value).slice());
      this.#size += read.value.byteLength;
    }
  }

  take() {
    this.#size = 0;
    return this.#chunks.length === 1 ? this.#chunks.pop() : concat(this.#chunks.splice(0));
  }

  /** Resolves when the stream has ended, or was cancelled because its reader has gone. */
  async run(node, signal) {
    let cancelled;
    const cancel = (reason) => {
      cancelled ??= this.#reader.cancel(reason).catch(ignore);
    };
    node.whenGone(() => cancel(new Error('The connection was closed')));
    signal?.addEventListener('abort', () => cancel(signal.reason));
    try {
      while (!cancelled) {
        const bytes = this.take();
        for (let at = 0; at < bytes.length && !cancelled; at += limits.chunkBytes) {
          await node.ask('Write', bytes.subarray(at, at + limits.chunkBytes));
        }
        if (this.isDone && !cancelled) return node.tell('Write');
        await this.#reading;
        await this.gather();
      }
    } catch (error) {
      cancel(error);
      node.cancel();
      throw error;
    }
    node.cancel();
    await cancelled;
  }
}

const whole = (body) => ({ content: 'Whole', body });

async function pumped(stream, length) {
  const [node, pump] = [channel(), new Pump(stream)];
  await pump.gather();
  if (pump.isDone) return whole(pump.take());
  return { content: { Written: [node.id, length ?? null] }, body: '', write: (signal) => pump.run(node, signal) };
}

/**
 * Prepares content for a frame. Returns, or resolves to, the `content` for its head, its `body`, and perhaps a function
 * `write` that sends the rest once the frame is sent.
 */
export function outgoing(content) {
  if (!(content instanceof ReadableStream)) {
    // A UTF-16 code unit takes at most three bytes.
    if (content === null || content.length * 3 <= limits.bodyBytes) return whole(content ?? '');
    const bytes = bytesOf(content);
    return bytes.length <= limits.bodyBytes ? whole(bytes) : pumped(streamOf(bytes), bytes.length);
  }
  const { origin, length } = content[STATE];
  if (origin?.bytes) return outgoing(takeOrigin(content).bytes);
  if (origin?.node?.isOpen()) return { content: { Relayed: takeOrigin(content).node.id }, body: '' };
  return pumped(content, length);
}
