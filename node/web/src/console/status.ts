// What the cluster says of itself each second, and what follows from it. Nothing here knows of the page.
import type { Channels, Schemas } from 'roost-sdk';

export type Status = Channels['cluster'];
export type NodeLine = Schemas['NodeLine'];
export type ShardLine = Schemas['ShardLine'];
export type Level = 'well' | 'degraded' | 'broken';

const META = 4_294_967_295; // The group that knows who is in the cluster.
// A shard that is unserved for less is on its way from one leader to the next.
export const MOVING_MS = 900;
export const BEHIND = 1_000; // Entries that a copy lacks.

export const isMeta = ({ shard }: { shard: number }) => shard === META;
export type NodeState = 'up' | 'slow' | 'down';
export const stateOf = (it: NodeLine): NodeState => (it.is_there ? 'up' : it.silent_ms == null ? 'slow' : 'down');
export const namesOf = (status: Status) => new Map(status.nodes.map((it) => [it.node, it.name]));
// None is a matter of state: hues only tell nodes apart.
export const hueOf = (node: number) => `hue${Math.max(node - 1, 0) % 8}`;

export type Warning = { level: Exclude<Level, 'well'>; key: string; at: string } & (
  | { is: 'unserved'; shards: ShardLine[]; ms: number }
  | { is: 'down' | 'slow' | 'full' | 'clock'; node: NodeLine }
  | { is: 'copy'; node: number; shards: ShardLine[]; why: string }
  | { is: 'copies'; count: number }
  | { is: 'quarantined' | 'letters'; shards: ShardLine[]; count: number }
);

const atShard = (shards: ShardLine[]) => `shard-${shards[0]!.shard}`;

function ofNodes(nodes: NodeLine[]): Warning[] {
  const of = (is: 'down' | 'slow' | 'full' | 'clock', isSo: (it: NodeLine) => boolean) =>
    nodes
      .filter(isSo)
      .map((node): Warning => ({ is, node, level: 'degraded', key: `${is}-${node.node}`, at: `node-${node.node}` }));
  return [
    ...of('down', (it) => stateOf(it) === 'down'),
    ...of('slow', (it) => stateOf(it) === 'slow'),
    ...of('full', (it) => it.is_storage_full),
    ...of('clock', (it) => it.is_clock_wrong),
  ];
}

// One for each node and reason. Replicas of a shard without a serving leader are all of no use: that is said once.
function ofCopies(shards: ShardLine[]): Warning[] {
  const troubled = new Map<string, Extract<Warning, { is: 'copy' }>>();
  for (const shard of shards.filter((it) => it.is_serving)) {
    for (const { node, trouble: why } of shard.copies) {
      if (!why) continue;
      const key = `copy-${node}-${why}`;
      const known = troubled.get(key) ?? {
        is: 'copy',
        node,
        why,
        shards: [],
        level: 'degraded',
        key,
        at: atShard([shard]),
      };
      known.shards.push(shard);
      troubled.set(key, known);
    }
  }
  return [...troubled.values()];
}

function ofShards(all: ShardLine[]): Warning[] {
  const counted = (is: 'quarantined' | 'letters', of: (it: ShardLine) => number): Warning[] => {
    const shards = all.filter((it) => of(it) > 0);
    const count = shards.reduce((sum, it) => sum + of(it), 0);
    return count ? [{ is, shards, count, level: 'degraded', key: is, at: atShard(shards) }] : [];
  };
  return [...counted('quarantined', (it) => it.quarantined), ...counted('letters', (it) => it.dead_letters)];
}

// The worst first.
export function warningsOf({ nodes, shards, copies }: Status): Warning[] {
  const unserved = shards.filter((it) => (it.unserved_ms ?? 0) >= MOVING_MS);
  const ms = Math.max(...unserved.map((it) => it.unserved_ms ?? 0));
  const worst: Warning[] = unserved.length
    ? [{ is: 'unserved', shards: unserved, ms, level: 'broken', key: 'unserved', at: atShard(unserved) }]
    : [];
  // The cure is to undrain a node, or to add one.
  const at = `node-${(nodes.find((it) => it.is_draining) ?? nodes[0])?.node}`;
  if (copies.is_short) worst.push({ is: 'copies', count: copies.kept, level: 'degraded', key: 'copies', at });
  return [...worst, ...ofNodes(nodes), ...ofCopies(shards), ...ofShards(shards)];
}

/** How many copies of the data are left when a node is drained. */
export const copiesWithout = ({ nodes, copies }: Status, name: string) =>
  Math.min(copies.wanted, nodes.filter((it) => it.name !== name && it.weight > 0 && !it.is_draining).length);

export const isShardTroubled = (it: ShardLine) =>
  !it.is_serving || it.quarantined > 0 || it.dead_letters > 0 || it.copies.some((copy) => copy.trouble);
export const isNodeTroubled = (it: NodeLine) => !it.is_there || it.is_storage_full || it.is_clock_wrong;
