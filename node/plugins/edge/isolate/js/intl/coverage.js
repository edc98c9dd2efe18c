// The locales and features whose results are workerd's. The use of others throws.
// `tests/scripts/locales.js` has the samples of each feature.

import { unsupported } from '../native.js';

/** Languages and regions that have formats of their own, for which the data is missing. */
const MISSING = `ak az bs kk pa sd uz af-NA ar-IL en-BE en-MV en-ZM fa-AF it-CH ms-ID pt-MO sr-ME sv-FI zh-HK zh-MO zh-MY
  zh-SG zh-Hant-MY`;

/** The regions of each language besides its main one. */
const REGIONS = {
  ar: '001 AE BH DJ DZ EG EH ER IQ JO KM KW LB LY MA MR OM PS QA SA SD SO SS SY TD TN YE',
  bn: 'IN',
  ca: 'AD FR IT',
  da: 'GL',
  de: 'AT BE CH IT LI LU',
  el: 'CY',
  en: `001 150 AE AG AI AS AT AU BB BI BM BS BW BZ CA CC CH CK CM CX CY CZ DE DG DK DM EE
    ER ES FI FJ FK FM FR GB GD GE GG GH GI GM GS GU GY HK HU ID IE IL IM IN IO IT JE JM
    JP KE KI KN KY LC LR LS LT LV MG MH MO MP MS MT MU MW MY NA NF NG NL NO NR NU NZ PG
    PH PK PL PN PR PT PW RO RW SB SC SD SE SG SH SI SK SL SS SX SZ TC TK TO TT TV TZ UA
    UG UM VC VG VI VU WS ZA ZW`,
  es: '419 AR BO BR BZ CL CO CR CU DO EA EC GQ GT HN IC MX NI PA PE PH PR PY SV US UY VE',
  fr: `BE BF BI BJ BL CA CD CF CG CH CI CM DJ DZ GA GF GN GP GQ HT KM LU MA MC MF MG ML MQ
    MR MU NC NE PF PM RE RW SC SN SY TD TG TN VU WF YT`,
  hr: 'BA',
  it: 'SM VA',
  ko: 'CN KP',
  ms: 'BN SG',
  nl: 'AW BE BQ CW SR SX',
  pt: 'AO CH CV GQ GW LU MZ PT ST TL',
  ro: 'MD',
  ru: 'BY KG KZ MD UA',
  sr: 'BA XK',
  'sr-Latn': 'BA ME XK',
  sv: 'AX',
  sw: 'CD KE UG',
  ta: 'LK MY SG',
  tr: 'CY',
  ur: 'IN',
  'zh-Hant': 'HK MO',
};

/** The locales that lack each feature. */
const GAPS = {
  'compact currency': `bn-IN de-AT de-LI en-150 en-AT en-CH en-CZ en-DE en-DK en-EE en-ES en-FI en-FR en-GE
    en-HU en-IT en-LT en-LV en-NL en-NO en-PL en-PT en-RO en-SE en-SI en-SK en-UA es-AR
    es-CO es-GQ es-GT es-UY pt-CV ta-MY ta-SG`,
  currency: `en-150 en-CH en-CZ en-DE en-DK en-EE en-ES en-FI en-FR en-GE en-HU en-IT en-LT en-LV
    en-NL en-NO en-PL en-PT en-RO en-SE en-SI en-SK en-UA pt-CV`,
  'currency name': `en-150 en-AT en-CH en-CZ en-DE en-DK en-EE en-ES en-FI en-FR en-GE en-HU en-IT en-LT
    en-LV en-NL en-NO en-PL en-PT en-RO en-SE en-SI en-SK en-UA ml mr pt-CV`,
  'date with time': 'en-AE en-PK es-HN sw-KE',
  era: 'bn',
  'full dateStyle': 'en-AE en-MT es-HN ms-BN sw-KE',
  'full timeStyle': 'fr-BE fr-CH ko-CN',
  'long dateStyle': 'en-AE sw-KE',
  'long month': 'el-CY en-AE es-HN',
  'long relative time': 'sr-BA sr-Latn-BA ur-IN',
  'long timeStyle': 'ko-CN',
  'long timeZoneName in America': 'ko ko-CN ko-KP uk',
  'long timeZoneName in Asia': 'en-IL nb no vi',
  'long timeZoneName in Europe': 'en-IL nb no',
  'long timeZoneName in UTC': 'en-IL',
  'long weekday': 'en-AE en-BW en-BZ en-MT en-ZW es-HN',
  'medium dateStyle': 'en-BZ en-PK en-ZW es-BO es-DO es-GT es-PA es-PR sv-AX',
  'narrow list': 'es-DO',
  'narrow relative time': 'en-AU en-CA es-AR es-MX es-PY es-US sr-BA sr-Latn-BA ur-IN',
  'narrow unit': 'es-CO es-DO es-MX es-US ro-MD',
  'ordinal plural': 'af bg',
  'other hour cycle': 'fr-CM fr-MA',
  'partial numeric date': 'en-AE en-JP',
  'short dateStyle': 'sv-AX',
  'short list': 'es-DO es-PY es-US',
  'short month': 'el-CY en-PK es-PY es-VE',
  'short relative time': 'en-AU en-CA en-SG es-AR es-MX es-PY es-US sr-BA sr-Latn-BA ur-IN',
  'short timeZoneName in America': `cs id nb nl nl-AW nl-BE nl-BQ nl-CW nl-SR nl-SX no ur-IN vi zh-Hant zh-Hant-HK
    zh-Hant-MO`,
  'short timeZoneName in Asia': 'en-IL ur-IN',
  'short timeZoneName in Europe': 'en-IL nl-AW nl-BQ nl-CW nl-SR nl-SX pt-GQ ur-IN',
  'short timeZoneName in UTC': 'en-IL',
  'short unit': 'es-CO es-MX es-PY es-US',
  'short weekday': 'en-BW en-BZ en-MT en-ZW',
  'weekday with numbers': 'en-ZW ru-UA',
};

/** The units that a locale lacks in each width, if it has the others. */
const UNIT_GAPS = {
  'en-CA': {
    long: 'percent',
    short: 'bit byte celsius fahrenheit fluid-ounce gallon hour microsecond millisecond minute month nanosecond second',
    narrow: 'bit celsius fahrenheit fluid-ounce gallon minute pound',
  },
};

/** The zones with a generic name, such as "Pacific Time". */
const GENERIC_ZONES = `America/Anchorage America/Chicago America/Denver America/Los_Angeles America/New_York
  America/Toronto Asia/Calcutta Asia/Kolkata Australia/Sydney Europe/Berlin Europe/Madrid Europe/Paris Europe/Rome`;

const lists = (list, word) => list?.includes(word) && list.split(/\s+/).includes(word);

export const isMissing = (locale) => lists(MISSING, locale);
export const hasRegion = (language, region) => lists(REGIONS[language], region);

export function requireFeatures(locale, features) {
  const missing = features.find((it) => lists(GAPS[it], locale));
  if (missing) throw unsupported(`The format "${missing}" for ${locale}`);
}

export function requireUnit(locale, { unit, unitDisplay }) {
  if (lists(UNIT_GAPS[locale]?.[unitDisplay], unit?.split('-per-')[0]))
    throw unsupported(`The ${unitDisplay} unit ${unit} for ${locale}`);
}

export function requireGenericName(locale, zone) {
  if (locale !== 'en' || !lists(GENERIC_ZONES, zone))
    throw unsupported(`The generic timeZoneName of ${zone} for ${locale}`);
}
