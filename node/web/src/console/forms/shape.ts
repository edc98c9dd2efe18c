// The fields of a form, derived from the OpenAPI document. Nothing here knows of the page.
import { type Api, resolved, type Schema } from '../../docs/openapi';

export type Values = Record<string, unknown>;
/** A method and a path below `/v2`, such as `put /operator/flags/{key}`. */
export type Route = `${'get' | 'post' | 'put' | 'delete'} /${string}`;
export type Field = {
  name: string;
  kind: 'boolean' | 'choice' | 'decimal' | 'group' | 'json' | 'map' | 'mebibytes' | 'number' | 'text' | 'time';
  isList: boolean;
  isRequired: boolean;
  preset: unknown;
  options: string[];
  fields: Field[];
};

const MIB = 2 ** 20;

export const partsOf = (route: Route) => [...route.matchAll(/\{(\w+)\}/g)].map((it) => it[1]!);

/** The parts of the path, and the fields of the body. */
export function fieldsOf(api: Api, route: Route): Field[] {
  const [method, path] = route.split(' ');
  const operation = api.paths[`/v2${path}`]?.[method!];
  if (!operation) throw new Error(`This node does not serve ${route}.`);
  const parts = (operation.parameters ?? []).filter((it) => it.in === 'path');
  const body = resolved(api, operation.requestBody?.content['application/json']?.schema);
  return [...parts.map((it) => fieldOf(api, it.name, it.schema, true)), ...membersOf(api, body)];
}

const membersOf = (api: Api, { properties = {}, required = [] }: Schema) =>
  Object.entries(properties).map(([name, it]) => fieldOf(api, name, it, required.includes(name)));

function fieldOf(api: Api, name: string, schema: Schema, isRequired: boolean): Field {
  const outer = resolved(api, schema.anyOf?.[0] ?? schema);
  const it = flattened(api, resolved(api, outer.items ?? outer));
  const [options, fields] = [(it.enum ?? []).map(String), membersOf(api, it)];
  return { name, kind: kindOf(name, it), isList: !!outer.items, isRequired, preset: schema.default, options, fields };
}

/** A choice among objects becomes one object whose members are optional. */
function flattened(api: Api, schema: Schema): Schema {
  const variants = schema.oneOf?.map((it) => resolved(api, it).properties);
  return variants?.every(Boolean) ? { properties: Object.assign({}, ...variants) } : schema;
}

function kindOf(name: string, it: Schema): Field['kind'] {
  const [type] = [it.type].flat();
  if (it.enum) return 'choice';
  if (it.properties) return 'group';
  if (type === 'string') return it.format === 'date-time' ? 'time' : 'text';
  if (typeof it.additionalProperties === 'object' && it.additionalProperties.type === 'string') return 'map';
  if (type === 'number') return 'decimal';
  if (type === 'integer') return name.includes('_bytes') ? 'mebibytes' : 'number';
  return type === 'boolean' ? 'boolean' : 'json';
}

/** What a form begins with. It keeps all that the route takes, so an edit does not reset a field that is not shown. */
export const valuesOf = (fields: Field[], given: Values = {}): Values =>
  Object.fromEntries(fields.map((it) => [it.name, given[it.name] ?? it.preset ?? undefined]));

/** The value of a typed text. A list has an item on each line, and a map a `name=value`. Throws on a malformed text. */
export function parse({ kind, isList }: Pick<Field, 'kind' | 'isList'>, text: string): unknown {
  if (isList) {
    const lines = text.split('\n').map((it) => it.trim());
    return lines.filter(Boolean).map((it) => parse({ kind, isList: false }, it));
  }
  if (text === '') return undefined;
  if (kind === 'time') return new Date(text).toISOString();
  if (kind === 'json') return isJson(text) ? JSON.parse(text) : text;
  if (kind === 'map') return parseMap(text);
  if (!['decimal', 'mebibytes', 'number'].includes(kind)) return text;
  if (!Number.isFinite(Number(text))) throw new RangeError(text);
  return kind === 'mebibytes' ? Math.round(Number(text) * MIB) : Number(text);
}

function parseMap(text: string) {
  const map = new Map<string, string>();
  for (const line of text.split('\n').filter((it) => it.trim())) {
    const [, name, value = ''] = /^([^=]+?)\s*=\s*(.*)$/.exec(line.trim()) ?? [];
    if (!name || map.has(name)) throw new SyntaxError(line);
    map.set(name, value.startsWith('"') ? JSON.parse(value) : value);
  }
  return Object.fromEntries(map);
}

const printPair = ([name, it]: [string, string]) => `${name}=${/^["\s]|[\r\n]|\s$/.test(it) ? JSON.stringify(it) : it}`;

/** The text that `parse` turns into the value. */
export function print({ kind, isList }: Pick<Field, 'kind' | 'isList'>, value: unknown): string {
  if (value === undefined) return '';
  if (isList) return (value as unknown[]).map((it) => print({ kind, isList: false }, it)).join('\n');
  if (kind === 'map')
    return Object.entries(value as object)
      .map(printPair)
      .join('\n');
  if (kind === 'time') return localTime(new Date(String(value)));
  if (kind === 'mebibytes') return String(Number(value) / MIB);
  const isBare = typeof value === 'string' && /^\S(.*\S)?$/.test(value) && !isJson(value);
  return kind === 'json' && !isBare ? JSON.stringify(value) : String(value);
}

// Digits that a number would lose, as those of a long id, stay a text.
const isJson = (text: string) => /^(["[{]|(true|false|null|-?(0|[1-9]\d{0,14})(\.\d+)?(e[+-]\d+)?)$)/.test(text.trim());

/** `2026-01-31T08:00`, on the clock of the browser. Swedish dates have this order. */
export const localTime = (at: Date) => at.toLocaleString('sv').replace(' ', 'T').slice(0, 16);
