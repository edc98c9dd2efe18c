// Numbers, times and sizes in the language of the page.
import { language } from '../texts';

// Making a format takes longer than using it a hundred times, and a page shows thousands of numbers each second.
const known = new Map<string, Intl.NumberFormat>();
function formatted(value: number, options: Intl.NumberFormatOptions = {}) {
  const key = `${language.value} ${options.unit}`;
  const format = known.get(key) ?? new Intl.NumberFormat(language.value, options);
  known.set(key, format);
  return format.format(value);
}

export const number = (it: number) => formatted(it);
export const rate = (it: number | null | undefined) =>
  it == null ? '–' : number(it < 100 ? Number(it.toFixed(1)) : Math.round(it));
export const hitRate = ({ hits, misses }: { hits: number; misses: number }) =>
  hits + misses ? `${rate((100 * hits) / (hits + misses))} %` : '–';

const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
  ['second', 1_000],
] as const;
const measured = (value: number, unit: string) =>
  formatted(value, { style: 'unit', unit, unitDisplay: 'short', maximumFractionDigits: 0 });
// "3 min", "3분".
export function lasting(ms: number) {
  const [unit, size] = UNITS.find(([, size]) => ms >= size) ?? ['second', 1_000];
  return measured(Math.floor(ms / size), unit);
}
export const milliseconds = (ms: number) =>
  Math.abs(ms) < 10_000 ? measured(Math.abs(ms), 'millisecond') : lasting(Math.abs(ms));

const SIZES = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
export function bytes(count: number) {
  const unit = Math.min(SIZES.length - 1, Math.max(0, Math.floor(Math.log2(Math.max(count, 1)) / 10)));
  const value = count / 1024 ** unit;
  return `${value.toFixed(unit && value < 100 ? 1 : 0)} ${SIZES[unit]}`;
}
export const clockTime = (at: number) => new Date(at).toLocaleTimeString(language.value);
