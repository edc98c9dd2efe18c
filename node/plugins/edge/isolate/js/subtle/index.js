// `crypto.subtle`.

import { decode, encode, view } from '../encoding.js';
import { native, tag } from '../native.js';
import { ALGORITHMS, fail, HASHES, isEqual, named, nameOf, stateOf } from './algorithms.js';
import { CryptoKey, exportKey, generateKey, importKey, secretBits } from './keys.js';

const OPERATIONS = { deriveBits: 'derive', deriveKey: 'derive', unwrapKey: 'decrypt', wrapKey: 'encrypt' };

function run(usage, parameters, key, ...inputs) {
  const [state, name] = [stateOf(key), nameOf(parameters)];
  if (state.algorithm.name !== name) fail('InvalidAccess', `The key is for ${state.algorithm.name}, not for ${name}`);
  if (!state.usages.includes(usage)) fail('InvalidAccess', `The key may not ${usage}`);
  const result = ALGORITHMS[name][OPERATIONS[usage] ?? usage](parameters, state, ...inputs);
  return result ?? fail('Operation', `${name} failed to ${usage}`);
}

class SubtleCrypto {
  async digest(algorithm, data) {
    return native.digest(named(algorithm, HASHES), view(data)).buffer;
  }

  async generateKey(algorithm, extractable, usages) {
    return generateKey(algorithm, extractable, [...usages]);
  }

  async importKey(format, data, algorithm, extractable, usages) {
    return importKey(format, data, algorithm, extractable, [...usages]);
  }

  async exportKey(format, key) {
    return exportKey(format, key);
  }

  async sign(algorithm, key, data) {
    return run('sign', algorithm, key, view(data)).buffer;
  }

  async verify(algorithm, key, signature, data) {
    return run('verify', algorithm, key, view(data), view(signature));
  }

  async encrypt(algorithm, key, data) {
    return run('encrypt', algorithm, key, view(data)).buffer;
  }

  async decrypt(algorithm, key, data) {
    return run('decrypt', algorithm, key, view(data)).buffer;
  }

  async deriveBits(algorithm, key, bits) {
    return run('deriveBits', algorithm, key, bits).buffer;
  }

  async deriveKey(algorithm, key, derived, extractable, usages) {
    return importKey('raw', run('deriveKey', algorithm, key, secretBits(derived)), derived, extractable, [...usages]);
  }

  async wrapKey(format, key, wrappingKey, algorithm) {
    const data = exportKey(format, key);
    return run('wrapKey', algorithm, wrappingKey, format === 'jwk' ? encode(JSON.stringify(data)) : view(data)).buffer;
  }

  async unwrapKey(format, wrapped, wrappingKey, algorithm, unwrapped, extractable, usages) {
    const data = run('unwrapKey', algorithm, wrappingKey, view(wrapped));
    return importKey(format, format === 'jwk' ? JSON.parse(decode(data)) : data, unwrapped, extractable, [...usages]);
  }

  timingSafeEqual(left, right) {
    if (left.byteLength !== right.byteLength) throw new TypeError('The buffers must have the same length');
    return isEqual(view(left), view(right));
  }
}

tag({ CryptoKey, SubtleCrypto });

export const subtle = new SubtleCrypto();
export { CryptoKey, SubtleCrypto };
