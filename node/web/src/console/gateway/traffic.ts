// Rates of the routes of the reverse proxy, from the cumulative counters in the status of a node.
import type { Schemas } from 'roost-sdk';

export type UpstreamLine = Schemas['UpstreamLine'];
type Sample = { at: number; node: number; upstreams: UpstreamLine[] };
/** Without requests there is no error share and no latency. */
export type Traffic = { perSecond: number; errorPercent: number | null; latencyMs: number | null };

/** Longer than one publication, so that a quiet route has figures too. */
export const WINDOW_MS = 10_000;
const UNUSED = { requests: 0, errors: 0, seconds: 0 };

/** The traffic of a route in the latest window. Null until there are two samples of one run of one node. */
export function trafficOf(samples: readonly Sample[], upstream: string, route: string): Traffic | null {
  const latest = samples.at(-1);
  const counted = samples.flatMap(({ at, node, upstreams }) => {
    if (node !== latest?.node || at < latest.at - WINDOW_MS) return [];
    const routes = upstreams.find((it) => it.name === upstream)?.routes;
    return routes ? [{ at, ...(routes[route] ?? UNUSED) }] : [];
  });
  // Counters begin at zero when a node restarts.
  const start = counted.reduce(
    (found, it, index) => (it.requests < (counted[index - 1]?.requests ?? 0) ? index : found),
    0,
  );
  const [first, last] = [counted[start], counted.at(-1)];
  if (!first || !last || first.at === last.at) return null;
  const requests = last.requests - first.requests;
  return {
    perSecond: (1_000 * requests) / (last.at - first.at),
    errorPercent: requests ? (100 * (last.errors - first.errors)) / requests : null,
    latencyMs: requests ? (1_000 * (last.seconds - first.seconds)) / requests : null,
  };
}
