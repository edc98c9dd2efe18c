// How the cluster is doing in a sentence, then what an operator should look at, then its figures.
import { useSignal } from '@preact/signals';
import { useConcerns } from './concerns';
import { bytes, lasting, milliseconds, number, rate } from './format';
import { silentMs } from './session';
import { Sign } from './Sign';
import { Spark } from './Spark';
import { isMeta, type Level, type NodeLine, namesOf, type Status, stateOf, type Warning, warningsOf } from './status';
import { texts } from './texts';

const NAMED_MAX = 3;
const LISTED_MAX = 12; // Shards.
const SHOWN_MAX = 5; // Warnings; the others are shown when asked for.

export const shardName = (shard: number) => (isMeta({ shard }) ? texts.value.meta : String(shard));
export const troubleOf = (why: string) => texts.value.troubles[why] ?? why;
export const clockOf = ({ clock_ahead_ms: ms }: NodeLine) =>
  ms == null ? '–' : ms === 0 ? texts.value.exact : texts.value[ms > 0 ? 'ahead' : 'behind'](milliseconds(ms));

function awayOf(nodes: NodeLine[]) {
  const away = nodes.filter((it) => !it.is_there);
  const [first] = away;
  if (!first) return '';
  if (away.length === 1) return texts.value[stateOf(first) === 'slow' ? 'isSlow' : 'isDown'](first.name);
  const names = away
    .slice(0, NAMED_MAX)
    .map((it) => it.name)
    .join(', ');
  return texts.value.areAway(names, Math.max(0, away.length - NAMED_MAX));
}

export function sentenceOf({ nodes, shards }: Status) {
  const own = shards.filter((it) => !isMeta(it));
  return texts.value.health({
    there: nodes.filter((it) => it.is_there).length,
    nodes: nodes.length,
    away: awayOf(nodes),
    led: own.filter((it) => it.is_serving).length,
    shards: own.length,
    isMetaLed: shards.every((it) => !isMeta(it) || it.is_serving),
    lag: number(Math.max(0, ...shards.flatMap((it) => it.copies.map((copy) => copy.lag ?? 0)))),
  });
}

// "shards 3, 4, 9".
export function listOf(shards: number[]) {
  const [names, more] = [shards.slice(0, LISTED_MAX).map(shardName).join(', '), shards.length - LISTED_MAX];
  return texts.value.shardList(more > 0 ? `${names} ${texts.value.warnings.more(more)}` : names, shards.length);
}

function textOf(it: Warning, names: Map<number, string>) {
  const said = texts.value.warnings;
  const shards = 'shards' in it ? listOf(it.shards.map((each) => each.shard)) : '';
  switch (it.is) {
    case 'unserved':
      return said.unserved(shards, lasting(it.ms));
    case 'down':
      return said.down(it.node.name, lasting(it.node.silent_ms ?? 0));
    case 'slow':
      return said.slow(it.node.name);
    case 'full':
      return said.full(it.node.name, bytes(it.node.free_bytes));
    case 'clock':
      return said.clock(it.node.name, clockOf(it.node));
    case 'copy':
      return said.copy(names.get(it.node) ?? String(it.node), shards, troubleOf(it.why));
    case 'copies':
      return said.copies(it.count);
    case 'quarantined':
      return said.quarantined(shards, it.count);
    case 'letters':
      return said.letters(shards, it.count);
  }
}

type Line = { key: string; level: Level; text: string; href: string };

const Warnings = ({ all, onLook }: { all: Line[]; onLook: () => void }) => {
  const isWhole = useSignal(false);
  const shown = isWhole.value ? all : all.slice(0, SHOWN_MAX);
  return (
    <>
      <ul class="warnings" aria-label={texts.value.warnings.title}>
        {shown.map((it) => (
          <li key={it.key}>
            <Sign level={it.level} />
            <a href={it.href} onClick={onLook}>
              {it.text}
            </a>
          </li>
        ))}
      </ul>
      {all.length > SHOWN_MAX && (
        <button
          class="plain more"
          onClick={() => {
            isWhole.value = !isWhole.value;
          }}
        >
          {isWhole.value ? texts.value.fewer : texts.value.showAll(all.length - SHOWN_MAX)}
        </button>
      )}
    </>
  );
};

// `onLook`: before the page goes to what a warning is about.
export const Health = ({ status, onLook }: { status: Status; onLook: () => void }) => {
  const [{ concerns, doubt }, names] = [useConcerns(status), namesOf(status)];
  const all = [
    ...warningsOf(status).map((it) => ({
      ...it,
      text: textOf(it, names),
      href: it.is === 'quarantined' || it.is === 'letters' ? '/console/dead-letters' : `#${it.at}`,
    })),
    ...concerns.map((it): Line => ({ ...it, key: it.text, level: 'degraded' })),
  ];
  const known = status.health.level === 'well' && all.length ? 'degraded' : status.health.level;
  const level = known === 'well' && (doubt || silentMs.value) ? 'unknown' : known;
  return (
    <section class={`health ${level}`} aria-labelledby="health">
      <Sign level={level} />
      <div>
        <p class="health-level">
          {texts.value.levels[level]} · {status.cluster}
        </p>
        <h1 id="health">{sentenceOf(status)}</h1>
        <Warnings all={all} onLook={onLook} />
        {doubt && <p class="health-doubt">{doubt}</p>}
      </div>
    </section>
  );
};

export const Totals = ({ status: { totals } }: { status: Status }) => (
  <dl class="totals" aria-describedby="over-time">
    {(['requests', 'errors', 'commits', 'deliveries', 'sockets'] as const).map((name) => (
      <div key={name}>
        <dt>{texts.value[name]}</dt>
        <dd>{name === 'sockets' ? number(totals.sockets) : rate(totals[name])}</dd>
        <dd>
          <Spark of={(it) => it.totals[name]} />
        </dd>
      </div>
    ))}
  </dl>
);
