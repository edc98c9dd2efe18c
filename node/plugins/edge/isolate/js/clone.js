// The structured clone algorithm, without transfers.

import { Blob } from './forms.js';
import { expose, unsupported } from './native.js';

const ERRORS = { EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError };

const refusal = (what) => new DOMException(`${what} cannot be cloned`, 'DataCloneError');

/** Returns a copy of an object without the values that it contains. */
function shell(value, copies) {
  if (Array.isArray(value)) return new Array(value.length);
  if (value instanceof Map) return new Map();
  if (value instanceof Set) return new Set();
  if (value instanceof Date) return new Date(value);
  if (value instanceof RegExp) return new RegExp(value);
  if (value instanceof ArrayBuffer) return value.slice(0);
  if (value instanceof Blob) return value;
  if (ArrayBuffer.isView(value)) {
    const View = globalThis[value[Symbol.toStringTag]];
    return new View(clone(value.buffer, copies), value.byteOffset, value.length ?? value.byteLength);
  }
  if (value instanceof Error) {
    const error = new (ERRORS[value.name] ?? Error)(value.message);
    if ('cause' in value) error.cause = undefined;
    return Object.defineProperty(error, 'stack', { value: value.stack, writable: true, configurable: true });
  }
  if ([BigInt, Boolean, Number, String].some((type) => value instanceof type)) return Object(value.valueOf());
  if (value[Symbol.toStringTag]) throw refusal(value[Symbol.toStringTag]);
  return {};
}

function clone(value, copies) {
  if (typeof value === 'function' || typeof value === 'symbol') throw refusal(`A ${typeof value}`);
  if (typeof value !== 'object' || value === null) return value;
  if (copies.has(value)) return copies.get(value);
  const copy = shell(value, copies);
  copies.set(value, copy);
  if (copy instanceof Map) for (const [key, item] of value) copy.set(clone(key, copies), clone(item, copies));
  else if (copy instanceof Set) for (const item of value) copy.add(clone(item, copies));
  else if (copy instanceof Error && 'cause' in copy) copy.cause = clone(value.cause, copies);
  else if (Array.isArray(copy) || Object.getPrototypeOf(copy) === Object.prototype) {
    // An assignment would treat the key `__proto__` as the prototype.
    for (const [key, item] of Object.entries(value)) {
      const property = { value: clone(item, copies), writable: true, enumerable: true, configurable: true };
      Object.defineProperty(copy, key, property);
    }
  }
  return copy;
}

function structuredClone(value, options) {
  if (options?.transfer?.length > 0) throw unsupported('The option "transfer" of structuredClone');
  return clone(value, new Map());
}

expose({ structuredClone });
