// `Intl`, and the methods of built-in types that depend on a locale.

import { missing, native, tag, unsupported } from '../native.js';
import { DateTimeFormat, DEFAULTS } from './dates.js';
import { getCanonicalLocales, Locale, reusing } from './locales.js';
import { NumberFormat, PluralRules, RelativeTimeFormat } from './numbers.js';
import { Collator, DisplayNames, ListFormat, Segmenter } from './texts.js';

const types = {
  Collator,
  DateTimeFormat,
  DisplayNames,
  ListFormat,
  Locale,
  NumberFormat,
  PluralRules,
  RelativeTimeFormat,
  Segmenter,
};
tag(types, 'Intl.');

function supportedValuesOf(key) {
  if (key !== 'timeZone') throw unsupported(`Intl.supportedValuesOf("${key}")`);
  return native
    .zones()
    .filter((name) => !name.startsWith('Etc/'))
    .sort();
}

const namespace = { ...types, getCanonicalLocales, supportedValuesOf, [Symbol.toStringTag]: 'Intl' };
namespace.DurationFormat = missing('Intl.DurationFormat');
// The three oldest constructors also work without `new`.
for (const type of [Collator, DateTimeFormat, NumberFormat]) {
  namespace[type.name] = new Proxy(type, { apply: (Type, _, [locales, options]) => new Type(locales, options) });
}

export { namespace as Intl };

function dateMethod(defaults) {
  const formatter = reusing((locales, options) => new DateTimeFormat(locales, options, defaults));
  return (date, locales, options) => {
    const at = Date.prototype.getTime.call(date);
    return Number.isNaN(at) ? 'Invalid Date' : formatter(locales, options).format(at);
  };
}

/** `turkic` prepares the letter I for Turkish and Azerbaijani. The languages in `lacking` have further rules. */
const caseMethod = (method, lacking, turkic) => (string, locales) => {
  const language = getCanonicalLocales(locales)[0]?.split('-')[0];
  if (lacking[language]?.test(string)) throw unsupported(`Changing the case of this text in "${language}"`);
  return (language === 'tr' || language === 'az' ? turkic(`${string}`) : `${string}`)[method]();
};

const [collator, numberFormat] = [Collator, NumberFormat].map((Type) => reusing((...given) => new Type(...given)));
const ofNumbers = {
  toLocaleString: (number, locales, options) => numberFormat(locales, options).format(number.valueOf()),
};
const ofLists = {
  toLocaleString: (list, locales, options) => Array.from(list, (it) => it?.toLocaleString(locales, options)).join(),
};

/** Each method takes its receiver first. */
export const METHODS = {
  Array: ofLists,
  BigInt: ofNumbers,
  Date: {
    toLocaleDateString: dateMethod(DEFAULTS.date),
    toLocaleString: dateMethod(DEFAULTS.both),
    toLocaleTimeString: dateMethod(DEFAULTS.time),
  },
  Number: ofNumbers,
  String: {
    localeCompare: (left, right, locales, options) => collator(locales, options).compare(left, right),
    toLocaleLowerCase: caseMethod('toLowerCase', { lt: /[ÌÍĨ]|\p{Mn}/u }, (it) =>
      it.replace(/İ|I\u0307/g, 'i').replaceAll('I', 'ı'),
    ),
    toLocaleUpperCase: caseMethod('toUpperCase', { el: /\p{Script=Greek}/u, lt: /\u0307/ }, (it) =>
      it.replaceAll('i', 'İ'),
    ),
  },
  TypedArray: ofLists,
};
