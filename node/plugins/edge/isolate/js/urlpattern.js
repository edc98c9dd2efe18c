// URL patterns. The native parser turns each component into a regular expression.

import { native, tag, text } from './native.js';
import { URL } from './url.js';

const COMPONENTS = 'protocol username password hostname port pathname search hash'.split(' ');

function inputOf(input) {
  if (typeof input !== 'object') return text(input);
  const given = [...COMPONENTS, 'baseURL'].filter((name) => input?.[name] !== undefined);
  return Object.fromEntries(given.map((name) => [name, text(input[name])]));
}

export class URLPattern {
  #pattern;

  constructor(input = {}, ...rest) {
    const hasBase = typeof rest[0] === 'string' || rest[0] instanceof URL;
    const options = rest[1] ?? rest[0];
    this.#pattern = native.parsePattern(inputOf(input), hasBase ? text(rest[0]) : undefined);
    for (const name of COMPONENTS) {
      const flags = options?.ignoreCase && ['pathname', 'search', 'hash'].includes(name) ? 'ui' : 'u';
      try {
        this.#pattern[name].regExp = new RegExp(this.#pattern[name].regexpString, flags);
      } catch (error) {
        throw new TypeError(`Invalid pattern for ${name}: ${error.message}`);
      }
    }
  }

  static {
    for (const name of COMPONENTS) {
      function get() {
        return this.#pattern[name].patternString;
      }
      Object.defineProperty(URLPattern.prototype, name, { get, configurable: true });
    }
  }

  get hasRegExpGroups() {
    return this.#pattern.hasRegexpGroups;
  }

  test(input, base) {
    return this.exec(input, base) !== null;
  }

  exec(input = {}, base = undefined) {
    const inputs = base === undefined ? [inputOf(input)] : [inputOf(input), text(base)];
    const values = native.parsePatternInput(inputs[0], inputs[1]);
    const result = { inputs };
    for (const name of COMPONENTS) {
      const { regExp, groupNameList } = this.#pattern[name];
      const match = values && regExp.exec(values[name]);
      if (!match) return null;
      const groups = Object.fromEntries(groupNameList.map((group, index) => [group, match[index + 1]]));
      result[name] = { groups, input: values[name] };
    }
    return result;
  }
}

tag({ URLPattern });
