// The keys of Web Crypto: generation, import and export.

import { concat, view } from '../encoding.js';
import { native } from '../native.js';
import { ALGORITHMS, curveOf, fail, hashOf, isEqual, named, nameOf, required, stateOf, states } from './algorithms.js';

const AES_BITS = [128, 192, 256];
/** Longest key that is generated. The RSA library reads no longer modulus. */
const GENERATED_BITS_MAX = 8192;
const BASE64URL = { alphabet: 'base64url', omitPadding: true };
const PUBLIC_USAGES = ['encrypt', 'verify', 'wrapKey'];
const PUBLIC_MEMBERS = { EC: ['x', 'y'], OKP: ['x'], RSA: ['n', 'e'], oct: ['k'] };
const MEMBERS = ['x', 'y', 'd', 'n', 'e', 'p', 'q', 'dp', 'dq', 'qi'];

export class CryptoKey {
  constructor() {
    throw new TypeError('Illegal constructor');
  }
}

/** Returns the usages that a key of this algorithm and type may have. */
function usagesOf(name, type) {
  let all = ['encrypt', 'decrypt', 'wrapKey', 'unwrapKey'].slice(name === 'AES-KW' ? 2 : 0);
  if (ALGORITHMS[name].sign) all = ['sign', 'verify'];
  if (ALGORITHMS[name].derive) all = ['deriveKey', 'deriveBits'];
  return all.filter((usage) => type === 'secret' || PUBLIC_USAGES.includes(usage) === (type === 'public'));
}

function create(type, { name, ...details }, forms, extractable, wanted) {
  const usages = usagesOf(name, type).filter((usage) => wanted.includes(usage));
  if (wanted.some((usage) => !usages.includes(usage)) || (usages.length === 0 && type !== 'public')) {
    fail('Syntax', `The usages of a ${type} ${name} key are: ${usagesOf(name, type).join(', ')}`);
  }
  const modulus = forms.n && {
    modulusLength: forms.n.length * 8 + 24 - Math.clz32(forms.n[0]),
    publicExponent: forms.e,
  };
  const algorithm = { name, ...modulus, ...details };
  const visible = { usages, algorithm, extractable: Boolean(extractable), type };
  const key = Object.create(CryptoKey.prototype);
  for (const name in visible)
    Object.defineProperty(key, name, { value: structuredClone(visible[name]), enumerable: true });
  states.set(key, { ...visible, forms });
  return key;
}

/** Returns the parameters that belong to a key. */
function algorithmOf(parameters) {
  const name = nameOf(parameters);
  if (name === 'HMAC' || name.startsWith('RSA')) return { name, hash: { name: hashOf(parameters) } };
  if (!name.startsWith('EC')) return { name };
  return { name, namedCurve: named(required(parameters, 'namedCurve'), ['P-256', 'P-384', 'P-521']) };
}

/** Returns the length of a new secret key, or `null` if any will do. */
export function secretBits(parameters) {
  const { name, hash } = algorithmOf(parameters);
  if (!ALGORITHMS[name].kty) return null;
  if (ALGORITHMS[name].kty !== 'oct') fail('NotSupported', `Deriving a ${name} key is not supported`);
  const blockBits = hash && (['SHA-384', 'SHA-512'].includes(hash.name) ? 1024 : 512);
  const bits = Number(parameters.length ?? blockBits ?? required(parameters, 'length'));
  const isValid = hash ? bits > 0 && bits <= GENERATED_BITS_MAX : AES_BITS.includes(bits);
  return isValid ? bits : fail('Operation', `A ${name} key cannot have ${bits} bits`);
}

function generateRsa(parameters) {
  const bits = Number(required(parameters, 'modulusLength'));
  const exponent = view(required(parameters, 'publicExponent')).reduce((sum, byte) => sum * 256 + byte, 0);
  return bits <= GENERATED_BITS_MAX && [3, 17, 37, 65537].includes(exponent) && native.generateRsaKey(bits, exponent);
}

export function generateKey(parameters, extractable, usages) {
  const algorithm = algorithmOf(parameters);
  const kty =
    ALGORITHMS[algorithm.name].kty ?? fail('NotSupported', `Generating a ${algorithm.name} key is not supported`);
  if (kty === 'oct') {
    return importKey('raw', native.random(Math.ceil(secretBits(parameters) / 8)), parameters, extractable, usages);
  }
  const forms = kty === 'RSA' ? generateRsa(parameters) : native.readCurveKey(curveOf(algorithm), 'new', '');
  if (!forms) fail('Operation', 'A key of this size or exponent is not supported');
  const isPublic = (usage) => PUBLIC_USAGES.includes(usage);
  const { spki, raw, n, e, x, y } = forms;
  return {
    publicKey: create('public', algorithm, { spki, raw, n, e, x, y }, true, usages.filter(isPublic)),
    privateKey: create(
      'private',
      algorithm,
      forms,
      extractable,
      usages.filter((usage) => !isPublic(usage)),
    ),
  };
}

/** Returns the `alg` of a JWK. */
function joseName({ name, hash, length, namedCurve }) {
  const bits = hash?.name.slice(4);
  if (name.startsWith('AES')) return `A${length}${name.slice(4)}`;
  return {
    ECDSA: `ES${namedCurve?.slice(2).replace('521', '512')}`,
    Ed25519: 'EdDSA',
    HMAC: `HS${bits}`,
    'RSA-OAEP': bits === '1' ? name : `${name}-${bits}`,
    'RSA-PSS': `PS${bits}`,
    'RSASSA-PKCS1-v1_5': `RS${bits}`,
  }[name];
}

function readJwk(jwk, kty, curve) {
  const member = (name) => {
    try {
      return Uint8Array.fromBase64(jwk[name].replace(/\+/g, '-').replace(/\//g, '_'), BASE64URL);
    } catch {
      return fail('Data', `The member "${name}" of the key is missing or invalid`);
    }
  };
  if (jwk.kty !== kty) fail('Data', `The member "kty" of the key must be "${kty}"`);
  const parts = PUBLIC_MEMBERS[kty].map(member);
  if (kty === 'oct') return { raw: parts[0] };
  if (kty === 'RSA')
    return native.readRsaKey('jwk', [...parts, ...['d', 'p', 'q'].filter((it) => jwk[it]).map(member)]);
  if (jwk.crv !== curve) fail('Data', `The member "crv" of the key must be "${curve}"`);
  const point = kty === 'EC' ? concat([[4], ...parts]) : parts[0];
  const forms = jwk.d ? native.readCurveKey(curve, 'd', member('d')) : native.readCurveKey(curve, 'raw', point);
  return forms && isEqual(forms.raw, point) ? forms : undefined;
}

function checkJwk({ alg, ext, key_ops, use }, { algorithm, extractable, usages }) {
  const expected = joseName(algorithm);
  const conflicts = {
    alg: alg && expected && alg !== expected && !(alg === 'Ed25519' && expected === 'EdDSA'),
    ext: ext === false && extractable,
    key_ops: key_ops && (new Set(key_ops).size !== key_ops.length || !new Set(usages).isSubsetOf(new Set(key_ops))),
    use: use && usages.length > 0 && use !== (ALGORITHMS[algorithm.name].sign ? 'sig' : 'enc'),
  };
  for (const name in conflicts)
    if (conflicts[name]) fail('Data', `The member "${name}" of the key forbids this import`);
}

function checkFormat(format, name) {
  const formats = { undefined: ['raw'], oct: ['jwk', 'raw'], RSA: ['jwk', 'pkcs8', 'spki'] }[ALGORITHMS[name].kty];
  if (!(formats ?? ['jwk', 'pkcs8', 'raw', 'spki']).includes(format)) {
    fail('NotSupported', `The format ${format} is not supported for ${name}`);
  }
}

export function importKey(format, data, parameters, extractable, usages) {
  const algorithm = algorithmOf(parameters);
  const { kty } = ALGORITHMS[algorithm.name];
  checkFormat(format, algorithm.name);
  if (!kty && extractable) fail('Syntax', `A ${algorithm.name} key cannot be extractable`);
  let forms;
  if (format === 'jwk') forms = readJwk(data, kty, curveOf(algorithm));
  else if (!kty || kty === 'oct') forms = { raw: view(data).slice() };
  else if (kty === 'RSA') forms = native.readRsaKey(format, [view(data)]);
  else forms = native.readCurveKey(curveOf(algorithm), format, view(data));
  if (!forms) fail('Data', `The data is not a valid ${curveOf(algorithm)} key`);
  if (kty === 'oct') {
    const bits = Number(algorithm.hash ? (parameters.length ?? forms.raw.length * 8) : forms.raw.length * 8);
    const isValid = algorithm.hash ? bits > 0 && Math.ceil(bits / 8) === forms.raw.length : AES_BITS.includes(bits);
    algorithm.length = isValid ? bits : fail('Data', 'The key has an invalid length');
  }
  const type = (forms.pkcs8 && 'private') ?? (forms.spki && 'public') ?? 'secret';
  const key = create(type, algorithm, forms, extractable, usages);
  if (format === 'jwk') checkJwk(data, stateOf(key));
  return key;
}

export function exportKey(format, key) {
  const { algorithm, extractable, forms, type, usages } = stateOf(key);
  if (!extractable) fail('InvalidAccess', 'The key is not extractable');
  checkFormat(format, algorithm.name);
  if (format !== 'jwk') {
    if ((format === 'pkcs8') !== (type === 'private')) fail('InvalidAccess', `A ${type} key has no format ${format}`);
    return forms[format].slice().buffer;
  }
  const { kty } = ALGORITHMS[algorithm.name];
  const alg = kty === 'EC' ? undefined : joseName(algorithm);
  const jwk = {
    kty,
    key_ops: [...usages],
    ...(alg && { alg }),
    ext: true,
    ...(forms.x && { crv: curveOf(algorithm) }),
  };
  for (const name of kty === 'oct' ? ['k'] : MEMBERS) {
    const bytes = forms[name === 'k' ? 'raw' : name];
    if (bytes) jwk[name] = bytes.toBase64(BASE64URL);
  }
  return jwk;
}
