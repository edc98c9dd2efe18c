// A card for each node: a bird on a wire, which is gone when its node is.
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { Perched } from '../parts/Bird';
import { bytes, lasting, number, rate } from './format';
import { clockOf, shardName } from './Health';
import { NodeMoves } from './Moves';
import { movedAt } from './session';
import { Sign } from './Sign';
import { Spark } from './Spark';
import { hueOf, isNodeTroubled, type NodeLine, type Status, stateOf } from './status';
import { texts } from './texts';

const CHIPS_MAX = 24; // Shards of a card, until one asks for all.
const MANY = 12; // From so many nodes on, cards show the most important only, until one asks for details.
const MOVED_MS = 10_000; // A shard that another node leads now is marked for so long.

export const movedClass = (shard: number) => (Date.now() - movedAt(shard) < MOVED_MS ? 'moved' : '');

// Shards by number, in the colour of the node that leads them.
export const Chips = ({ shards, hue, title }: { shards: number[]; hue: string; title: string }) => {
  const isWhole = useSignal(false);
  const shown = isWhole.value ? shards : shards.slice(0, CHIPS_MAX);
  return (
    <ul class={`shard-chips ${hue}`} aria-label={title}>
      {shown.map((it) => (
        <li key={it} class={`shard-chip ${movedClass(it)}`}>
          {shardName(it)}
        </li>
      ))}
      {shards.length > CHIPS_MAX && (
        <li>
          <button
            class="shard-chip"
            aria-expanded={isWhole.value}
            onClick={() => {
              isWhole.value = !isWhole.value;
            }}
          >
            {isWhole.value ? texts.value.fewer : texts.value.showAll(shards.length - CHIPS_MAX)}
          </button>
        </li>
      )}
    </ul>
  );
};

const Fact = ({
  name,
  children,
  isWrong = false,
}: {
  name: string;
  children: ComponentChildren;
  isWrong?: boolean;
}) => (
  <div class={isWrong ? 'off' : undefined}>
    <dt>{name}</dt>
    <dd>
      {isWrong && <Sign level="degraded" />}
      {children}
    </dd>
  </div>
);

const Disk = ({ node }: { node: NodeLine }) => {
  const { log, disk, used } = texts.value;
  const part = (of: number) => `${(100 * of) / Math.max(1, node.used_bytes + node.free_bytes)}%`;
  return (
    <div class={node.is_storage_full ? 'disk off' : 'disk'}>
      <dt>{disk}</dt>
      <dd>
        <span class="disk-bar" aria-hidden="true">
          <i style={{ width: part(node.used_bytes) }} />
        </span>
        {node.is_storage_full && <Sign level="degraded" />}
        {used(bytes(node.used_bytes), bytes(node.free_bytes))}
        {' · '}
        {log} {bytes(node.log_bytes)}
      </dd>
    </div>
  );
};

const knownOf = (node: NodeLine, text: string) => (node.is_there ? text : '–');

const Figures = ({ node }: { node: NodeLine }) => {
  const said = texts.value;
  return (
    <>
      <dl class="figures">
        <Fact name={said.requests}>{rate(node.requests)}</Fact>
        <Fact name={said.errors} isWrong={(node.errors ?? 0) > 0}>
          {rate(node.errors)}
        </Fact>
        <Fact name={said.deliveries}>{rate(node.deliveries)}</Fact>
        <Fact name={said.sockets}>{knownOf(node, number(node.sockets))}</Fact>
      </dl>
      <Spark of={(it) => it.requests.get(node.node)} />
    </>
  );
};

const Facts = ({ node }: { node: NodeLine }) => {
  const said = texts.value;
  return (
    <dl class="facts">
      {node.is_there && <Disk node={node} />}
      <Fact name={said.leads}>{knownOf(node, number(node.leads))}</Fact>
      <Fact name={said.holds}>{knownOf(node, number(node.copies))}</Fact>
      <Fact name={said.weight}>{number(node.weight)}</Fact>
      <Fact name={said.clock} isWrong={node.is_clock_wrong}>
        {clockOf(node)}
      </Fact>
      <Fact name={said.version}>{knownOf(node, `${node.version}, ${said.reads(node.release)}`)}</Fact>
      <Fact name={said.address}>
        {node.address}
        {node.zone && `, ${said.zone} ${node.zone}`}
      </Fact>
    </dl>
  );
};

const Card = ({ node, status }: { node: NodeLine; status: Status }) => {
  const [state, said] = [stateOf(node), texts.value];
  const led = status.shards.filter((it) => it.leader === node.node).map((it) => it.shard);
  const time = { up: said.up(lasting(node.up_ms)), slow: said.slow, down: said.down(lasting(node.silent_ms ?? 0)) };
  const more = (
    <>
      <Facts node={node} />
      {led.length > 0 && <Chips shards={led} hue={hueOf(node.node)} title={said.ledHere(node.name)} />}
      <NodeMoves name={node.name} />
    </>
  );
  return (
    <li class={`node ${state}`} id={`node-${node.node}`} data-state={state}>
      <header class={hueOf(node.node)}>
        <Perched handle={node.name} />
        <h3>{node.name}</h3>
        <p>
          <Sign level={isNodeTroubled(node) ? 'degraded' : 'well'} />
          {time[state]}
          {node.is_draining && `, ${said.moves.drained}`}
          {node.node === status.node && <em>{said.isHere}</em>}
        </p>
      </header>
      <Figures node={node} />
      {status.nodes.length < MANY ? (
        more
      ) : (
        <details>
          <summary>{said.details}</summary>
          {more}
        </details>
      )}
    </li>
  );
};

export const Nodes = ({ status, shown }: { status: Status; shown: NodeLine[] }) => {
  const orphans = status.shards.filter((it) => it.leader == null).map((it) => it.shard);
  return (
    <section aria-labelledby="nodes">
      <h2 id="nodes">
        {texts.value.nodes} <small>{shown.length}</small>
      </h2>
      {orphans.length > 0 && (
        <div class="orphans">
          <Sign level="broken" />
          <b>{texts.value.orphans}</b>
          <Chips shards={orphans} hue="hue7" title={texts.value.orphans} />
        </div>
      )}
      <ul class={status.nodes.length < MANY ? 'nodes' : 'nodes many'}>
        {shown.map((it) => (
          <Card key={it.node} node={it} status={status} />
        ))}
      </ul>
      {!shown.length && <p class="desk-nothing">{texts.value.nothing}</p>}
    </section>
  );
};
