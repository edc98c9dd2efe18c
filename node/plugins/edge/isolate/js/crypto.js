// The global `crypto`, and its random values.

import { view } from './encoding.js';
import { load } from './lazy.js';
import { expose, missing, native } from './native.js';

/** Most bytes of one `getRandomValues`. Source: the Web Crypto standard. */
const RANDOM_BYTES_MAX = 65536;

const crypto = {
  DigestStream: missing('crypto.DigestStream'),

  get subtle() {
    return load('subtle').subtle;
  },

  getRandomValues(array) {
    if (!ArrayBuffer.isView(array) || !/int/i.test(array[Symbol.toStringTag])) {
      throw new DOMException('Expected an array of integers', 'TypeMismatchError');
    }
    if (array.byteLength > RANDOM_BYTES_MAX) {
      throw new DOMException(`The array is larger than ${RANDOM_BYTES_MAX} bytes`, 'QuotaExceededError');
    }
    view(array).set(native.random(array.byteLength));
    return array;
  },

  randomUUID() {
    const bytes = native.random(16);
    bytes[6] = (bytes[6] & 0x0f) | 0x40;
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    return bytes.toHex().replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  },
};

expose({ crypto });
