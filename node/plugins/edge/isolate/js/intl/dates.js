// `Intl.DateTimeFormat`.

import { native, refuse, STATE, text, unsupported } from '../native.js';
import { dateWord } from './corrections.js';
import { requireFeatures, requireGenericName } from './coverage.js';
import { formatsOf } from './formats.js';
import { cached, choice, Formatter, flag, HOUR_CYCLES, invalid, lacks, resolve, reusing } from './locales.js';
import { bestPattern, FIELDS, fieldsOf, fill, isNumeric, TOKEN } from './patterns.js';

const DAY_MS = 86_400_000;
const STYLES = ['full', 'long', 'medium', 'short'];
const numeric = (letter) => ({ numeric: letter, '2-digit': letter.repeat(2) });
const textual = (letter, short = letter) => ({ short, long: letter.repeat(4), narrow: letter.repeat(5) });

/** The letters of a skeleton for each value of an option. `j` stands for the hour of the chosen cycle. */
const COMPONENTS = {
  weekday: textual('E'),
  era: textual('G'),
  year: numeric('y'),
  month: { ...numeric('M'), ...textual('M', 'MMM') },
  day: numeric('d'),
  hour: numeric('j'),
  minute: numeric('m'),
  second: numeric('s'),
  fractionalSecondDigits: { 1: 'S', 2: 'SS', 3: 'SSS' },
  timeZoneName: {
    short: 'z',
    long: 'zzzz',
    shortOffset: 'O',
    longOffset: 'OOOO',
    shortGeneric: 'v',
    longGeneric: 'vvvv',
  },
};

/** For the constructor and each method of `Date`: the letters that replace its defaults, and those defaults. */
export const DEFAULTS = {
  any: [/[EyMdjmsS]/, 'yMd'],
  both: [/[EyMdjmsS]/, 'yMdjms'],
  date: [/[EyMd]/, 'yMd'],
  time: [/[jmsS]/, 'jms'],
};

/** Returns the name of a zone, and its offset in seconds if that is fixed. */
function zoneOf(name = 'UTC') {
  const [, sign, hours, minutes = '00'] = /^([-+])([01]\d|2[0-3])(?::?([0-5]\d))?$/.exec(name) ?? [];
  if (sign)
    return [`${sign}${hours}:${minutes}`.replace('-00:00', '+00:00'), `${sign}60` * (hours * 60 + Number(minutes))];
  const found = native.zoneName(text(name)) ?? invalid('time zone', name);
  return /^(Etc\/)?(UTC|UCT|GMT([-+]?0)?|Greenwich|Universal|Zulu)$/.test(found) ? ['UTC', 0] : [found];
}

const dataOf = cached((name) => formatsOf(...name.split('/')));

/** Returns the parts of the pattern for a format. */
const compile = cached((_, name, tag, skeleton, hour, dateStyle, timeStyle) => {
  const [data, point] = [dataOf(name), native.numberLayout(tag, {})(0.5, 1)[1][1]];
  const [date, time] = [data.dates[STYLES.indexOf(dateStyle)], data.times[STYLES.indexOf(timeStyle)]];
  let pattern = date && time ? fill(data.glue[STYLES.indexOf(dateStyle)], time, date) : (date ?? time);
  if (!pattern) pattern = bestPattern(data, skeleton.replaceAll('j', hour), point);
  else if (time && fieldsOf(time).hour[0] !== hour) {
    const letters = Object.values(fieldsOf(pattern)).join('');
    pattern = bestPattern(data, letters.replace(/[abB]/g, '').replace(/[hHkK]/g, hour), point);
  }
  const parts = [];
  for (const run of pattern.match(TOKEN)) {
    const type = FIELDS[run[0]];
    const value = run.replace(/'('?)/g, '$1');
    if (type) parts.push({ type, run: type === 'hour' ? hour.repeat(run.length) : run });
    else if (/^[a-z]/i.test(run)) throw unsupported(`The date pattern "${pattern}"`);
    else if (parts.at(-1)?.type === 'literal') parts.at(-1).value += value;
    else parts.push({ type: 'literal', value });
  }
  return parts;
});

/** Returns the options that the parts of a pattern amount to. */
function componentsOf(parts) {
  const entries = Object.entries(COMPONENTS).map(([name, forms]) => {
    const run = parts.find((it) => it.type === name.replace('Digits', ''))?.run;
    if (!run || run[0] === 'S') return [name, run?.length];
    if (name === 'timeZoneName') return [name, Object.keys(forms).find((it) => forms[it] === run)];
    if (isNumeric(run)) return [name, run.length === 2 ? '2-digit' : 'numeric'];
    return [name, { 4: 'long', 5: 'narrow' }[run.length] ?? 'short'];
  });
  return Object.fromEntries(entries);
}

/** The fields of the time of day. */
const CLOCK = {
  H: (local) => local.getUTCHours(),
  K: (local) => local.getUTCHours() % 12,
  S: (local, width) => Math.floor(local.getUTCMilliseconds() / 10 ** (3 - width)),
  h: (local) => local.getUTCHours() % 12 || 12,
  k: (local) => local.getUTCHours() || 24,
  m: (local) => local.getUTCMinutes(),
  s: (local) => local.getUTCSeconds(),
};

/** What the text of a field depends on in the Gregorian calendar, which is the key for its cache. */
const KEYS = {
  day: (local) => local.getUTCDate(),
  dayPeriod: (local, run) => (run[0] === 'a' ? local.getUTCHours() : +local),
  era: (local) => local.getUTCFullYear(),
  month: (local) => local.getUTCMonth(),
  weekday: (local) => local.getUTCDay(),
  year: (local, run) => (run[0] === 'y' ? local.getUTCFullYear() : +local),
};

/** V8 prints plain spaces for narrow ones, because scripts parse the result. */
const spaced = (value) => value.replace(/[\u2009\u202f]/g, ' ');

function fieldText({ calendar, numberingSystem, timeZone }, tag, run, at, offset) {
  const value = native.dateField(tag, /[GyMLd]/.test(run) ? calendar : 'gregory', run, timeZone, at, offset);
  if (value === undefined) throw unsupported(`The date field "${run}" for ${tag}`);
  // ICU4X's newer data spells UTC and offsets differently from workerd.
  if (run === 'z' && timeZone === 'UTC') return timeZone;
  if (!/[zOv]/.test(run) || !/\p{Nd}/u.test(value) || offset === 0 || offset % 60 !== 0) return value;
  const name = native.offsetName(tag, offset / 60, run.length === 4);
  // A direction mark that follows the minutes is omitted with them.
  return native.digits(name.replace(/^([^:]*\u200e)\u200e$/, '$1'), numberingSystem);
}

/** Returns a function from a local time, its instant and its offset to the text of a part. */
function partWriter(state, tag, { type, run, value }) {
  if (!run) {
    const literal = spaced(value);
    return () => literal;
  }
  const clock = CLOCK[run[0]];
  if (clock) {
    const digits = cached((number) => native.digits(`${number}`.padStart(run.length, '0'), state.numberingSystem));
    return (local) => digits(clock(local, run.length));
  }
  const write = cached((_, at, offset) => spaced(dateWord(tag, run, fieldText(state, tag, run, at, offset))));
  const keyOf = state.calendar === 'gregory' && KEYS[type];
  if (keyOf) return (local, at, offset) => write(keyOf(local, run), at, offset);
  return (_, at, offset) => write(run[0] === 'O' ? offset : at, at, offset);
}

/** Returns a function from a date to the texts of all parts. Libraries call it many times to find the offset of one date. */
function writer(state, tag, parts, fixedOffset) {
  const writers = parts.map((part) => partWriter(state, tag, part));
  const stepMs = parts.every((it) => !it.run || /[GyMLdEecO]/.test(it.run)) ? DAY_MS : 1;
  let last = {};
  return (date = Date.now()) => {
    const at = new Date(+date).getTime();
    if (at === last.at) return last.texts;
    if (Number.isNaN(at)) throw new RangeError('Invalid time value');
    const offset = fixedOffset ?? native.zoneOffset(state.timeZone, at);
    const step = Math.floor((at + offset * 1000) / stepMs);
    if (step === last.step && offset === last.offset) return last.texts;
    const local = new Date(at + offset * 1000);
    if (Number.isNaN(local.getTime())) throw unsupported(`A date this far away in ${state.timeZone}`);
    last = { at, offset, step, texts: writers.map((write) => write(local, at, offset)) };
    return last.texts;
  };
}

/** The features of skeletons, as `coverage.js` names them. */
const FEATURES = {
  date: /^G*(y+M{1,2}d|(y+|d+)$)/,
  'date with time': /d.*j/,
  era: /G/,
  'long month': /MMMM/,
  'long weekday': /^EEEE($|.*MMM)/,
  'partial numeric date': /^G*(M{1,2}(?!M)|y+M{1,2}(?![Md]))/,
  'short month': /(?<!M)MMM(?!M)/,
  'short weekday': /^E(?!E)($|.*MMM)/,
  time: /[jms]/,
  'weekday with numbers': /^E(?!.*MMM).*[dj]/,
};

function featuresOf(skeleton, dateStyle, timeStyle, timeZone) {
  const zone = { full: 'zzzz', long: 'z' }[timeStyle] ?? /[zv]+/.exec(skeleton)?.[0];
  return [
    ...Object.keys(FEATURES).filter((name) => FEATURES[name].test(skeleton)),
    dateStyle && `${dateStyle} dateStyle`,
    timeStyle && `${timeStyle} timeStyle`,
    zone &&
      `${zone.length === 4 ? 'long' : 'short'} timeZoneName in ${timeZone.split('/')[0].replace(/^(US|Canada)$/, 'America')}`,
  ];
}

/** Returns the resolved options, the parts and the writer of a format. */
function prepare(locales, options = {}, [replacing, defaults] = DEFAULTS.any) {
  const [hour12, cycle] = [flag(options.hour12), choice(options, 'hourCycle', Object.keys(HOUR_CYCLES))];
  const given = { ca: options.calendar, nu: options.numberingSystem, ...(hour12 === undefined && { hc: cycle }) };
  const { ca, data, hc, locale, nu, tag } = resolve(locales, options, given);
  const usual = native.calendar(native.locale(locale.split('-u-')[0], 'maximal'));
  const calendar = ca ?? usual;
  if (calendar !== usual && calendar !== 'gregory') throw unsupported(`The calendar ${calendar} for ${data}`);
  const [timeZone, offset] = zoneOf(options.timeZone);
  const [dateStyle, timeStyle] = [choice(options, 'dateStyle', STYLES), choice(options, 'timeStyle', STYLES)];
  refuse(options, ['dayPeriod'], 'Intl.DateTimeFormat');
  choice(options, 'formatMatcher', ['basic', 'best fit']);
  let skeleton = Object.entries(COMPONENTS)
    .map(([name, forms]) => forms[choice(options, name, Object.keys(forms))])
    .join('');
  if ((dateStyle && (skeleton || !replacing.test('d'))) || (timeStyle && (skeleton || !replacing.test('j')))) {
    throw new TypeError('dateStyle and timeStyle cannot be used with these options or this method');
  }
  if (!replacing.test(skeleton)) skeleton += defaults;
  const name = `${data}/${calendar}`;
  const twelve = hour12 && data === 'ja' ? 'h11' : 'h12';
  const hourCycle = hc in HOUR_CYCLES ? hc : ((hour12 ?? dataOf(name).hour === 'h') && twelve) || 'h23';
  const features = featuresOf(dateStyle || timeStyle ? '' : skeleton, dateStyle, timeStyle, timeZone);
  const isOtherCycle = (timeStyle || skeleton.includes('j')) && HOUR_CYCLES[hourCycle] !== dataOf(name).hour;
  requireFeatures(data, [...features, isOtherCycle && 'other hour cycle']);
  if (skeleton.includes('v')) requireGenericName(data, timeZone);
  const format = [name, tag, skeleton, HOUR_CYCLES[hourCycle], dateStyle, timeStyle];
  const parts = compile(`${format}`, ...format);
  const clock = parts.some((it) => it.type === 'hour') && { hourCycle, hour12: hourCycle < 'h23' };
  const fields = dateStyle || timeStyle ? { dateStyle, timeStyle } : componentsOf(parts);
  const state = { locale, calendar, numberingSystem: nu, timeZone, ...clock, ...fields };
  return [state, parts, writer(state, tag, parts, offset)];
}

const prepared = reusing(prepare);

export class DateTimeFormat extends Formatter {
  #parts;
  #write;

  constructor(locales, options, defaults) {
    super();
    [this[STATE], this.#parts, this.#write] = (defaults ? prepare : prepared)(locales, options, defaults);
  }

  get format() {
    return (date) => this.#write(date).join('');
  }

  formatToParts(date) {
    return this.#write(date).map((value, index) => ({ type: this.#parts[index].type, value }));
  }
}

lacks(DateTimeFormat, 'formatRange', 'formatRangeToParts');
