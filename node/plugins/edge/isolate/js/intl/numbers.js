// `Intl.NumberFormat`, `Intl.PluralRules` and `Intl.RelativeTimeFormat`.

import { native, STATE, text, unsupported } from '../native.js';
import { relativeWords } from './corrections.js';
import { requireUnit } from './coverage.js';
import { decimal, digitOptions, magnitude, round, shifted } from './digits.js';
import { cached, choice, defined, Formatter, invalid, join, lacks, resolve, tagFor, WIDTHS } from './locales.js';

/** Digits that survive the way through a double. */
const EXACT_DIGITS_MAX = 15;
const NOTATIONS = ['standard', 'scientific', 'engineering', 'compact'];

/** Where amounts of money have other separators than numbers. The native layout lacks these. Source: CLDR. */
const MONEY_SEPARATORS = { 'de-AT': { group: '.' }, 'fr-CH': { decimal: '.' } };

const digitCount = (parts, wanted) =>
  parts.reduce((sum, [type, value]) => sum + (type === wanted ? [...value].length : 0), 0);

function styleOptions(options) {
  const style = choice(options, 'style', ['decimal', 'percent', 'currency', 'unit'], 'decimal');
  const { currency, unit } = options;
  if (currency !== undefined && !/^[a-z]{3}$/i.test(currency)) invalid('currency', currency);
  if (
    unit !== undefined &&
    !text(unit)
      .split(/-per-(.*)/, 2)
      .every((it) => native.isUnit(it))
  )
    invalid('unit', unit);
  if (style === 'decimal' || style === 'percent') return { style };
  if (options[style] === undefined) throw new TypeError(`The style ${style} needs the option "${style}"`);
  if (style === 'unit') return { style, unit: `${unit}`, unitDisplay: choice(options, 'unitDisplay', WIDTHS, 'short') };
  const currencyDisplay = choice(options, 'currencyDisplay', ['code', 'symbol', 'narrowSymbol', 'name'], 'symbol');
  const currencySign = choice(options, 'currencySign', ['standard', 'accounting'], 'standard');
  if (currencySign !== 'standard') throw unsupported('The currencySign "accounting"');
  return { style, currency: `${currency}`.toUpperCase(), currencyDisplay, currencySign };
}

function grouping(options, fallback) {
  if ([undefined, 'true', 'false'].includes(options.useGrouping)) return fallback;
  if (options.useGrouping === true) return 'always';
  return options.useGrouping ? choice(options, 'useGrouping', ['min2', 'auto', 'always']) : false;
}

/** Returns the features of a format, as `coverage.js` names them. */
function featuresOf({ currencyDisplay, notation, style, unitDisplay }) {
  const compact = style === 'currency' ? 'compact currency' : 'compact notation';
  return [
    unitDisplay ? `${unitDisplay} unit` : style,
    currencyDisplay === 'name' && 'currency name',
    notation !== 'standard' && (notation === 'compact' ? compact : 'exponent'),
  ];
}

export class NumberFormat extends Formatter {
  #compactScale;
  #layout;
  #separators;

  constructor(locales, options = {}) {
    super();
    const { data, locale, nu, tag } = resolve(locales, options, { nu: options.numberingSystem });
    const [style, notation] = [styleOptions(options), choice(options, 'notation', NOTATIONS, 'standard')];
    const minor =
      style.currency && notation === 'standard'
        ? digitCount(native.numberLayout('en', style)(1, undefined), 'fraction')
        : undefined;
    const [digits, rounding] = digitOptions(
      options,
      notation,
      minor ?? 0,
      minor ?? (style.style === 'percent' ? 0 : 3),
    );
    this[STATE] = defined({
      ...{ locale, numberingSystem: nu, ...style, ...digits },
      useGrouping: grouping(options, notation === 'compact' ? 'min2' : 'auto'),
      notation,
      compactDisplay:
        notation === 'compact' ? choice(options, 'compactDisplay', ['short', 'long'], 'short') : undefined,
      signDisplay: choice(options, 'signDisplay', ['auto', 'never', 'always', 'exceptZero', 'negative'], 'auto'),
      ...rounding,
    });
    requireUnit(data, style);
    this.#layout = native.numberLayout(tagFor({ data, tag }, ...featuresOf(this[STATE])), this[STATE]);
    this.#separators = style.currency && MONEY_SEPARATORS[data];
    const { compactDisplay } = this[STATE];
    this.#compactScale = cached((power) => {
      const parts = native.numberLayout(tag, { ...style, notation, compactDisplay })(
        Number(`2e${power - this.#shift}`),
        0,
      );
      return power + 1 - digitCount(parts, 'integer');
    });
  }

  get #shift() {
    return this[STATE].style === 'percent' ? 2 : 0;
  }

  /** Returns the power of ten that the notation takes out of a number of this magnitude. */
  #scale(power) {
    const { notation } = this[STATE];
    if (notation === 'compact') return power > 0 ? this.#compactScale(power) : 0;
    return { engineering: Math.floor(power / 3) * 3, scientific: power, standard: 0 }[notation];
  }

  get format() {
    return (value) => join(this.formatToParts(value));
  }

  formatToParts(input) {
    const isFiniteInput = Number.isFinite(Number(input));
    if (!isFiniteInput && typeof input === 'bigint') throw unsupported('Formatting a BigInt of this size');
    return (isFiniteInput ? this.#parts(input) : this.#layout(Number(input), 0)).flatMap(([type, value]) => {
      if (type !== 'compact') return { type, value: this.#separators?.[type] ?? value };
      const pieces = value.split(/(^\s+|\s+$)/).filter(Boolean);
      return pieces.map((piece) => ({ type: piece.trim() ? type : 'literal', value: piece }));
    });
  }

  #parts(input) {
    const number = shifted(decimal(input), this.#shift);
    let scale = this.#scale(magnitude(number));
    let [whole, fraction] = round(shifted(number, -scale), this[STATE]);
    if (this[STATE].notation !== 'standard' && whole.length - 1 + scale > magnitude(number)) {
      scale = this.#scale(magnitude(number) + 1);
      [whole, fraction] = round(shifted(number, -scale), this[STATE]);
    }
    const { notation, signDisplay } = this[STATE];
    const isZero = Number(whole + fraction) === 0;
    const sign = number.isNegative && !(isZero && ['exceptZero', 'negative'].includes(signDisplay)) ? '-' : '';
    const layOut = (digits) =>
      this.#layout(Number(`${sign}${digits}e${scale - this.#shift - fraction.length}`), fraction.length);
    const isExact = whole.length + fraction.length <= EXACT_DIGITS_MAX && !(isZero && sign && notation !== 'standard');
    if (isExact) return layOut(whole + fraction);
    // A double of the same length, away from zero and from powers of ten, is laid out, and its digits are replaced.
    const exact = whole.padStart(this[STATE].minimumIntegerDigits, '0') + fraction;
    const digits = [...native.digits(exact, this[STATE].numberingSystem)];
    const similar = ((isZero && sign ? '5' : whole) + fraction)
      .replace(/^9{15}/, '999999999999990')
      .replace(/^10{14}/, '100000000000001');
    return layOut(similar).map(([type, value]) => [
      type,
      type === 'integer' || type === 'fraction' ? digits.splice(0, [...value].length).join('') : value,
    ]);
  }
}

export class PluralRules extends Formatter {
  #tag;

  constructor(locales, options = {}) {
    super();
    const chosen = resolve(locales, options).locale;
    const locale = chosen === 'pt-PT' ? chosen : chosen.split('-')[0];
    const type = choice(options, 'type', ['cardinal', 'ordinal'], 'cardinal');
    const notation = choice(options, 'notation', NOTATIONS, 'standard');
    if (notation !== 'standard') throw unsupported('The option "notation" of Intl.PluralRules');
    const [digits, rounding] = digitOptions(options, notation, 0, 3);
    this.#tag = tagFor({ data: locale, tag: locale }, `${type} plural`);
    this[STATE] = {
      locale,
      type,
      notation,
      ...digits,
      pluralCategories: native.pluralCategories(this.#tag, type),
      ...rounding,
    };
  }

  select(value) {
    if (!Number.isFinite(Number(value))) return 'other';
    const digits = round(decimal(Number(value)), this[STATE]).filter(Boolean);
    return native.plural(this.#tag, this[STATE].type, digits.join('.'));
  }
}

export class RelativeTimeFormat extends Formatter {
  #tag;

  constructor(locales, options = {}) {
    super();
    const { data, locale, nu, tag } = resolve(locales, options, { nu: options.numberingSystem });
    const numeric = choice(options, 'numeric', ['always', 'auto'], 'always');
    this[STATE] = { locale, style: choice(options, 'style', WIDTHS, 'long'), numeric, numberingSystem: nu };
    this.#tag = tagFor({ data, tag }, `${this[STATE].style} relative time`);
  }

  format(amount, unit) {
    return join(this.formatToParts(amount, unit));
  }

  formatToParts(amount, units) {
    if (!Number.isFinite(+amount)) invalid('number', amount);
    const [{ style, numeric }, unit] = [this[STATE], text(units).replace(/s$/, '')];
    const parts = native.relativeTime(this.#tag, style, numeric, +amount, unit) ?? invalid('unit', units);
    return parts.map(([type, value]) =>
      type === 'literal' ? { type, value: relativeWords(this.#tag, unit, value) } : { type, value, unit },
    );
  }
}

lacks(NumberFormat, 'formatRange', 'formatRangeToParts');
lacks(PluralRules, 'selectRange');
