// The history of metrics: a chart for each figure, with a line for each node; and the metrics of other programs.
import { useEffect, useState } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { Choice } from '../../parts/Choice';
import { Alert } from '../Alert';
import { bytes, lasting, number, rate } from '../format';
import { polling } from '../gateway/parts';
import { texts as common } from '../texts';
import { useWatched } from '../watched';
import { dateTime, texts } from './texts';
import '../../style/monitoring.css';

type History = Schemas['MetricHistory'];
type Figure = keyof typeof texts.value.figures;
type Values = (number | null)[];

const [WIDTH, HEIGHT] = [1_000, 100];
const PERIOD_MS = 15_000;
const HUES = 8;
const SUMMED = /_per_second$|^sockets$|^jobs_ready$/;

function shown(figure: string, value: number | null | undefined): string {
  if (value == null) return '–';
  if (value < 0) return `−${shown(figure, -value)}`;
  if (figure.endsWith('_bytes')) return bytes(value);
  if (figure.endsWith('_ratio')) return `${rate(value * 100)} %`;
  if (figure.endsWith('_seconds')) return `${rate(value * 1_000)} ms`;
  return value < 1 ? number(Number(value.toPrecision(2))) : rate(value);
}

// A value between two gaps is a dot.
const pathOf = (values: Values, bottom: number, top: number) =>
  values
    .map((it, step) => {
      if (it === null) return '';
      const share = (it - bottom) / (top - bottom);
      const point = `${((WIDTH * step) / (values.length - 1)).toFixed(1)} ${(HEIGHT * (1 - share)).toFixed(1)}`;
      return values[step - 1] == null ? `M${point}h0` : `L${point}`;
    })
    .join('');

type Line = { name: string; look: string; values: Values };
type Pointing = { step: number | null; onPoint: (step: number | null) => void };
type ChartProps = Pointing & {
  /** Its ending names the unit. */
  figure: string;
  title: string;
  lines: Line[];
  history: Pick<History, 'from' | 'step_seconds'>;
};

const lineOf = (name: string, values: Values, at: number): Line => ({ name, look: `hue${at % HUES}`, values });
const startOf = (range: string) => new Date(Date.now() - Number(range.slice(1)) * 3_600_000).toISOString();

function nodeLines(figure: Figure, history: History) {
  const lines = Object.entries(history.nodes).map(([name, it], at) => lineOf(name, it?.[figure] ?? [], at));
  const total = { name: texts.value.total, look: 'total', values: history.cluster[figure] ?? [] };
  return SUMMED.test(figure) && lines.length > 1 ? [total, ...lines] : lines;
}

const Chart = ({ figure, title, lines, history, step, onPoint }: ChartProps) => {
  const said = texts.value;
  const bottom = Math.min(0, ...lines.map((it) => Math.min(...it.values.map((value) => value ?? 0))));
  const highest = Math.max(0, ...lines.map((it) => Math.max(...it.values.map((value) => value ?? 0))));
  const top = figure.endsWith('_ratio') ? Math.max(1, highest) : highest || 1;
  const last = Math.max(0, ...lines.map((it) => it.values.length)) - 1;
  const timeOf = (at: number) => dateTime(Date.parse(history.from) + at * history.step_seconds * 1_000);
  const point = (event: PointerEvent) => {
    const { left, width } = (event.currentTarget as Element).getBoundingClientRect();
    onPoint(Math.min(last, Math.max(0, Math.round(((event.clientX - left) / width) * last))));
  };
  // The last step may have no sample yet.
  const current = (values: Values) => (step === null ? (values.at(-1) ?? values.at(-2)) : values[step]);
  const isEmpty = lines.every((line) => line.values.every((it) => it === null));
  return (
    <figure class="chart" data-figure={figure}>
      <figcaption>{title}</figcaption>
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
          <path key={it.look + it.name} class={it.look} d={pathOf(it.values, bottom, top)} />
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

type ProgramsProps = Pointing & { range: string };
type Received = Schemas['ReceivedMetric'];

const ReceivedCharts = ({ metric, range, ...pointing }: ProgramsProps & { metric: Received }) => {
  const [said, { service, name }] = [texts.value, metric];
  const read = () =>
    call('get', '/v2/operator/received-metric-history', {
      ...polling(),
      query: { service, name, from: startOf(range) },
    });
  const { value, error } = useWatched(`${range} ${name} ${service}`, read, PERIOD_MS);
  const history = value.value;
  const all = Object.entries(history?.figures ?? {}).map(([figure, values], at) => lineOf(figure, values, at));
  const charts = [
    { figure: name, title: name, lines: all.filter((it) => it.name !== 'per_second') },
    { figure: 'per_second', title: `${name} / s`, lines: all.filter((it) => it.name === 'per_second') },
  ].filter((it) => it.lines.length > 0);
  const labels = Object.entries(metric.labels).map(([label, count]) => `${label} ${number(count)}`);
  return (
    <>
      <div>
        <Alert error={error.value} />
        {metric.is_limited && <p class="wrong">{said.limited}</p>}
        {labels.length > 0 && <small>{said.labelValues(labels.join(', '))}</small>}
      </div>
      <div class="charts">
        {history && charts.map((it) => <Chart key={it.figure} {...it} history={history} {...pointing} />)}
      </div>
    </>
  );
};

const Programs = (props: ProgramsProps) => {
  const said = texts.value;
  const [chosen, choose] = useState({ service: '', name: '' });
  const { value } = useWatched('', () => call('get', '/v2/operator/received-metrics', polling()), PERIOD_MS);
  const all = value.value?.items ?? [];
  const service = (all.find((it) => it.service === chosen.service) ?? all[0])?.service;
  const ofService = all.filter((it) => it.service === service);
  const metric = ofService.find((it) => it.name === chosen.name) ?? ofService[0];
  if (!metric) return null;
  const select = (field: 'service' | 'name', title: string, among: Received[]) => (
    <label>
      {title}{' '}
      <select value={metric[field]} onChange={(event) => choose({ ...metric, [field]: event.currentTarget.value })}>
        {[...new Set(among.map((it) => it[field]))].map((it) => (
          <option key={it}>{it}</option>
        ))}
      </select>
    </label>
  );
  return (
    <>
      <header>
        <h2>{said.programs}</h2>
        {select('service', said.service, all)}
        {select('name', said.metric, ofService)}
      </header>
      <ReceivedCharts metric={metric} {...props} />
    </>
  );
};

export const Metrics = () => {
  const [said, title] = [texts.value, common.value.metricsPage];
  useEffect(() => {
    document.title = `${title} – roost`;
  });
  const [range, setRange] = useState<keyof typeof said.ranges>('h1');
  const [step, setStep] = useState<number | null>(null);
  const read = () => call('get', '/v2/operator/metric-history', { ...polling(), query: { from: startOf(range) } });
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
            <Chart
              key={it}
              figure={it}
              title={said.figures[it]}
              lines={nodeLines(it, history)}
              history={history}
              step={step}
              onPoint={setStep}
            />
          ))}
        </div>
      )}
      <Programs range={range} step={step} onPoint={setStep} />
    </div>
  );
};
