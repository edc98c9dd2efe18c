// The history of metrics: a chart for each figure, with a line for each node.
import { useEffect, useState } from 'preact/hooks';
import { call } from '../../../api/client';
import type { components } from '../../../api/schema';
import { Choice } from '../../../parts/Choice';
import { Alert } from '../Alert';
import { bytes, lasting, number, rate } from '../format';
import { polling } from '../gateway/parts';
import { texts as common } from '../texts';
import { useWatched } from '../watched';
import { dateTime, texts } from './texts';
import '../../../style/monitoring.css';

type History = components['schemas']['MetricHistory'];
type Figure = keyof typeof texts.value.figures;
type Values = (number | null)[];

const [WIDTH, HEIGHT] = [1_000, 100];
const PERIOD_MS = 15_000;
const HUES = 8;
const SUMMED = /_per_second$|^sockets$|^jobs_ready$/;

function shown(figure: Figure, value: number | null | undefined) {
  if (value == null) return '–';
  if (figure.endsWith('_bytes')) return bytes(value);
  if (figure.endsWith('_ratio')) return `${rate(value * 100)} %`;
  if (figure.endsWith('_seconds')) return `${rate(value * 1_000)} ms`;
  return value < 1 ? number(Number(value.toPrecision(2))) : rate(value);
}

// A value between two gaps is a dot.
const pathOf = (values: Values, top: number) =>
  values
    .map((it, step) => {
      if (it === null) return '';
      const point = `${((WIDTH * step) / (values.length - 1)).toFixed(1)} ${(HEIGHT * (1 - it / top)).toFixed(1)}`;
      return values[step - 1] == null ? `M${point}h0` : `L${point}`;
    })
    .join('');

type ChartProps = { figure: Figure; history: History; step: number | null; onPoint: (step: number | null) => void };

const Chart = ({ figure, history, step, onPoint }: ChartProps) => {
  const [said, total] = [texts.value, history.cluster[figure] ?? []];
  const lines = Object.entries(history.nodes).map(([name, it], at) => ({
    name,
    look: `hue${at % HUES}`,
    values: it?.[figure] ?? [],
  }));
  if (SUMMED.test(figure) && lines.length > 1) lines.unshift({ name: said.total, look: 'total', values: total });
  const highest = Math.max(0, ...lines.map((it) => Math.max(...it.values.map((value) => value ?? 0))));
  const top = figure.endsWith('_ratio') ? 1 : highest || 1;
  const last = total.length - 1;
  const timeOf = (at: number) => dateTime(Date.parse(history.from) + at * history.step_seconds * 1_000);
  const point = (event: PointerEvent) => {
    const { left, width } = (event.currentTarget as Element).getBoundingClientRect();
    onPoint(Math.min(last, Math.max(0, Math.round(((event.clientX - left) / width) * last))));
  };
  // The last step may have no sample yet.
  const current = (values: Values) => (step === null ? (values.at(-1) ?? values.at(-2)) : values[step]);
  const isEmpty = total.every((it) => it === null);
  return (
    <figure class="chart" data-figure={figure}>
      <figcaption>{said.figures[figure]}</figcaption>
      <small>{isEmpty ? said.noValues : shown(figure, top)}</small>
      <svg
        viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={said.highest(shown(figure, highest))}
        onPointerMove={point}
        onPointerDown={point}
        onPointerLeave={() => onPoint(null)}
      >
        {lines.map((it) => (
          <path key={it.look + it.name} class={it.look} d={pathOf(it.values, top)} />
        ))}
        {step !== null && <path class="cursor" d={`M${(WIDTH * step) / last} 0V${HEIGHT}`} />}
      </svg>
      <small class="times">
        <span>{timeOf(0)}</span>
        {step === null ? <span>{timeOf(last)}</span> : <b>{timeOf(step)}</b>}
      </small>
      <ul>
        {lines.map((it) => (
          <li key={it.look + it.name} class={it.look}>
            {it.name} <b>{shown(figure, current(it.values))}</b>
          </li>
        ))}
      </ul>
    </figure>
  );
};

export const Metrics = () => {
  const [said, title] = [texts.value, common.value.metricsPage];
  useEffect(() => {
    document.title = `${title} – roost`;
  });
  const [range, setRange] = useState<keyof typeof said.ranges>('h1');
  const [step, setStep] = useState<number | null>(null);
  const read = () => {
    const from = new Date(Date.now() - Number(range.slice(1)) * 3_600_000).toISOString();
    return call('get', '/v1/operator/metric-history', { ...polling(), query: { from } });
  };
  const { value, error } = useWatched(range, read, PERIOD_MS);
  const history = value.value;
  const silent = Object.entries(history?.nodes ?? {}).flatMap(([name, it]) => (it ? [] : [name]));
  return (
    <div class="board metrics">
      <header>
        <h1>{title}</h1>
        <Choice title={said.range} name="range" value={range} options={said.ranges} onChoose={setRange} />
      </header>
      <div>
        <Alert error={error.value} />
        {silent.length > 0 && <p class="wrong">{said.silentNodes(silent.join(', '))}</p>}
        {history && <small>{said.step(lasting(history.step_seconds * 1_000))}</small>}
      </div>
      {history && (
        <div class="charts">
          {(Object.keys(said.figures) as Figure[]).map((it) => (
            <Chart key={it} figure={it} history={history} step={step} onPoint={setStep} />
          ))}
        </div>
      )}
    </div>
  );
};
