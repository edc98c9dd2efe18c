// Text encodings, and conversions between the types that hold bytes.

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

export class TextDecoder {
  #unfinished = null;

  constructor(label = 'utf-8', options = {}) {
    this.encoding = native.encodingName(text(label));
    if (!this.encoding) throw new RangeError(`The encoding "${label}" is not supported`);
    this.fatal = Boolean(options?.fatal);
    this.ignoreBOM = Boolean(options?.ignoreBOM);
  }

  decode(input = new Uint8Array(), options = {}) {
    const [decoder, isLast] = [this.#unfinished ?? native.decoder(this), !options?.stream];
    this.#unfinished = isLast ? null : decoder;
    const string = decoder(view(input), isLast);
    if (string === undefined) throw new TypeError(`The data is not valid ${this.encoding}`);
    return string;
  }
}

expose({ TextDecoder, TextEncoder });
