// Decimal rounding. It works on the digits that a number prints with, so 1.005 rounds to 1.01.

import { choice, integer, invalid } from './locales.js';

const MODES = 'ceil floor expand trunc halfCeil halfFloor halfExpand halfTrunc halfEven'.split(' ');
const INCREMENTS = '1 2 5 10 20 25 50 100 200 250 500 1000 2000 2500 5000'.split(' ');

/** Returns the resolved options for digits and for rounding. The last arguments are the default fraction digits. */
export function digitOptions(options, notation, minDefault, maxDefault) {
  const rounding = {
    roundingIncrement: Number(choice(options, 'roundingIncrement', INCREMENTS, 1)),
    roundingMode: choice(options, 'roundingMode', MODES, 'halfExpand'),
    roundingPriority: choice(options, 'roundingPriority', ['auto', 'morePrecision', 'lessPrecision'], 'auto'),
    trailingZeroDisplay: choice(options, 'trailingZeroDisplay', ['auto', 'stripIfInteger'], 'auto'),
  };
  const digits = { minimumIntegerDigits: integer(options, 'minimumIntegerDigits', 1, 21, 1) };
  const has = (kind) => options[`minimum${kind}Digits`] !== undefined || options[`maximum${kind}Digits`] !== undefined;
  const isCompact =
    notation === 'compact' && rounding.roundingPriority === 'auto' && !has('Fraction') && !has('Significant');
  if (isCompact) rounding.roundingPriority = 'morePrecision';
  const [hasBoth, hasIncrement] = [rounding.roundingPriority !== 'auto', rounding.roundingIncrement !== 1];
  if (hasBoth || !has('Significant')) {
    const max = integer(options, 'maximumFractionDigits', 0, 100, isCompact ? 0 : undefined);
    const min = integer(options, 'minimumFractionDigits', 0, max ?? 100, Math.min(minDefault, max ?? 100));
    digits.minimumFractionDigits = min;
    digits.maximumFractionDigits = max ?? Math.max(min, hasIncrement ? minDefault : maxDefault);
    if (hasIncrement && min !== digits.maximumFractionDigits) invalid('maximumFractionDigits', max);
  }
  if (hasBoth || has('Significant')) {
    if (hasIncrement) throw new TypeError('roundingIncrement needs fraction digits alone');
    const min = integer(options, 'minimumSignificantDigits', 1, 21, 1);
    digits.minimumSignificantDigits = min;
    digits.maximumSignificantDigits = integer(options, 'maximumSignificantDigits', min, 21, isCompact ? 2 : 21);
  }
  return [digits, rounding];
}

/** Returns a finite number, BigInt or numeric string as `units` times ten to the `exponent`. */
export function decimal(value) {
  const number = Number(value);
  const form = /^\s*[-+]?(\d*)\.?(\d*)(?:e([-+]?\d+))?\s*$/i;
  const isExact = number !== 0 && typeof value !== 'object';
  const [, whole, fraction, power = 0] = (isExact && form.exec(value)) || form.exec(number);
  return { isNegative: 1 / number < 0, units: BigInt(whole + fraction), exponent: power - fraction.length };
}

export const shifted = (number, places) => ({ ...number, exponent: number.exponent + places });
export const magnitude = ({ units, exponent }) => (units === 0n ? 0 : `${units}`.length - 1 + exponent);

function roundAt({ isNegative, units, exponent }, place, { roundingMode, roundingIncrement }) {
  const power = (places) => 10n ** BigInt(Math.max(places, 0));
  const [scaled, step] = [units * power(exponent - place), BigInt(roundingIncrement) * power(place - exponent)];
  const [steps, rest] = [scaled / step, scaled % step];
  const direction = roundingMode.replace('half', '').toLowerCase();
  const expands = { ceil: !isNegative, even: steps % 2n === 1n, expand: true, floor: isNegative }[direction];
  const isUp = roundingMode.startsWith('half') && rest * 2n !== step ? rest * 2n > step : rest > 0n && expands;
  return { units: (isUp ? steps + 1n : steps) * BigInt(roundingIncrement), exponent: place };
}

/** Returns the digits before and after the point. */
export function round(number, options) {
  const [significant, fixed] = [
    magnitude(number) + 1 - options.maximumSignificantDigits,
    -options.maximumFractionDigits,
  ];
  const priorities = {
    auto: Number.isNaN(fixed),
    lessPrecision: significant > fixed,
    morePrecision: significant <= fixed,
  };
  const isSignificant = priorities[options.roundingPriority];
  const rounded = roundAt(number, isSignificant ? significant : fixed, options);
  const places = Math.max(-rounded.exponent, 0);
  const all = `${rounded.units * 10n ** BigInt(rounded.exponent + places)}`.padStart(places + 1, '0');
  const [whole, fraction] = [all.slice(0, all.length - places), all.slice(all.length - places).replace(/0+$/, '')];
  if (!fraction && options.trailingZeroDisplay === 'stripIfInteger') return [whole, ''];
  const min = isSignificant ? options.minimumSignificantDigits - 1 - magnitude(rounded) : options.minimumFractionDigits;
  return [whole, fraction.padEnd(min, '0')];
}
