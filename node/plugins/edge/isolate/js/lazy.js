// The large APIs. Each is compiled when a script first uses it, so that a process starts quickly.

import { native } from './native.js';

const loaded = {};

/** Returns the exports of an API. */
export function load(api) {
  loaded[api] ??= native.load(api);
  return loaded[api];
}

const GLOBALS = {
  CompressionStream: 'compression',
  CryptoKey: 'subtle',
  DecompressionStream: 'compression',
  HTMLRewriter: 'html',
  Intl: 'intl',
  MessageChannel: 'messages',
  MessageEvent: 'messages',
  MessagePort: 'messages',
  SubtleCrypto: 'subtle',
  URLPattern: 'urlpattern',
};
for (const [name, api] of Object.entries(GLOBALS)) {
  const set = (value) => Object.defineProperty(globalThis, name, { value, writable: true });
  Object.defineProperty(globalThis, name, { get: () => load(api)[name], set, configurable: true });
}

// The engine's own versions of these methods ignore their arguments.
for (const [type, ...names] of [
  [Array, 'toLocaleString'],
  [BigInt, 'toLocaleString'],
  [Date, 'toLocaleDateString', 'toLocaleString', 'toLocaleTimeString'],
  [Number, 'toLocaleString'],
  [String, 'localeCompare', 'toLocaleLowerCase', 'toLocaleUpperCase'],
  [Object.getPrototypeOf(Uint8Array), 'toLocaleString'],
]) {
  for (const name of names) {
    function value(first, second, third) {
      return load('intl').METHODS[type.name][name](this, first, second, third);
    }
    Object.defineProperty(type.prototype, name, { value, writable: true, configurable: true });
  }
}
