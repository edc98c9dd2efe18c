// The parts of an OpenAPI document that the server uses, and its own extensions.
export type Schema = {
  $ref?: string;
  description?: string;
  type?: string | string[];
  format?: string;
  pattern?: string;
  const?: unknown;
  enum?: unknown[];
  default?: unknown;
  examples?: unknown[];
  properties?: Record<string, Schema>;
  additionalProperties?: Schema | boolean;
  required?: string[];
  items?: Schema;
  oneOf?: Schema[];
  anyOf?: Schema[];
  minimum?: number;
  maximum?: number;
  minLength?: number;
  maxLength?: number;
  minItems?: number;
  maxItems?: number;
};
export type Content = Record<string, { schema?: Schema; example?: unknown }>;
export type Parameter = { name: string; in: string; required?: boolean; description?: string; schema: Schema };
export type Reply = {
  description: string;
  content?: Content;
  headers?: Record<string, { description?: string; schema?: Schema }>;
};
type Security = Record<string, string[]>[];
export type Operation = {
  operationId: string;
  tags: string[];
  summary: string;
  description?: string;
  parameters?: Parameter[];
  requestBody?: { content: Content };
  responses: Record<string, Reply>;
  'x-problems': Record<string, Record<string, string>>;
  'x-protocol-content'?: Content;
  security?: Security;
};
export type Channel = {
  name: string;
  description: string;
  tags: string[];
  security?: Security;
  audience: string;
  key?: Schema;
  publication: Schema;
  history_items_max: number;
  recovered_items_max?: number;
};
export type Api = {
  info: { title: string; version: string; description?: string };
  paths: Record<string, Record<string, Operation>>;
  components: { schemas: Record<string, Schema> };
  'x-channels': { path: string; protocol: string; channels: Record<string, Channel> };
};

// What a reference stands for. A description beside it is nearer to the point than that of the schema.
export function resolved(api: Api, schema: Schema | undefined): Schema {
  let it = schema ?? {};
  while (it.$ref) {
    const { $ref, ...beside } = it;
    it = { ...api.components.schemas[$ref.split('/').at(-1)!], ...beside };
  }
  return it;
}

const DEPTH_MAX = 5; // Schemas may contain themselves.

// Names of all fields, for the search.
export function fieldsOf(api: Api, schema: Schema | undefined, depth = 0): string[] {
  if (!schema || depth > DEPTH_MAX) return [];
  const it = resolved(api, schema);
  const inner = [it.items, ...(it.oneOf ?? []), ...(it.anyOf ?? []), ...Object.values(it.properties ?? {})];
  return [...Object.keys(it.properties ?? {}), ...inner.flatMap((each) => fieldsOf(api, each, depth + 1))];
}
