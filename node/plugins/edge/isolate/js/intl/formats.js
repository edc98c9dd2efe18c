// The date formats of a locale. The `intl` crate has all formats of a language, but few regions and one calendar.
// ICU4X has every region and calendar, but only some formats, so it supplies the differences.

import { native } from '../native.js';
import { PATTERNS } from './corrections.js';

/** The skeletons for which a language may have a pattern. */
const SKELETONS = [
  ['', 'y Gy d E Ed EEEEd ms mmss HHmm HHmmss'],
  ['h H Eh', ' m ms'],
  ['EH', 'm ms'],
  ['h H hm Hm hms Hms', 'v vvvv'],
  ['M MM MMM MMMM yM yMM yMMM yMMMM GyM GyMMM GyMMMM', ' d dd Ed EEEEd'],
].flatMap(([heads, tails]) => heads.split(' ').flatMap((head) => tails.split(' ').map((tail) => head + tail)));

/** The values of the options of `native.fieldSetPattern`. */
const DATE_FIELDS = ['d', 'Md', 'yMd', 'Ed', 'MEd', 'yMEd', 'E', 'M', 'yM', 'y'];
const TIME_FIELDS = ['j', 'jm', 'jms'];
const ZONE_FIELDS = ['zzzz', 'z', 'OOOO', 'O', 'vvvv', 'v'];

/** Returns a pattern without the widths of its numbers and its commas. */
const shape = (pattern) => pattern.replace(/([dhHy])\1|(?<!M)(M)M(?!M)/g, '$1$2').replace(/,?\s/g, ' ');

/** Returns ICU4X's pattern for a skeleton, if it has one. */
function fieldSet(tag, calendar, skeleton, yearStyle = ['y', 'G'].indexOf(skeleton[0])) {
  const [, date, time, zone] = /^G?([yMEd]*)([jhHms]*)(.*)$/.exec(skeleton);
  const fields = [
    DATE_FIELDS.indexOf(date.replace(/^MMdd/, 'Md').replace(/M+/, 'M').replace(/E+/, 'E')),
    yearStyle,
    TIME_FIELDS.indexOf(time.replace(/h/i, 'j')),
    ZONE_FIELDS.indexOf(zone),
  ];
  const length = date.includes('MMMM') ? 0 : 2 - date.includes('MMM');
  const cycle = { H: '-u-hc-h23', h: '-u-hc-h12' }[time[0]] ?? '';
  return native.fieldSetPattern(tag + cycle, calendar, [length, ...fields]);
}

/** Returns a function that recovers a pattern of the `intl` crate from the parts of its sample date. */
function sampler(tag) {
  const [full, short, flexible] = [['f/'], ['MMM', 'E'], ['Bh']].map((formats) =>
    Object.fromEntries(formats.flatMap((it) => native.sampleDate(tag, it))),
  );
  return (format, skeleton = format) => {
    const parts = native.sampleDate(tag, format);
    const has = (type) => parts.some((it) => it[0] === type);
    const uses = (letter) =>
      fieldSet(tag, 'gregory', skeleton.replace(/^yMMM$/, 'yMMMM'))
        ?.replace(/'.*?'/g, '')
        .includes(letter);
    const runs = parts.map(([type, value]) => {
      if (type === 'literal') return value.replaceAll("'", "''").replace(/[a-z](.*[a-z])?/i, "'$&'");
      if (type === 'era') return 'G';
      if (type === 'year') return value.length === 2 ? 'yy' : 'y';
      if (type === 'hour') return (has('dayPeriod') ? 'h' : 'H').repeat(value.length);
      if (type === 'dayPeriod') return value === flexible.dayPeriod && uses('B') ? 'B' : 'a';
      if (type === 'timeZoneName') return /z*$/.exec(skeleton)[0];
      if (/^\d+$/.test(value)) return (type === 'month' ? 'M' : type[0]).repeat(value.length);
      const [letter, standalone] = type === 'month' ? 'ML' : 'Ec';
      const isWide = full[type] === short[type] ? skeleton.includes(letter.repeat(4)) : value !== short[type];
      const isAlone = parts.length === 1 || (!has('hour') && uses(standalone));
      return (isAlone ? standalone : letter).repeat(3 + isWide);
    });
    // The sample of a skeleton leaves a gap in the place of the zone.
    return runs.join('').replace(/^(?=\s)|(?<=[\s[(（])(?=[\s\])）])|$/, /v*$/.exec(format)[0]);
  };
}

/** Returns the most general locale for which the `intl` crate has the same formats. */
function sourceOf(tag) {
  const samples = (it) => `${['f/f', 'm/m', 's/s', 'yMd', 'yMMMEd'].map((format) => native.sampleDate(it, format))}`;
  const stem = tag.replace(/-([A-Z]{2}|\d{3})$/, '');
  return [stem, `${stem}-001`, `${stem}-150`, `${stem}-419`].find((it) => samples(it) === samples(tag)) ?? tag;
}

/** Returns ICU4X's pattern if it shows that the locale or the calendar departs from the source. */
function difference([tag, calendar, source], skeleton, yearStyle) {
  if (source === tag && calendar === 'gregory') return undefined;
  const own = fieldSet(tag, calendar, skeleton, yearStyle);
  const general = fieldSet(source, 'gregory', skeleton, yearStyle);
  // ICU4X takes the form of the month and the padding from the styles, whatever the skeleton asks for.
  if (own === general || (skeleton.includes('MMM') && !/MMM|LLL/.test(own))) return undefined;
  if (/^y?MM(dd)?$/.test(skeleton) && !own.includes('MM')) return own.replace(/M|d+/g, (run) => run[0].repeat(2));
  if (skeleton.includes('MMMEEEE')) return own.replace(/\bE+/, 'EEEE');
  if (yearStyle || /^y?MM+d*$|^Ej/.test(skeleton) || shape(own) !== shape(general)) return own;
  return !skeleton.includes('E') && own.length < general.length ? own : undefined;
}

/** Returns the patterns for the styles from full to short, those for skeletons, and the letter of the usual hour. */
export function formatsOf(tag, calendar) {
  const [sample, locale] = [sampler(tag), [tag, calendar, sourceOf(tag)]];
  const { full, medium: mediumDate, short, clock, ...corrected } = PATTERNS[tag] ?? {};
  const hour = /[hK]/.test(fieldSet(clock ?? tag, 'gregory', 'jm').replace(/'.*?'/g, '')) ? 'h' : 'H';
  const skeletons = {};
  // For a skeleton that the language lacks, the crate answers with the medium style.
  const medium = `${native.sampleDate(tag, 'm/')}`;
  for (const it of SKELETONS) {
    const isListed = it === 'yMd' || it === 'yMMMd' || `${native.sampleDate(tag, it)}` !== medium;
    if (isListed) skeletons[it] = difference(locale, clock ? it : it.replace(`E${hour}`, 'Ej')) ?? sample(it);
    else if (it.includes('MMMEEEE')) skeletons[it] = difference(locale, it);
  }
  if (difference(locale, 'Hms')) skeletons.ms = skeletons.Hms.slice(skeletons.Hms.indexOf('mm'));
  const styled = (skeleton, format) => difference(locale, skeleton) ?? sample(format, skeleton);
  const dates = [sample('f/', 'yMMMMEEEEd'), styled('yMMMMd', 'l/'), styled('yMMMd', 'm/'), sample('s/')];
  const times = clock
    ? formatsOf(clock, calendar).times
    : [styled('jmszzzz', '/f'), styled('jmsz', '/l'), styled('jms', '/m'), styled('jm', '/s')];
  if (calendar === 'gregory') {
    if (difference(locale, 'yMMMMd')) dates[0] = fieldSet(tag, calendar, 'yMMMMEd');
    dates[3] = difference(locale, 'yMd', -1)?.replace(/^yy-.*/, skeletons.yMd) ?? dates[3];
  } else skeletons.Hm = fieldSet(tag, calendar, 'Hm');
  if (calendar === 'persian') {
    // In workerd, this calendar inherits its dates with weekdays from the root locale.
    dates[0] = skeletons.yMMMMEEEEd = fieldSet('und', 'gregory', 'yMMMMEd');
    skeletons.yMMMEd = fieldSet('und', 'gregory', 'yMMMEd');
    delete skeletons.mmss;
  }
  Object.assign(skeletons, corrected);
  for (const [index, pattern] of [full, undefined, mediumDate, short].entries()) dates[index] = pattern ?? dates[index];
  return { dates, glue: [...'flms'].map((style) => glueOf(tag, style)), hour, skeletons, times };
}

/** Returns the template that joins a time, `{0}`, and a date, `{1}`. */
function glueOf(tag, style) {
  const samples = [`${style}/s`, `${style}/`, '/s'].map((it) => native.sampleDate(tag, it));
  const [both, date, time] = samples.map((parts) => parts.map((it) => it[1]).join(''));
  const template = both.replace(date, '{1}').replace(time, '{0}').replace('}{', '} {');
  return template.replaceAll("'", "''").replace(/[a-z]+/gi, "'$&'");
}
