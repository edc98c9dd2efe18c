// A rate over the last minutes: time runs to the right edge, and the highest value touches the top.
import { type Sample, SPAN_MS, samples } from './session';

const [WIDTH, HEIGHT] = [180, 32];

function pathOf(all: readonly Sample[], of: (sample: Sample) => number | null | undefined) {
  const now = all.at(-1)?.at ?? 0;
  const most = Math.max(1, ...all.map((it) => of(it) ?? 0));
  let isGap = true;
  return all
    .map((it) => {
      const value = of(it);
      const step = isGap ? 'M' : 'L';
      isGap = value == null;
      if (value == null) return '';
      const [x, y] = [WIDTH * (1 - (now - it.at) / SPAN_MS), HEIGHT - 1.5 - (value / most) * (HEIGHT - 3)];
      return `${step}${x.toFixed(1)} ${y.toFixed(1)}`;
    })
    .join('');
}

export const Spark = ({ of }: { of: (sample: Sample) => number | null | undefined }) => (
  <svg class="spark" viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" aria-hidden="true">
    <path d={pathOf(samples.value, of)} />
  </svg>
);
