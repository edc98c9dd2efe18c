// Corrections for common locales, where the crates lack a regional form or have newer data than workerd.

/** Patterns by skeleton or date style, and the locale whose `clock` applies. */
export const PATTERNS = {
  el: { MMM: 'MMM', MMMM: 'MMMM', yMMM: 'MMM y' },
  'en-IE': {
    Md: 'd/M',
    yMd: 'd/M/y',
    yMEd: 'E, d/M/y',
    yMMMEd: 'E d MMM y',
    yMMMMEEEEd: 'EEEE d MMMM y',
    full: 'EEEE d MMMM y',
  },
  'en-NZ': { Md: 'd/M', MMdd: 'dd/MM', short: 'dd/MM/y' },
  'en-ZA': { Md: 'MM/dd', MMMEd: 'E, dd MMM', yMMMEd: 'E, dd MMM y', yMMMMEEEEd: 'EEEE, d MMMM y' },
  'es-AR': { clock: 'es-419', yMEd: 'E, d/M/y', yMM: 'M/y', hms: 'hh:mm:ss', medium: 'd MMM y' },
  'es-CL': { clock: 'es-419', Md: 'dd-MM', yM: 'MM-y', medium: 'dd-MM-y' },
  'es-CO': { Hm: 'H:mm', yMEd: 'E, d/M/y', yMMM: "MMM 'de' y", yMMMd: "d 'de' MMM 'de' y", medium: 'd/MM/y' },
  'es-MX': { MMMMEEEEd: "EEEE, d 'de' MMMM", yMEd: 'E, d/M/y' },
  'es-PA': { Md: 'MM/dd', yM: 'MM/y' },
  'es-PR': { Md: 'MM/dd', yM: 'MM/y' },
  'es-PY': { clock: 'es-419' },
  'es-US': { MMdd: 'dd/MM', yMEd: 'E, d/M/y', yMM: 'MM/y' },
  'es-UY': { clock: 'es-419' },
  fa: { Hmv: 'H:mm (v)' },
  fi: { yMMMMEEEEd: 'EEEE d. MMMM y' },
  'fr-BE': { Md: 'dd/MM', yMd: 'dd/MM/y' },
  'fr-CH': { Md: 'dd.MM.', MMdd: 'dd.MM', yMMMMEEEEd: 'EEEE, d MMMM y', full: 'EEEE, d MMMM y' },
  'nl-BE': { Md: 'd/M', yM: 'M/y', yMd: 'd/M/y', yMEd: 'E d/M/y' },
};

/** Features that a locale words as another does. */
export const BORROWED = {
  'en-CA': { 'long list': 'en-GB', 'short list': 'en-GB', 'narrow list': 'en-GB', 'long unit': 'en-GB' },
  es: { 'ordinal plural': 'de' },
  vi: { 'cardinal plural': 'ja' },
};

const ZONE_NAMES = {
  'American Samoa Time': 'American Samoa Standard Time',
  'French Southern Territories Time': 'French Southern & Antarctic Time',
  'Hawaii Time': 'Hawaii-Aleutian Standard Time',
  'West Samoa Standard Time': 'Samoa Standard Time',
};

/** Corrects the text of a field of a date. */
export function dateWord(tag, run, word) {
  if (run === 'a' && tag.startsWith('en-IN')) return word.toLowerCase();
  if (run === 'a' && tag.startsWith('en-IE')) return word.replace(/\w/g, '$&.');
  return word === 'sep' && /^es-(?!MX)/.test(tag) ? 'sept' : (ZONE_NAMES[word] ?? word);
}

/** Corrects the text around the number of a relative time. */
export function relativeWords(tag, unit, words) {
  return tag.startsWith('es-MX') && unit === 'month' ? words.replace('dentro de', 'en') : words;
}
