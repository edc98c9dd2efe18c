// Samples of each feature of `Intl` in one locale. A sample that is refused is null.
export function samplesOf(locale) {
  const [n, two, styles] = ['numeric', '2-digit', ['full', 'long', 'medium', 'short']];
  const widths = ['long', 'short', 'narrow'];
  const each = (Type, list, use) =>
    list.map((options) => {
      try {
        return use(new Type(locale, options)).join('|');
      } catch (error) {
        if (error.message.endsWith('is not supported')) return null;
        throw error;
      }
    });
  const dates = (...list) => each(Intl.DateTimeFormat, list, (it) => [1772337845000, 1790195405000].map(it.format));
  const numbers = (...list) => each(Intl.NumberFormat, list, (it) => [1, -2.5, 1234, 25e6].map(it.format));
  const money = (currency, more) => ({ style: 'currency', currency, ...more });
  const months = (month) => [{ month }, { month, day: n }, { year: n, month }, { year: n, month, day: n }];
  const samples = {
    date: dates({}, { year: n }, { day: n }, { year: n, month: two, day: two }),
    time: dates({ hour: n }, { hour: n, minute: n }, { hour: two, minute: two }, { hour: n, minute: n, second: n }),
    'date with time': dates(...[n, 'short', 'long'].map((month) => ({ year: n, month, day: n, hour: n, minute: n }))),
    'partial numeric date': dates(...months(n).slice(0, 3), { month: two, day: two }, { year: n, month: two }),
    'short month': dates(...months('short')),
    'long month': dates(...months('long')),
    'short weekday': dates(
      { weekday: 'short' },
      ...[n, undefined].map((year) => ({ year, month: 'short', day: n, weekday: 'short' })),
    ),
    'long weekday': dates(
      { weekday: 'long' },
      ...[n, undefined].map((year) => ({ year, month: 'long', day: n, weekday: 'long' })),
    ),
    'weekday with numbers': dates(
      { weekday: 'short', year: n, month: n, day: n },
      { weekday: 'long', hour: n, minute: n },
    ),
    era: dates({ era: 'short', year: n }),
    'other hour cycle': dates(...[true, false].map((hour12) => ({ hour: n, minute: n, hour12 }))),
    decimal: numbers({}),
    percent: numbers({ style: 'percent' }),
    currency: numbers(money('USD'), money('EUR'), money('JPY'), money('CHF', { currencyDisplay: 'code' })),
    'currency name': numbers(money('EUR', { currencyDisplay: 'name' }), money('USD', { currencyDisplay: 'name' })),
    'compact currency': numbers(money('USD', { notation: 'compact' })),
    'compact notation': numbers({ notation: 'compact' }, { notation: 'compact', compactDisplay: 'long' }),
    exponent: numbers({ notation: 'scientific' }),
  };
  for (const dateStyle of styles)
    samples[`${dateStyle} dateStyle`] = dates({ dateStyle }, { dateStyle, timeStyle: 'short' });
  for (const timeStyle of styles) samples[`${timeStyle} timeStyle`] = dates({ timeStyle });
  for (const timeZone of ['UTC', 'America/New_York', 'Asia/Seoul', 'Europe/Berlin']) {
    for (const timeZoneName of ['short', 'long']) {
      samples[`${timeZoneName} timeZoneName in ${timeZone.split('/')[0]}`] = dates({
        hour: n,
        minute: n,
        timeZone,
        timeZoneName,
      });
    }
  }
  for (const type of ['cardinal', 'ordinal']) {
    samples[`${type} plural`] = each(Intl.PluralRules, [{ type }], (it) =>
      [0, 1, 1.5, 2, 3, 5, 11, 21, 1e6].map(it.select, it),
    );
  }
  for (const style of widths) {
    const units = ['day', 'hour', 'kilometer', 'megabyte', 'celsius'];
    samples[`${style} unit`] = numbers(...units.map((unit) => ({ style: 'unit', unit, unitDisplay: style })));
    const lists = ['conjunction', 'disjunction', 'unit'].map((type) => ({ style, type }));
    samples[`${style} list`] = each(Intl.ListFormat, lists, (it) => ['ab', 'abc'].map(it.format, it));
    samples[`${style} relative time`] = each(Intl.RelativeTimeFormat, [{ style }, { style, numeric: 'auto' }], (it) =>
      ['second', 'minute', 'hour', 'day', 'week', 'month', 'year'].flatMap((unit) => [
        it.format(-1, unit),
        it.format(5, unit),
      ]),
    );
  }
  return samples;
}
