// Writes src/schema.d.ts from a server's /v2/openapi.json: its schemas, its routes, and the items of its channels.
// It needs no package, so the test for drift runs the generator itself.
//
//   node schema.mjs URL|FILE            writes it
//   node schema.mjs URL|FILE --check    fails if a type differs; comments may
import { readFileSync, writeFileSync } from 'node:fs';

const TYPES = new URL('src/schema.d.ts', import.meta.url);

const [from, mode] = process.argv.slice(2);
const document = /^https?:/.test(from) ? await (await fetch(from)).json() : JSON.parse(readFileSync(from, 'utf8'));

// In what the server sends, a field with a default is always there.
const sent = new Set();
function requireDefaults(part) {
  if (!part || typeof part !== 'object' || sent.has(part)) return;
  sent.add(part);
  for (const [name, it] of Object.entries(part.properties ?? {})) {
    if (it.default !== undefined) part.required = [...(part.required ?? []), name];
  }
  [...Object.values(part), document.components.schemas[part.$ref?.split('/').pop()]].forEach(requireDefaults);
}
const { channels } = document['x-channels'];
requireDefaults(channels);
for (const { responses } of Object.values(document.paths).flatMap(Object.values)) requireDefaults(responses);

const literal = (value) => (/^"[^'\\]*"$/.test(JSON.stringify(value)) ? `'${value}'` : JSON.stringify(value));
const union = (types) => [...new Set(types)].join(' | ');
const grouped = (type) => (/ [|&] /.test(type) ? `(${type})` : type);
const block = (members) => `{\n${members.join('\n').replace(/^/gm, '  ')}\n}`;

function member(name, type, { description = '', deprecated }, isRequired = true) {
  const about = `${description.split('\n\n')[0]} ${deprecated ? '@deprecated' : ''}`.replace(/\s+/g, ' ').trim();
  const comment = about && `/** ${about.replaceAll('*/', '*\\/')} */ `;
  return `${comment}${/^[a-z_]\w*$/i.test(name) ? name : literal(name)}${isRequired ? '' : '?'}: ${type};`;
}

function typeOf(schema) {
  if (schema === false) return 'never';
  if (schema.const !== undefined) return literal(schema.const);
  if (schema.enum) return union(schema.enum.map(literal));
  const parts = (schema.allOf ?? []).map(typeOf);
  if (schema.$ref) parts.push(`Schemas['${schema.$ref.split('/').pop()}']`);
  for (const variants of [schema.oneOf, schema.anyOf]) if (variants) parts.push(union(variants.map(typeOf)));
  if (schema.properties || !parts.length) parts.push(union([schema.type].flat().map((it) => plain(it, schema))));
  return parts.length > 1 ? parts.map(grouped).join(' & ') : parts[0];
}

function plain(type, schema) {
  if (type === 'object') return object(schema);
  if (type === 'array' && schema.prefixItems) return `[${schema.prefixItems.map(typeOf).join(', ')}]`;
  if (type === 'array') return `${grouped(typeOf(schema.items ?? true))}[]`;
  return type === 'integer' ? 'number' : (type ?? 'unknown');
}

function object({ properties = {}, required = [], patternProperties = {}, additionalProperties }) {
  const members = Object.entries(properties).map(([name, it]) => member(name, typeOf(it), it, required.includes(name)));
  const others = Object.values(patternProperties)[0] ?? additionalProperties;
  if (!members.length) return `{ [key: string]: ${typeOf(others ?? true)} }`;
  return block(others ? [...members, '[key: string]: unknown;'] : members);
}

function contentOf({ content }, otherwise) {
  if (!content) return 'undefined';
  return content['application/json'] ? typeOf(content['application/json'].schema) : otherwise;
}

function route({ parameters = [], requestBody, responses }) {
  const members = Object.entries({ path: 'path', query: 'query', header: 'headers' }).flatMap(([place, name]) => {
    const taken = parameters.filter((it) => it.in === place && !['Idempotency-Key', 'Roost-Act-As'].includes(it.name));
    const fields = taken.map((it) => member(it.name, typeOf(it.schema), place === 'query' && it.schema, !!it.required));
    const type = place === 'query' ? block(fields) : `{ ${fields.join(' ').slice(0, -1)} }`;
    const isRequired = taken.some((it) => it.required);
    return taken.length ? [member(name, type, {}, isRequired)] : [];
  });
  if (requestBody) members.push(member('body', contentOf(requestBody, 'Blob'), {}, !!requestBody.required));
  const successes = Object.entries(responses).filter(([status]) => status.startsWith('2'));
  members.push(member('reply', union(successes.map(([, it]) => contentOf(it, 'Blob'))) || 'unknown', {}));
  return members.some((it) => it.includes('\n')) ? block(members) : `{ ${members.join(' ').slice(0, -1)} }`;
}

const schemas = Object.entries(document.components.schemas).map(([name, it]) => member(name, typeOf(it), it));
const routes = Object.entries(document.paths).flatMap(([path, operations]) =>
  Object.entries(operations)
    .filter(([method]) => !['head', 'options'].includes(method))
    .map(([method, it]) => member(`${method.toUpperCase()} ${path}`, route(it), it)),
);
const items = Object.entries(channels).map(([name, it]) => member(name, typeOf(it.publication), it));
const types = `// Generated by schema.mjs from /v2/openapi.json. Do not edit.

/** What each route takes and returns, by method and path. */
export interface Routes ${block(routes)}

/** The item of each live channel, by the part of its name before the colon. */
export interface Channels ${block(items)}

/** The types that routes and channels refer to. */
export interface Schemas ${block(schemas)}
`;

if (mode === '--check') {
  const [kept, made] = [readFileSync(TYPES, 'utf8'), types].map((it) => it.replace(/\/\*\*.*?\*\/ /g, '').split('\n'));
  const line = [...made, undefined].findIndex((it, index) => it !== kept[index]);
  if (line >= 0)
    throw new Error(
      `src/schema.d.ts is out of date: UPDATE_GOLDEN=1 has its test write it. Line ${line + 1} should be: ${made[line]}`,
    );
} else {
  writeFileSync(TYPES, types);
}
