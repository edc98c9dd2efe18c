// Finds out what has changed from one report of the cluster to the next.
import { MOVING_MS, type NodeState, namesOf, type Status, stateOf } from './status';

export type Change = { at: number; key: number } & (
  | { is: 'came' | 'up' | 'slow' | 'down' | 'restarted'; node: string }
  | { is: 'led'; shards: number[]; leader: string | null; before: string | null; isAgain: boolean }
);
type Fact = Change extends infer Each ? (Each extends Change ? Omit<Each, 'at' | 'key'> : never) : never;
type Led = { leader: number | null; last: number | null; movedAt: number };

export class Memory {
  readonly #led = new Map<number, Led>();
  readonly #nodes = new Map<number, { state: NodeState; upMs: number }>();
  #count = 0;

  // Whether another node has led a shard for a short time only.
  movedAt = (shard: number) => this.#led.get(shard)?.movedAt ?? 0;

  compare(status: Status, at: number): Change[] {
    const facts = [...this.#ofNodes(status), ...this.#ofShards(status, at)];
    return facts.map((it): Change => ({ ...it, at, key: this.#count++ }));
  }

  #ofNodes({ nodes }: Status): Fact[] {
    const isFirst = this.#nodes.size === 0;
    return nodes.flatMap((it): Fact[] => {
      const [before, state] = [this.#nodes.get(it.node), stateOf(it)];
      this.#nodes.set(it.node, { state, upMs: it.up_ms });
      if (!before) return isFirst ? [] : [{ is: 'came', node: it.name }];
      if (before.state !== state) return [{ is: state, node: it.name }];
      return it.up_ms < before.upMs ? [{ is: 'restarted', node: it.name }] : [];
    });
  }

  // Shards that went the same way are told together.
  #ofShards(status: Status, at: number): Fact[] {
    const [names, moves] = [namesOf(status), new Map<string, Extract<Fact, { is: 'led' }>>()];
    const named = (node: number | null) => (node === null ? null : (names.get(node) ?? String(node)));
    for (const { shard, unserved_ms: unserved, leader: now } of status.shards) {
      const [before, leader] = [this.#led.get(shard), now ?? null];
      if (!before) this.#led.set(shard, { leader, last: leader, movedAt: 0 });
      // On its way from one to the other it has no leader for a moment.
      const isMoving = leader === null && (unserved ?? 0) < MOVING_MS;
      if (!before || before.leader === leader || isMoving) continue;
      const isElsewhere = leader !== null && leader !== before.last;
      this.#led.set(shard, { leader, last: leader ?? before.last, movedAt: isElsewhere ? at : before.movedAt });
      const key = `${before.last} ${leader}`;
      const isAgain = leader !== null && !isElsewhere;
      const move = moves.get(key) ?? {
        is: 'led',
        shards: [],
        leader: named(leader),
        before: named(before.last),
        isAgain,
      };
      move.shards.push(shard);
      moves.set(key, move);
    }
    return [...moves.values()];
  }
}
