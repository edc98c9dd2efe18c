// Finds a locale's pattern for a skeleton, such as "d. MMMM y" for "yMMMMd". Source: UTS 35, "Matching Skeletons".

import { unsupported } from '../native.js';
import { cached } from './locales.js';

/** The letters of each field, in canonical order. The first five make up a date. */
const LETTERS = {
  era: 'G',
  year: 'yY',
  month: 'ML',
  weekday: 'Eec',
  day: 'd',
  dayPeriod: 'abB',
  hour: 'hKHk',
  minute: 'm',
  second: 's',
  fractionalSecond: 'S',
  timeZoneName: 'zZOv',
};
const NAMES = Object.keys(LETTERS);
export const FIELDS = Object.fromEntries(NAMES.flatMap((name) => [...LETTERS[name]].map((letter) => [letter, name])));
export const TOKEN = /'(?:[^']|'')*'|([a-zA-Z])\1*|[^a-zA-Z']+/g;

/** How far a letter is from the usual one of its field. */
const VARIANTS = { B: 3, H: 10, K: 1, L: 1, O: 1, Z: 1, b: 1, c: 2, e: 1, k: 11, v: 2 };
const MISSING_DISTANCE = 0x1000;

export const isNumeric = (run) => /^([yYdhHkKmsS]|[ML]{1,2}$)/.test(run);

/** Returns the run of letters for each field of a pattern or skeleton. */
export function fieldsOf(pattern) {
  const fields = {};
  for (const run of pattern.match(TOKEN)) if (FIELDS[run[0]]) fields[FIELDS[run[0]]] = run;
  if (/[hK]/.test(fields.hour ?? '')) fields.dayPeriod ??= 'a';
  else if (fields.hour) delete fields.dayPeriod;
  return fields;
}

/** Places the forms of a field on a line, with numbers far from names. */
function position(run) {
  const variant = 0x100 + 0x10 * (VARIANTS[run[0]] ?? 0);
  return isNumeric(run) ? variant + run.length : -variant - ({ 4: 4, 5: 1, 6: 2 }[run.length] ?? 3);
}

const candidatesOf = cached((data) => {
  const byForm = new Map();
  const add = (skeleton, pattern, isListed) => {
    const fields = fieldsOf(skeleton);
    const key = NAMES.map((it) => fields[it] ?? '').join('');
    if (isListed || !byForm.has(key)) byForm.set(key, { fields, isListed, key, pattern });
  };
  const bases = new Set();
  for (const pattern of [...'GyMEdaHmsSv', ...data.dates, ...data.times]) {
    const base = `${Object.values(fieldsOf(pattern))
      .map((run) => (isNumeric(run) ? run[0] : run))
      .sort()}`;
    if (!bases.has(base)) add(pattern, pattern, false);
    bases.add(base);
  }
  for (const [skeleton, pattern] of Object.entries(data.skeletons)) if (pattern) add(skeleton, pattern, true);
  return [...byForm.values()].sort((left, right) => left.key.charCodeAt(0) - right.key.charCodeAt(0));
});

/** Returns the pattern that is closest to the fields in `names`, in the wanted widths, and the fields that it lacks. */
function closest(candidates, wanted, names) {
  let best = { distance: Infinity };
  for (const candidate of candidates) {
    let distance = names.length * MISSING_DISTANCE;
    for (const name in candidate.fields) {
      if (!names.includes(name)) distance = Infinity;
      if (distance === Infinity) break;
      distance += Math.abs(position(candidate.fields[name]) - position(wanted[name])) - MISSING_DISTANCE;
    }
    if (distance > best.distance || distance === Infinity) continue;
    // Of two equals, the one that lacks the later fields wins.
    const lacking = names.reduce((bits, name, index) => bits | (!candidate.fields[name] << index), 0);
    if (distance < best.distance || lacking > best.lacking) best = { ...candidate, distance, lacking };
  }
  const pattern = best.pattern.replace(TOKEN, (run) => {
    const name = FIELDS[run[0]];
    if (!wanted[name] || name === 'minute' || name === 'second') return run;
    const [width, listed] = [
      Math.max(wanted[name].length, name === 'weekday' ? 3 : 0),
      best.isListed && best.fields[name],
    ];
    const keepsWidth = listed && (listed.length === width || isNumeric(listed) !== isNumeric(run));
    return (['hour', 'month', 'weekday'].includes(name) ? run : wanted[name])[0].repeat(
      keepsWidth ? run.length : width,
    );
  });
  return [pattern, names.filter((name) => !best.fields[name])];
}

export const fill = (template, ...values) => template.replace(/\{(\d)\}/g, (_, index) => values[index]);

/** Returns the pattern for a skeleton. `point` separates the fraction of a second. */
export function bestPattern(data, skeleton, point) {
  const [candidates, wanted] = [candidatesOf(data), fieldsOf(skeleton)];
  if (wanted.minute && wanted.fractionalSecond) wanted.second ??= 's';
  const present = (names) => names.filter((name) => wanted[name]);
  const [whole, lacking] = closest(candidates, wanted, present(NAMES));
  if (lacking.length === 0) return whole;
  const [date, time] = [NAMES.slice(0, 5), NAMES.slice(5)].map(present).map((names) => {
    if (names.length === 0) return '';
    let [pattern, missing] = closest(candidates, wanted, names);
    if (wanted.second && missing.includes('fractionalSecond')) {
      pattern = pattern.replace(TOKEN, (run) => (run[0] === 's' ? run + point + wanted.fractionalSecond : run));
      missing = missing.filter((name) => name !== 'fractionalSecond');
    }
    if (missing.length > 0) throw unsupported(`A date format with only ${names.join(', ')}`);
    return pattern;
  });
  const style = { MMM: 2, MMMM: wanted.weekday ? 0 : 1 }[wanted.month] ?? 3;
  return date && time ? fill(data.glue[style], time, date) : date + time;
}
