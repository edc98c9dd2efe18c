// URLs and their query parameters.

import { expose, native, STATE, text } from './native.js';

/** A list of names and values, in which a name may repeat. */
export class Pairs {
  [STATE] = [];

  get(name) {
    return this.getAll(name)[0] ?? null;
  }

  getAll(name) {
    const wanted = text(name);
    return this[STATE].filter((pair) => pair[0] === wanted).map((pair) => pair[1]);
  }

  has(name) {
    return this.getAll(name).length > 0;
  }

  *entries() {
    for (let index = 0; index < this[STATE].length; index++) yield [...this[STATE][index]];
  }

  keys() {
    return this.entries().map((pair) => pair[0]);
  }

  values() {
    return this.entries().map((pair) => pair[1]);
  }

  forEach(callback, receiver) {
    for (const [name, value] of this.entries()) callback.call(receiver, value, name, this);
  }

  [Symbol.iterator]() {
    return this.entries();
  }
}

/** Removes the pairs that `matches` accepts, in place. */
export function removePairs(pairs, matches) {
  for (let index = pairs.length - 1; index >= 0; index--) if (matches(pairs[index], index)) pairs.splice(index, 1);
}

/** Replaces the first pair of that name and removes the others, or else appends. */
export function setPair(pairs, pair) {
  const first = pairs.findIndex(([name]) => name === pair[0]);
  pairs[first < 0 ? pairs.length : first] = pair;
  if (first >= 0) removePairs(pairs, ([name], index) => index > first && name === pair[0]);
}

/** Returns the pairs of an iterable or a record. */
export function pairsOf(init) {
  if (typeof init !== 'object') throw new TypeError('Expected an object or a list of pairs');
  if (!init[Symbol.iterator]) return Object.entries(init);
  const pairs = Array.from(init, (pair) => [...pair]);
  if (pairs.some((pair) => pair.length !== 2)) throw new TypeError('Expected pairs of a name and a value');
  return pairs;
}

export const byName = ([left], [right]) => Number(left > right) - Number(left < right);

const parseQuery = (query) => native.parseQuery(query.startsWith('?') ? query.slice(1) : query);

const formEncode = (string) =>
  encodeURIComponent(string).replace(/%20|[!'()~]/g, (found) =>
    found === '%20' ? '+' : `%${found.charCodeAt(0).toString(16).toUpperCase()}`,
  );

/** Key of the function by which parameters update their URL. */
const ON_CHANGE = Symbol('onChange');

export class URLSearchParams extends Pairs {
  constructor(init) {
    super();
    const isList = typeof init === 'object' && init !== null;
    this[STATE] = isList ? pairsOf(init).map((pair) => pair.map(text)) : parseQuery(text(init ?? ''));
  }

  get size() {
    return this[STATE].length;
  }

  has(name, value) {
    return value === undefined ? super.has(name) : this.getAll(name).includes(text(value));
  }

  append(name, value) {
    this[STATE].push([text(name), text(value)]);
    this[ON_CHANGE]?.();
  }

  set(name, value) {
    setPair(this[STATE], [text(name), text(value)]);
    this[ON_CHANGE]?.();
  }

  delete(name, value) {
    removePairs(this[STATE], (pair) => pair[0] === text(name) && (value === undefined || pair[1] === text(value)));
    this[ON_CHANGE]?.();
  }

  sort() {
    this[STATE].sort(byName);
    this[ON_CHANGE]?.();
  }

  toString() {
    return this[STATE].map((pair) => pair.map(formEncode).join('=')).join('&');
  }
}

/** The parts of a URL, in the order in which the native parser returns them. */
const PARTS = 'href origin protocol username password host hostname port pathname search hash'.split(' ');

const parse = (url, base) => native.parseUrl(text(url), base === undefined ? undefined : text(base));

export class URL {
  #parts;
  #parameters;

  constructor(url, base) {
    this.#load(url, base);
  }

  static canParse(url, base) {
    return parse(url, base) !== undefined;
  }

  static parse(url, base) {
    return URL.canParse(url, base) ? new URL(url, base) : null;
  }

  static {
    for (const [index, part] of PARTS.entries()) {
      function get() {
        return this.#parts[index];
      }
      function set(value) {
        this.#change(part, value);
        if (this.#parameters) this.#parameters[STATE] = parseQuery(this.search);
      }
      Object.defineProperty(URL.prototype, part, { get, set: part === 'origin' ? undefined : set, configurable: true });
    }
  }

  #load(url, base) {
    const parts = parse(url, base);
    if (!parts) throw new TypeError(`Invalid URL: ${url}`);
    this.#parts = parts;
  }

  /** The standard has setters ignore invalid values, except that of `href`. */
  #change(part, value) {
    this.#load(part === 'href' ? value : (native.changeUrl(this.href, part, text(value)) ?? this.href));
  }

  get searchParams() {
    if (!this.#parameters) {
      this.#parameters = new URLSearchParams(this.search);
      this.#parameters[ON_CHANGE] = () => this.#change('search', this.#parameters);
    }
    return this.#parameters;
  }

  toString() {
    return this.href;
  }

  toJSON() {
    return this.href;
  }
}

expose({ URL, URLSearchParams });
