// `Intl.Collator`, `Intl.DisplayNames`, `Intl.ListFormat` and `Intl.Segmenter`.

import { native, STATE, text, unsupported } from '../native.js';
import { choice, Formatter, flag, invalid, join, Locale, resolve, tagFor, WIDTHS, withKeywords } from './locales.js';

export class Collator extends Formatter {
  #compare;

  constructor(locales, options = {}) {
    super();
    const given = {
      co: options.collation,
      kf: choice(options, 'caseFirst', ['upper', 'lower', 'false']),
      kn: flag(options.numeric),
    };
    const { co, data, kf, kn, locale } = resolve(locales, options, given);
    const usage = choice(options, 'usage', ['sort', 'search'], 'sort');
    if (usage !== 'sort') throw unsupported('The usage "search" of Intl.Collator');
    const sensitivity = choice(options, 'sensitivity', ['base', 'accent', 'case', 'variant'], 'variant');
    const wanted = { sensitivity, ignorePunctuation: flag(options.ignorePunctuation) };
    const [compare, ignorePunctuation, caseFirst] = native.collator(withKeywords(data, { co, kf, kn }), wanted);
    this.#compare = (left, right) => compare(text(left), text(right));
    this[STATE] = {
      locale,
      usage,
      sensitivity,
      ignorePunctuation,
      collation: co ?? 'default',
      numeric: kn === 'true',
      caseFirst,
    };
  }

  get compare() {
    return this.#compare;
  }
}

export class DisplayNames extends Formatter {
  #tag;

  constructor(locales, options) {
    super();
    const { locale, tag } = resolve(locales, options);
    const [type, style] = [`${options.type}`, choice(options, 'style', WIDTHS, 'long')];
    if (style !== 'long' || !['language', 'region'].includes(type))
      throw unsupported(`A ${style} display name of type ${type}`);
    this[STATE] = { locale, style, type, fallback: choice(options, 'fallback', ['code', 'none'], 'code') };
    if (type === 'language')
      this[STATE].languageDisplay = choice(options, 'languageDisplay', ['dialect', 'standard'], 'dialect');
    this.#tag = tag;
  }

  of(input) {
    const { fallback, languageDisplay, type } = this[STATE];
    if (type === 'region' && !/^([a-z]{2}|\d{3})$/i.test(input)) invalid('region', input);
    const code = type === 'region' ? `${input}`.toUpperCase() : `${new Locale(`${input}`)}`;
    const name = native[`${type}Name`](this.#tag, code);
    if (code.includes('-') && (!name || languageDisplay === 'standard'))
      throw unsupported(`The display name of ${code}`);
    return name ?? (fallback === 'code' ? code : undefined);
  }
}

export class ListFormat extends Formatter {
  #tag;

  constructor(locales, options = {}) {
    super();
    const { data, locale, tag } = resolve(locales, options);
    const type = choice(options, 'type', ['conjunction', 'disjunction', 'unit'], 'conjunction');
    this[STATE] = { locale, type, style: choice(options, 'style', WIDTHS, 'long') };
    this.#tag = tagFor({ data, tag }, `${this[STATE].style} list`);
  }

  format(list) {
    return join(this.formatToParts(list));
  }

  formatToParts(list = []) {
    const items = [...list];
    if (items.some((it) => typeof it !== 'string')) throw new TypeError('Expected a list of strings');
    const literals = native
      .list(
        this.#tag,
        this[STATE].type,
        this[STATE].style,
        items.map(() => '|'),
      )
      .split('|');
    return literals.flatMap((literal, index) => [
      ...(literal ? [{ type: 'literal', value: this.#before(literal, items[index] ?? '') }] : []),
      ...(index < items.length ? [{ type: 'element', value: items[index] }] : []),
    ]);
  }

  /** In Spanish and Hebrew a conjunction depends on the next word. */
  #before(literal, item) {
    if (/^he\b/.test(this.#tag) && /^\P{Script=Hebrew}/u.test(item)) return literal.replace(/ ו$/, ' ו-');
    if (!/^es\b/.test(this.#tag)) return literal;
    if (/^(i|hi(?![ae]))/i.test(item)) return literal.replace(' y ', ' e ');
    return /^(h?o|8|11( |$))/i.test(item) ? literal.replace(' o ', ' u ') : literal;
  }
}

/** Scripts whose words can be told apart only with a dictionary. */
const UNSPACED = /[\u0e00-\u0eff\u1000-\u109f\u1780-\u17ff\u3040-\u30ff\p{Script=Han}]/u;

export class Segmenter extends Formatter {
  constructor(locales, options = {}) {
    super();
    const granularity = choice(options, 'granularity', ['grapheme', 'word', 'sentence'], 'grapheme');
    this[STATE] = { locale: resolve(locales, options).locale, granularity };
  }

  segment(value) {
    const [input, { granularity }] = [`${value}`, this[STATE]];
    if (granularity === 'word' && UNSPACED.test(input)) throw unsupported('Segmenting words that have no spaces');
    const lengths = native.segmentLengths(granularity, text(input));
    function* segments() {
      let index = 0;
      for (const length of lengths) {
        const segment = input.slice(index, index + length);
        yield { segment, index, input, ...(granularity === 'word' && { isWordLike: /[\p{L}\p{Nd}]/u.test(segment) }) };
        index += length;
      }
    }
    const containing = (at = 0) => segments().find((it) => at >= it.index && at < it.index + it.segment.length);
    return { containing, [Symbol.iterator]: segments };
  }
}
