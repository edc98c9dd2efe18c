// The algorithms of Web Crypto: the type of their keys, as in a JWK, and their operations.

import { concat, view } from '../encoding.js';
import { native } from '../native.js';

const BLOCK_BYTES = 16;
export const HASHES = ['MD5', 'SHA-1', 'SHA-256', 'SHA-384', 'SHA-512'];

export function fail(name, message) {
  throw new DOMException(message, `${name}Error`);
}

/** The state of each `CryptoKey`. No property leads to it, so inspecting a key does not reveal its secret. */
export const states = new WeakMap();

export function stateOf(key) {
  if (!states.has(key)) throw new TypeError('Expected a CryptoKey');
  return states.get(key);
}

export function required(parameters, name) {
  if (parameters[name] === undefined) throw new TypeError(`The algorithm needs "${name}"`);
  return parameters[name];
}

/** Returns the name of an algorithm as it is spelled in `names`. */
export function named(algorithm, names) {
  const name = `${typeof algorithm === 'object' ? required(algorithm, 'name') : algorithm}`;
  const upper = name.toUpperCase();
  return names.find((it) => it.toUpperCase() === upper) ?? fail('NotSupported', `${name} is not supported`);
}

export const hashOf = (parameters) => named(required(parameters, 'hash'), HASHES.slice(1));
export const curveOf = (algorithm) => algorithm.namedCurve ?? algorithm.name;
const optional = (data) => (data == null ? '' : view(data));

/** Compares in a time that depends only on the lengths. */
export const isEqual = (left, right) =>
  left.length === right.length && left.reduce((bits, byte, index) => bits | (byte ^ right[index]), 0) === 0;

const hmac = (_, key, data) => native.hmac(key.algorithm.hash.name, key.forms.raw, data);

function rsa(operation, parameters, { algorithm, forms, type }, data, extra) {
  const saltBytes = algorithm.name === 'RSA-PSS' ? Number(required(parameters, 'saltLength')) : 0;
  if (!(saltBytes >= 0 && saltBytes <= forms.n.length)) return undefined;
  const der = type === 'public' ? forms.spki : forms.pkcs8;
  return native.rsa(`${operation} ${algorithm.name}`, algorithm.hash.name, der, data, optional(extra), saltBytes);
}

const rsaSignature = {
  kty: 'RSA',
  sign: (parameters, key, data) => rsa('sign', parameters, key, data),
  verify: (parameters, key, data, signature) => rsa('verify', parameters, key, data, signature) !== undefined,
};

const curveSignature = (kty, hash) => ({
  kty,
  sign: (parameters, key, data) => native.signOnCurve(curveOf(key.algorithm), hash(parameters), key.forms.d, data),
  verify: (parameters, key, data, signature) =>
    native.verifyOnCurve(curveOf(key.algorithm), hash(parameters), key.forms.raw, data, signature),
});

function agree(parameters, { algorithm, forms }, bits) {
  const other = stateOf(required(parameters, 'public'));
  if (
    other.type !== 'public' ||
    other.algorithm.name !== algorithm.name ||
    curveOf(other.algorithm) !== curveOf(algorithm)
  ) {
    fail('InvalidAccess', 'The other key must be a public key of the same algorithm and curve');
  }
  const shared = native.agree(curveOf(algorithm), forms.d, other.forms.raw);
  if (!shared || bits == null) return shared;
  if (!(bits >= 0 && bits <= shared.length * 8)) fail('Operation', `The secret does not have ${bits} bits`);
  if (bits % 8) shared[bits >> 3] &= 0xff00 >> (bits % 8);
  return shared.slice(0, Math.ceil(bits / 8));
}

const derivation = (derive, detail) => ({
  derive(parameters, key, bits) {
    const inputs = [hashOf(parameters), key.forms.raw, view(required(parameters, 'salt')), detail(parameters)];
    if (bits == null || bits < 0 || bits % 8 !== 0) fail('Operation', 'The length must be a multiple of 8');
    return derive(...inputs, new Uint8Array(bits / 8));
  },
});

const cipher = (kty, run) => ({
  kty,
  decrypt: (...inputs) => run('decrypt', ...inputs),
  encrypt: (...inputs) => run('encrypt', ...inputs),
});

function gcm(direction, parameters, key, data) {
  const [iv, tagBytes] = [view(required(parameters, 'iv')), (parameters.tagLength ?? 128) / 8];
  if (![4, 8, 12, 13, 14, 15, 16].includes(tagBytes)) fail('Operation', 'The tag length is invalid');
  const length = direction === 'encrypt' ? data.length : data.length - tagBytes;
  if (iv.length === 0 || length < 0) return undefined;
  const additional = optional(parameters.additionalData);
  const output = native.aes(`${direction} GCM`, key.forms.raw, data.subarray(0, length), iv, additional);
  if (direction === 'encrypt') return output.slice(0, length + tagBytes);
  return isEqual(output.subarray(length, length + tagBytes), data.subarray(length))
    ? output.slice(0, length)
    : undefined;
}

/** Only the last `length` bits of the block count, and they wrap around without a carry. */
function ctr(_, parameters, key, data) {
  const [counter, bits] = [view(required(parameters, 'counter')), required(parameters, 'length')];
  if (counter.length !== BLOCK_BYTES || !(bits >= 1 && bits <= 128) || data.length > 2 ** bits * BLOCK_BYTES) {
    fail('Operation', 'The counter is invalid, or would repeat');
  }
  const [block, period] = [BigInt(`0x${counter.toHex()}`), 1n << BigInt(bits)];
  const wrapsAt = Number(period - (block % period)) * BLOCK_BYTES;
  const wrapped = Uint8Array.fromHex((block - (block % period)).toString(16).padStart(2 * BLOCK_BYTES, '0'));
  const run = (part, start) => native.aes('CTR', key.forms.raw, part, start, '');
  return concat([run(data.subarray(0, wrapsAt), counter), run(data.subarray(wrapsAt), wrapped)]);
}

function keyWrap(direction, _, key, data) {
  if (data.length < (direction === 'encrypt' ? 16 : 24)) return undefined;
  return native.aes(`${direction} KW`, key.forms.raw, data, '', '');
}

/** An operation takes its parameters, the state of a key and its inputs. It returns `undefined` if it fails. */
export const ALGORITHMS = {
  'AES-CBC': cipher('oct', (direction, parameters, key, data) =>
    native.aes(`${direction} CBC`, key.forms.raw, data, view(required(parameters, 'iv')), ''),
  ),
  'AES-CTR': cipher('oct', ctr),
  'AES-GCM': cipher('oct', gcm),
  'AES-KW': cipher('oct', keyWrap),
  ECDH: { kty: 'EC', derive: agree },
  ECDSA: curveSignature('EC', hashOf),
  Ed25519: curveSignature('OKP', () => ''),
  HKDF: derivation(native.hkdf, (parameters) => view(required(parameters, 'info'))),
  HMAC: { kty: 'oct', sign: hmac, verify: (_, key, data, signature) => isEqual(hmac(_, key, data), signature) },
  PBKDF2: derivation(native.pbkdf2, (parameters) => Number(required(parameters, 'iterations'))),
  'RSA-OAEP': cipher('RSA', (direction, parameters, key, data) =>
    rsa(direction, parameters, key, data, parameters.label),
  ),
  'RSA-PSS': rsaSignature,
  'RSASSA-PKCS1-v1_5': rsaSignature,
  X25519: { kty: 'OKP', derive: agree },
};

export const nameOf = (parameters) => named(parameters, Object.keys(ALGORITHMS));
