// Language tags, the choice of a locale, and the reading of options.

import { missing, native, STATE, text, unsupported } from '../native.js';
import { BORROWED } from './corrections.js';
import { hasRegion, isMissing, requireFeatures } from './coverage.js';

const DEFAULT_LOCALE = 'en-US';
/** Most results that one cache keeps. */
const CACHED_MAX = 128;
export const WIDTHS = ['long', 'short', 'narrow'];
export const HOUR_CYCLES = { h11: 'K', h12: 'h', h23: 'H', h24: 'k' };

export function invalid(name, value) {
  throw new RangeError(`Invalid ${name}: ${value}`);
}

/** Returns a function that remembers its results by its first argument. */
export function cached(compute) {
  const results = new Map();
  return (key, ...rest) => {
    if (results.has(key)) return results.get(key);
    if (results.size >= CACHED_MAX) results.clear();
    return results.set(key, compute(key, ...rest)).get(key);
  };
}

/** Returns a function that remembers its results by locales and options, since scripts make formatters in loops. */
export function reusing(create) {
  const reuse = cached((_, locales, options) => create(locales, options));
  return (locales, options) => {
    const isList = Array.isArray(locales) && locales.every((it) => typeof it === 'string');
    let isPlain = isList || typeof locales !== 'object';
    isPlain &&= options === undefined || Object.getPrototypeOf(options) === Object.prototype;
    let key = isList ? JSON.stringify(locales) : `${typeof locales} ${locales}`;
    for (const name in options) {
      isPlain &&= typeof options[name] !== 'object';
      if (isPlain) key += `\n${name} ${typeof options[name]} ${options[name]}`;
    }
    return isPlain ? reuse(key, locales, options) : create(locales, options);
  };
}

export function choice(options, name, values, fallback) {
  if (options[name] === undefined) return fallback;
  return values.includes(`${options[name]}`) ? `${options[name]}` : invalid(name, options[name]);
}

export function integer(options, name, min, max, fallback) {
  if (options[name] === undefined) return fallback;
  return options[name] >= min && options[name] <= max ? Math.floor(options[name]) : invalid(name, options[name]);
}

export const flag = (value) => (value === undefined ? undefined : Boolean(value));
export const defined = (object) => Object.fromEntries(Object.entries(object).filter((it) => it[1] !== undefined));
export const join = (parts) => parts.map((part) => part.value).join('');

const canonical = (tag) => native.locale(text(tag), '') ?? invalid('language tag', tag);

export function getCanonicalLocales(locales = []) {
  const list = typeof locales === 'string' || locales instanceof Locale ? [locales] : Array.from(locales);
  if (list.some((it) => typeof it !== 'string' && Object(it) !== it)) throw new TypeError('Expected a language tag');
  return [...new Set(list.map(canonical))];
}

/** Splits a canonical tag. `others` are the extensions besides `-u`. */
function parse(tag) {
  const [, baseName, extensions, reserved = ''] = /^(.*?)((?:-[^x]-.*?)?)(-x-.*)?$/.exec(tag);
  const [, language, script, region, variants] = /^(\w+)(?:-([A-Z]\w{3}))?(?:-([A-Z]{2}|\d{3})\b)?(?:-(.+))?$/.exec(
    baseName,
  );
  const unicode = /-u(-\w{2,})+/.exec(extensions)?.[0] ?? '';
  const keywords = Object.fromEntries(
    unicode.matchAll(/-(\w\w)\b((?:-\w{3,})*)/g).map((it) => [it[1], it[2].slice(1) || 'true']),
  );
  return { baseName, language, script, region, variants, keywords, others: extensions.replace(unicode, '') + reserved };
}

export function withKeywords(baseName, keywords, others = '') {
  const pairs = Object.entries(defined(keywords)).flat();
  return canonical(`${baseName}${pairs.length > 0 ? `-u-${pairs.join('-')}` : ''}${others}`);
}

/** The `intl` crate answers in English for a language that it lacks. */
const isSupported = (language) =>
  language === 'en' || `${native.sampleDate(language, 'f/')}` !== `${native.sampleDate('en', 'f/')}`;

/**
 * Returns the name and keywords of a supported locale, and the tag under which its data is found.
 * Returns null for a locale whose data is missing, and undefined for a tag that names none.
 */
const lookUp = cached((tag) => {
  const { language, script, region, keywords } = parse(tag);
  if (isMissing(language)) return null;
  if (!isSupported(language)) return undefined;
  const likely = (...subtags) => parse(native.locale(subtags.filter(Boolean).join('-'), 'maximal'));
  const written = likely(language, script, region).script;
  const stem = written === likely(language).script ? language : `${language}-${written}`;
  if (isMissing(`${stem}-${region}`)) return null;
  const isRegional = region && hasRegion(stem, region);
  const data = isRegional ? `${stem}-${region}` : stem;
  const name = [language, script, (isRegional || likely(stem).region === region) && region].filter(Boolean).join('-');
  return { data, keywords, name };
});

/** Chooses the first supported locale. `given` has the keywords that matter, with the options that override them. */
export function resolve(locales, options, given = {}) {
  choice(options, 'localeMatcher', ['best fit', 'lookup']);
  const asked = getCanonicalLocales(locales);
  const chosen = asked.find((it) => lookUp(it)) ?? asked.find((it) => lookUp(it) === null) ?? DEFAULT_LOCALE;
  if (!lookUp(chosen)) throw unsupported(`The locale ${chosen}`);
  const { data, keywords, name } = lookUp(chosen);
  const [values, kept] = [{}, {}];
  for (const [key, option] of Object.entries(given)) {
    values[key] = option === undefined ? keywords[key] : `${option}`;
    if (values[key] === keywords[key]) kept[key] = values[key];
  }
  if ('nu' in given) {
    values.nu ??= native.numberingSystem(data);
    if (values.nu !== 'latn' && native.digits('0', values.nu) === '0') invalid('numberingSystem', values.nu);
  }
  return { ...values, data, locale: withKeywords(name, kept), tag: withKeywords(data, { nu: values.nu }) };
}

/** Returns the tag whose data serves the features of a resolved locale. Throws if one of them is missing. */
export function tagFor({ data, tag }, ...features) {
  requireFeatures(data, features);
  return tag.replace(data, BORROWED[data]?.[features[0]] ?? data);
}

/** What the constructors of `Intl` share. The state is the resolved options. */
export class Formatter {
  static supportedLocalesOf(locales) {
    return getCanonicalLocales(locales).filter((it) => lookUp(it));
  }

  resolvedOptions() {
    return structuredClone(defined(this[STATE]));
  }
}

/** Adds methods that throw with their names. */
export function lacks(type, ...names) {
  for (const name of names) type.prototype[name] = missing(`Intl.${type.name}.prototype.${name}`);
}

const KEYWORDS = {
  calendar: 'ca',
  caseFirst: 'kf',
  collation: 'co',
  firstDayOfWeek: 'fw',
  hourCycle: 'hc',
  numberingSystem: 'nu',
};
const SUBTAGS = { language: /^[a-z]{2,3}$/i, script: /^[a-z]{4}$/i, region: /^([a-z]{2}|\d{3})$/i, variants: /^\w{4}/ };

export class Locale {
  #tag;

  constructor(tag, options = {}) {
    const parts = parse(getCanonicalLocales([tag])[0]);
    choice(options, 'hourCycle', Object.keys(HOUR_CYCLES));
    choice(options, 'caseFirst', ['upper', 'lower', 'false']);
    const subtags = Object.entries(SUBTAGS).map(([name, form]) => {
      if (options[name] !== undefined && !form.test(options[name])) invalid(name, options[name]);
      return options[name] ?? parts[name];
    });
    const keywords = { ...parts.keywords, ...defined({ kn: flag(options.numeric) }) };
    for (const [name, key] of Object.entries(KEYWORDS)) keywords[key] = options[name] ?? keywords[key];
    this.#tag = withKeywords(subtags.filter(Boolean).join('-'), keywords, parts.others);
  }

  static {
    for (const name of Object.keys({ baseName: '', ...SUBTAGS, ...KEYWORDS })) {
      function get() {
        return name in KEYWORDS ? parse(this.#tag).keywords[KEYWORDS[name]] : parse(this.#tag)[name];
      }
      Object.defineProperty(Locale.prototype, name, { get, configurable: true });
    }
  }

  get numeric() {
    return parse(this.#tag).keywords.kn === 'true';
  }

  getTextInfo() {
    return { direction: native.isRightToLeft(this.#tag) ? 'rtl' : 'ltr' };
  }

  getWeekInfo() {
    const [firstDay, ...weekend] = native.week(this.#tag);
    return { firstDay, weekend: weekend.sort() };
  }

  maximize() {
    return new Locale(native.locale(this.#tag, 'maximal'));
  }

  minimize() {
    return new Locale(native.locale(this.#tag, 'minimal'));
  }

  toString() {
    return this.#tag;
  }
}

lacks(Locale, 'getCalendars', 'getCollations', 'getHourCycles', 'getNumberingSystems', 'getTimeZones');
