// UTF-8, and conversions between the types that hold bytes.

import { expose, native, text } from './native.js';

export const isBinary = (value) => value instanceof ArrayBuffer || ArrayBuffer.isView(value);

/** Returns the bytes of a buffer or view, without copying them. */
export function view(source) {
  if (source instanceof ArrayBuffer) return new Uint8Array(source);
  if (ArrayBuffer.isView(source)) return new Uint8Array(source.buffer, source.byteOffset, source.byteLength);
  throw new TypeError('Expected an ArrayBuffer or a view of one');
}

export const encode = (value) => native.encode(text(value));

const withoutBom = (string) => (string[0] === '\ufeff' ? string.slice(1) : string);

/** Returns the text of a string or of UTF-8 bytes, without a byte order mark. */
export const decode = (data) => withoutBom(typeof data === 'string' ? data : native.decode(data));

export function concat(chunks) {
  const bytes = new Uint8Array(chunks.reduce((sum, chunk) => sum + chunk.length, 0));
  let offset = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, offset);
    offset += chunk.length;
  }
  return bytes;
}

export class TextEncoder {
  get encoding() {
    return 'utf-8';
  }

  encode(input = '') {
    return encode(input);
  }

  encodeInto(input, target) {
    const bytes = encode(input);
    let written = Math.min(bytes.length, target.length);
    while ((bytes[written] & 0xc0) === 0x80) written--;
    const fitting = bytes.subarray(0, written);
    target.set(fitting);
    return { read: native.decode(fitting).length, written };
  }
}

/** Returns where an unfinished sequence at the end starts, or else the length. */
function completeLength(bytes) {
  for (let back = 1; back <= Math.min(3, bytes.length); back++) {
    const byte = bytes[bytes.length - back];
    if (byte >= [0xc0, 0xe0, 0xf0][back - 1]) return bytes.length - back;
    if ((byte & 0xc0) !== 0x80) break;
  }
  return bytes.length;
}

export class TextDecoder {
  #rest = null;
  #hasStarted = false;

  constructor(label = 'utf-8', options = {}) {
    if (!/^\s*(utf-?8|unicode-1-1-utf-8)\s*$/i.test(label)) {
      throw new RangeError(`The encoding "${label}" is not supported`);
    }
    this.encoding = 'utf-8';
    this.fatal = Boolean(options?.fatal);
    this.ignoreBOM = Boolean(options?.ignoreBOM);
  }

  decode(input = new Uint8Array(), options = {}) {
    const bytes = this.#rest ? concat([this.#rest, view(input)]) : view(input);
    const end = options?.stream ? completeLength(bytes) : bytes.length;
    const keepsBom = this.ignoreBOM || this.#hasStarted;
    this.#rest = end < bytes.length ? bytes.slice(end) : null;
    this.#hasStarted = Boolean(options?.stream) && (this.#hasStarted || end > 0);
    const string = (this.fatal ? native.decodeStrictly : native.decode)(bytes.subarray(0, end));
    if (string === undefined) throw new TypeError('The data is not valid UTF-8');
    return keepsBom ? string : withoutBom(string);
  }
}

expose({ TextDecoder, TextEncoder });
