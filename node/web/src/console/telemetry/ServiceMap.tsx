// Who calls whom: a drawing, and the same as a table.
import type { Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { number } from '../format';
import { polling } from '../gateway/parts';
import { Table } from '../Table';
import { texts } from '../texts';
import { useWatched } from '../watched';
import { duration, Gaps, useTitle } from './parts';

type Edge = Schemas['ServiceEdge'];

/** The most used calls are drawn. */
const DRAWN_MAX = 80;
const [COLUMN, ROW, WIDTH, HEIGHT, LETTERS_MAX] = [270, 40, 200, 28, 26];

/** Places each service one column right of its nearest caller. */
function layout(edges: Edge[]) {
  const places = new Map<string, { x: number; y: number }>();
  const rows: number[] = [];
  const callers = edges.map((it) => it.from);
  const queue: [string, number][] = [];
  const visit = (roots: string[]) => {
    queue.push(...roots.map((it): [string, number] => [it, 0]));
    for (const [name, column] of queue) {
      if (places.has(name)) continue;
      rows[column] = (rows[column] ?? 0) + 1;
      places.set(name, { x: column * COLUMN, y: (rows[column] - 1) * ROW });
      for (const it of edges) if (it.from === name) queue.push([it.to, column + 1]);
    }
  };
  visit(callers.filter((name) => !edges.some((it) => it.to === name)));
  for (const name of callers) visit([name]);
  return { places, width: rows.length * COLUMN, height: Math.max(...rows) * ROW };
}

const Drawing = ({ edges }: { edges: Edge[] }) => {
  const { places, width, height } = layout(edges);
  const curve = (it: Edge) => {
    const [from, to] = [places.get(it.from)!, places.get(it.to)!];
    const [x, y, toY] = [from.x + WIDTH, from.y + HEIGHT / 2, to.y + HEIGHT / 2];
    return `M${x} ${y}C${x + 40} ${y} ${to.x - 40} ${toY} ${to.x} ${toY}m-6 -4l6 4l-6 4`;
  };
  return (
    <svg class="map" viewBox={`-2 -2 ${width} ${height}`} style={{ maxWidth: width }} aria-hidden="true">
      {edges.map((it) => (
        <path key={`${it.from} ${it.to}`} class={it.errors ? 'is-error' : undefined} d={curve(it)} />
      ))}
      {[...places].map(([name, { x, y }]) => (
        <g key={name} transform={`translate(${x} ${y})`}>
          <rect width={WIDTH} height={HEIGHT} rx="6" />
          <text x="8" y="18">
            {name.replace(/^roost\//, '').slice(0, LETTERS_MAX)}
          </text>
        </g>
      ))}
    </svg>
  );
};

export const ServiceMap = () => {
  const said = texts.value.telemetry;
  useTitle(said.map);
  const { value, error } = useWatched('map', () => call('get', '/v2/operator/service-map', polling()));
  const edges = [...(value.value?.edges ?? [])].sort((a, b) => b.calls - a.calls);
  const drawn = new Set(edges.slice(0, DRAWN_MAX));
  const rows = edges.map((it) => ({
    key: `${it.from} ${it.to}`,
    from: it.from,
    to: it.to,
    calls: number(it.calls),
    errors: number(it.errors),
    mean: duration(it.duration_us / it.calls),
  }));
  return (
    <div class="board telemetry">
      <h1>{said.map}</h1>
      <p class="about">{said.mapText}</p>
      <Gaps of={value.value} error={error.value} />
      {value.value && edges.length === 0 && <p class="desk-nothing">{said.none}</p>}
      {edges.length > 0 && <Drawing edges={value.value!.edges.filter((it) => drawn.has(it))} />}
      <Table
        titles={said.columns}
        numeric={['calls', 'errors', 'mean']}
        columns={['from', 'to', 'calls', 'errors', 'mean']}
        rows={rows}
      />
    </div>
  );
};
