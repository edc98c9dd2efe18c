// The routes and channels of a document, as this page lists and searches them.
import { type Api, type Channel, type Content, fieldsOf, type Operation, type Parameter, type Reply } from './openapi';

export type Problem = { status: string; code: string; effect: string | undefined };
type Common = { id: string; group: string; access: string[]; text: string };
export type Route = Common & {
  is: 'route';
  method: string;
  path: string;
  title: string;
  summary: string;
  description: string;
  parameters: Parameter[];
  bodies: Content;
  replies: [string, Reply][];
  problems: Problem[];
};
export type Stream = Common & { is: 'channel'; kind: string; channel: Channel };
export type Entry = Route | Stream;

const accessOf = (it: { security?: Record<string, string[]>[] }) =>
  (it.security ?? []).flatMap((each) => Object.keys(each));

const problemsOf = (it: Operation): Problem[] =>
  Object.entries(it['x-problems']).flatMap(([status, effects]) =>
    Object.entries(effects).map(([code, effect]) => ({ status, code, effect })),
  );

// Statuses that say the same stand together: "301, 302".
function repliesOf(responses: Record<string, Reply>): [string, Reply][] {
  const alike = new Map<string, [string, Reply]>();
  for (const [status, reply] of Object.entries(responses).filter(([it]) => Number(it) < 400)) {
    const key = JSON.stringify(reply);
    const known = alike.get(key);
    alike.set(key, [known ? `${known[0]}, ${status}` : status, reply]);
  }
  return [...alike.values()];
}

const textOf = (...parts: (string | string[] | undefined)[]) => parts.flat().join(' ').toLowerCase();
const fieldsIn = (api: Api, content: Content | undefined) =>
  Object.values(content ?? {}).flatMap((it) => fieldsOf(api, it.schema));

function routeOf(api: Api, path: string, method: string, it: Operation): Route {
  const [problems, parameters] = [problemsOf(it), it.parameters ?? []];
  const bodies = { ...it.requestBody?.content, ...it['x-protocol-content'] };
  const [summary = '', ...paragraphs] = (it.description || it.summary).split('\n\n');
  const replies = repliesOf(it.responses);
  return {
    is: 'route',
    id: it.operationId,
    method,
    path,
    group: it.tags[0] ?? '',
    title: it.summary,
    summary,
    description: paragraphs.join('\n\n'),
    access: accessOf(it),
    parameters,
    bodies,
    replies,
    problems,
    text: textOf(
      it.operationId,
      method,
      path,
      it.tags,
      it.summary,
      it.description,
      parameters.map((each) => each.name),
      fieldsIn(api, bodies),
      replies.flatMap(([, reply]) => fieldsIn(api, reply.content)),
      problems.map((each) => each.code),
    ),
  };
}

function streamOf(api: Api, kind: string, channel: Channel): Stream {
  const { name, tags, description, publication } = channel;
  return {
    is: 'channel',
    id: `channel-${kind}`,
    kind,
    channel,
    group: tags[0] ?? '',
    access: accessOf(channel),
    text: textOf('channel', name, tags, description, fieldsOf(api, publication)),
  };
}

// Those of services first, by name.
const LAST = ['gateway', 'operator'];
export function groupsOf(api: Api): [string, Entry[]][] {
  const entries: Entry[] = [
    ...Object.entries(api.paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, it]) => routeOf(api, path, method, it)),
    ),
    ...Object.entries(api['x-channels'].channels).map(([kind, it]) => streamOf(api, kind, it)),
  ];
  const names = [...new Set(entries.map((it) => it.group))].sort(
    (one, other) => LAST.indexOf(one) - LAST.indexOf(other) || one.localeCompare(other),
  );
  return names.map((name) => [name, entries.filter((it) => it.group === name)]);
}

export const isMeant = (entry: Entry, wanted: string) =>
  wanted
    .toLowerCase()
    .split(/\s+/)
    .every((word) => entry.text.includes(word));

const USUAL = 0.75; // Of the routes with a method.

// Codes that most routes with a method may answer say little about one of them.
export function usualCodes(entries: Entry[]): Map<string, Set<string>> {
  const routes = entries.filter((it) => it.is === 'route' && it.group !== 'gateway') as Route[];
  return new Map(
    [...new Set(routes.map((it) => it.method))].map((method) => {
      const alike = routes.filter((it) => it.method === method);
      const counts = new Map<string, number>();
      for (const { code } of alike.flatMap((it) => it.problems)) counts.set(code, (counts.get(code) ?? 0) + 1);
      return [method, new Set([...counts].filter(([, count]) => count > USUAL * alike.length).map(([code]) => code))];
    }),
  );
}
