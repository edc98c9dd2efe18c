// One trace: its spans as a waterfall, and its log lines.
import { Refusal } from 'roost-sdk';
import { call } from '../../api/client';
import { polling } from '../gateway/parts';
import { texts } from '../texts';
import { useWatched } from '../watched';
import { duration, Entries, type Entry, Fields, Gaps, micros, useTitle, When } from './parts';

/** Deepest indentation. */
const DEPTH_MAX = 12;

/** Each span after its parent. One whose parent is missing, or is its own descendant, begins a tree. */
function inOrder(spans: Entry[]) {
  const [children, ids] = [new Map<unknown, Entry[]>(), new Set(spans.map((it) => it.span))];
  for (const it of spans) children.get(it.parent)?.push(it) ?? children.set(it.parent, [it]);
  const rows = new Map<Entry, number>();
  const roots = [...spans.filter((it) => !ids.has(it.parent)), ...spans];
  const stack = roots.map((it): [Entry, number] => [it, 0]).reverse();
  for (let next = stack.pop(); next; next = stack.pop()) {
    const [span, depth] = next;
    if (rows.has(span)) continue;
    rows.set(span, Math.min(depth, DEPTH_MAX));
    for (const child of [...(children.get(span.span) ?? [])].reverse()) stack.push([child, depth + 1]);
  }
  return [...rows];
}

export const Trace = ({ id }: { id: string }) => {
  const said = texts.value.telemetry;
  useTitle(said.trace);
  const read = () => call('get', '/v2/operator/traces/{trace}', { ...polling(), path: { trace: id } });
  const { value, error } = useWatched(id, read);
  const { spans = [], logs = [] } = value.value ?? {};
  const start = spans[0] ? micros(spans[0].time) : 0;
  const length = Math.max(1, ...spans.map((it) => micros(it.time) + (it.duration_us ?? 0) - start));
  const isUnknown = error.value instanceof Refusal && error.value.code === 'not_found';
  const rows = inOrder(spans);
  return (
    <div class="board telemetry">
      <h1>{rows[0]?.[0].text ?? said.trace}</h1>
      <p class="about">
        <code>{id}</code> {spans[0] && <When time={spans[0].time} />}{' '}
        {spans[0] && said.spans(spans.length, duration(length))}
      </p>
      <Gaps of={value.value} error={isUnknown ? null : error.value} />
      {isUnknown && <p class="desk-nothing">{said.unknown}</p>}
      <ol class="entries waterfall">
        {rows.map(([span, depth]) => (
          <Step key={span.span} span={span} depth={depth} start={start} length={length} />
        ))}
      </ol>
      {logs.length > 0 && <h2>{texts.value.logsPage}</h2>}
      <Entries of={logs.map((it) => ({ ...it, trace: null }))} />
    </div>
  );
};

const Step = ({ span, depth, start, length }: { span: Entry; depth: number; start: number; length: number }) => {
  const [took, waited] = [span.duration_us ?? 0, Number(span.attributes['roost.wait_us']) || 0];
  const share = (part: number, whole = length) => `${(100 * part) / Math.max(whole, 1)}%`;
  return (
    <li class={`is-${span.level}`}>
      <details open={span.error != null}>
        <summary>
          <bdi class="text" style={{ paddingLeft: `${depth * 0.75}rem` }}>
            {span.text}
          </bdi>
          <bdi class="origin">{span.service === 'roost' ? span.node : span.service}</bdi>
          <span class="track">
            <span class="bar" style={{ marginLeft: share(micros(span.time) - start), width: share(took) }}>
              <span style={{ width: share(waited, took) }} />
            </span>
          </span>
          <span class="took">
            {duration(took)} {waited > 0 && <small>{texts.value.telemetry.waited(duration(waited))}</small>}
          </span>
        </summary>
        <Fields of={span} />
      </details>
    </li>
  );
};
