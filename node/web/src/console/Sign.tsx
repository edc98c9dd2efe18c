// How something is doing, told by its shape as well as by its colour.
import type { Level } from './status';

const SHAPES: Record<Level | 'unknown', string> = {
  unknown: 'M12 2.5a9.5 9.5 0 1 0 0 19 9.5 9.5 0 0 0 0-19zM8 12h8',
  well: 'M12 2.500a9.500 9.500 0 1 0 0 19 9.500 9.500 0 0 0 0-19zM7.500 12.300l3 3 6-6.300',
  degraded: 'M12 3.200 22 20.500H2zM12 9.500v5M12 17.300v.1',
  broken: 'M8 2.500h8L21.500 8v8L16 21.500H8L2.500 16V8zM8.700 8.700l6.600 6.600M15.300 8.700l-6.600 6.600',
};
export const Sign = ({ level }: { level: keyof typeof SHAPES }) => (
  <svg class={`sign ${level}`} viewBox="0 0 24 24" aria-hidden="true">
    <path d={SHAPES[level]} />
  </svg>
);
