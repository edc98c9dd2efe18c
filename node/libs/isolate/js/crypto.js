// Web Crypto: random values, digests and HMAC.

import { view } from './encoding.js';
import { expose, native, STATE } from './native.js';

/** Most bytes of one `getRandomValues`. Source: the Web Crypto standard. */
const RANDOM_BYTES_MAX = 65536;
const HASHES = ['SHA-1', 'SHA-256', 'SHA-384', 'SHA-512'];

const notSupported = (what) => new DOMException(`${what} is not supported`, 'NotSupportedError');

/** Returns the name of an algorithm, which must be one of `names`. */
function named(algorithm, names) {
  const name = `${algorithm?.name ?? algorithm}`.toUpperCase();
  if (!names.includes(name)) throw notSupported(`The algorithm ${name}`);
  return name;
}

class CryptoKey {
  constructor(token, bytes, properties) {
    if (token !== STATE) throw new TypeError('Illegal constructor');
    Object.assign(this, { [STATE]: bytes, type: 'secret' }, properties);
  }
}

function hmac(usage, algorithm, key, data) {
  named(algorithm, ['HMAC']);
  if (!(key instanceof CryptoKey)) throw new TypeError('Expected a CryptoKey');
  if (!key.usages.includes(usage)) throw new DOMException(`The key may not ${usage}`, 'InvalidAccessError');
  return native.sign(key.algorithm.hash.name, key[STATE], view(data));
}

/** Compares in a time that depends only on the lengths. */
const isEqual = (left, right) =>
  left.length === right.length && left.reduce((bits, byte, index) => bits | (byte ^ right[index]), 0) === 0;

function keyBytes(format, data) {
  if (format === 'raw') return view(data).slice();
  if (format !== 'jwk') throw notSupported(`The key format ${format}`);
  if (data?.kty !== 'oct') throw new DOMException('The key is not symmetric', 'DataError');
  return Uint8Array.fromBase64(data.k, { alphabet: 'base64url' });
}

const subtle = {
  async digest(algorithm, data) {
    return native.digest(named(algorithm, HASHES), view(data)).buffer;
  },

  async importKey(format, data, wanted, extractable, usages) {
    const name = named(wanted, ['HMAC']);
    const bytes = keyBytes(format, data);
    const algorithm = { name, hash: { name: named(wanted.hash, HASHES) }, length: bytes.length * 8 };
    if (bytes.length === 0 || (wanted.length ?? algorithm.length) !== algorithm.length) {
      throw new DOMException('The key has an invalid length', 'DataError');
    }
    if (usages.length === 0 || usages.some((usage) => usage !== 'sign' && usage !== 'verify')) {
      throw new DOMException('The usages of an HMAC key are "sign" and "verify"', 'SyntaxError');
    }
    return new CryptoKey(STATE, bytes, { algorithm, extractable: Boolean(extractable), usages: [...usages] });
  },

  async sign(algorithm, key, data) {
    return hmac('sign', algorithm, key, data).buffer;
  },

  async verify(algorithm, key, signature, data) {
    return isEqual(hmac('verify', algorithm, key, data), view(signature));
  },

  timingSafeEqual(left, right) {
    if (left.byteLength !== right.byteLength) throw new TypeError('The buffers must have the same length');
    return isEqual(view(left), view(right));
  },
};
for (const name of 'decrypt deriveBits deriveKey encrypt exportKey generateKey unwrapKey wrapKey'.split(' ')) {
  subtle[name] = () => Promise.reject(notSupported(`crypto.subtle.${name}`));
}

const crypto = {
  subtle,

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

expose({ CryptoKey, crypto });
