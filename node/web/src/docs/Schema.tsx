// What a schema says, for people: fields with their types, limits and examples, as deep as they go.
import { type Api, resolved, type Schema } from './openapi';
import { texts } from './texts';

const DEPTH_MAX = 5;

// Texts of the server: English, in which `this` is code and [`this`] was a link in the source.
export const Prose = ({ text }: { text: string }) => (
  <span lang="en">
    {text
      .replace(/\[(`[^`]+`)\]/g, '$1')
      .split('`')
      .map((it, at) => (at % 2 ? <code key={at}>{it}</code> : it))}
  </span>
);

const json = (it: unknown) => JSON.stringify(it);

function typeOf(api: Api, schema: Schema | undefined): string {
  const it = resolved(api, schema);
  if (it.const !== undefined) return json(it.const);
  if (it.enum) return it.enum.map(json).join(' | ');
  const either = it.oneOf ?? it.anyOf;
  if (either && !it.properties) return [...new Set(either.map((each) => typeOf(api, each)))].join(' | ');
  if (it.type === 'array') return texts.value.listOf(typeOf(api, it.items));
  if (it.format === 'binary') return texts.value.bytes;
  const names = [it.type ?? texts.value.anything].flat().join(' | ');
  return it.format ? `${names} (${it.format})` : names;
}

function rangeOf(least: number | undefined, most: number | undefined) {
  const { limits } = texts.value;
  if (least !== undefined && most !== undefined) return limits.between(least, most);
  return least !== undefined ? limits.least(least) : most !== undefined ? limits.most(most) : '';
}

function limitsOf(it: Schema): string[] {
  if (it.enum) return [];
  const { limits } = texts.value;
  const [length, items] = [rangeOf(it.minLength, it.maxLength), rangeOf(it.minItems, it.maxItems)];
  // That unsigned numbers begin at 0 is in their type.
  const least = it.minimum === 0 && it.format?.startsWith('uint') ? undefined : it.minimum;
  return [rangeOf(least, it.maximum), length && limits.characters(length), items && limits.items(items)].filter(
    Boolean,
  );
}

export const Type = ({ api, schema }: { api: Api; schema: Schema | undefined }) => {
  const it = resolved(api, schema);
  const [example] = it.examples ?? [];
  return (
    <span class="docs-type">
      {[typeOf(api, schema), ...limitsOf(it)].join(', ')}
      {it.default != null && (
        <>
          , {texts.value.default} <code>{json(it.default)}</code>
        </>
      )}
      {it.pattern && (
        <>
          , {texts.value.pattern} <code>{it.pattern}</code>
        </>
      )}
      {example !== undefined && (
        <>
          , {texts.value.example} <code>{typeof example === 'string' ? example : json(example)}</code>
        </>
      )}
    </span>
  );
};

// Of what is sent, the fields that must be there are marked; of what comes, those that may be missing.
export type Way = 'sent' | 'received';
type FieldProps = {
  api: Api;
  name: string;
  schema: Schema;
  isRequired: boolean;
  way: Way;
  place?: string;
  depth?: number;
};
export const Member = ({ api, name, schema, isRequired, way, place, depth = 0 }: FieldProps) => {
  const { description } = resolved(api, schema);
  return (
    <li>
      <p>
        <code class="schema-name">{name}</code>{' '}
        {way === 'sent' && isRequired && <b class="must">{texts.value.required}</b>}
        {way === 'received' && !isRequired && <i class="docs-type">{texts.value.optional}</i>}{' '}
        {place && <span class="docs-type">{place},</span>} <Type api={api} schema={schema} />
      </p>
      {description && (
        <p>
          <Prose text={description} />
        </p>
      )}
      <Members api={api} schema={schema} way={way} depth={depth + 1} />
    </li>
  );
};

export function hasMembers(api: Api, schema: Schema | undefined, depth = 0): boolean {
  const it = resolved(api, schema);
  if (depth > DEPTH_MAX) return false;
  return (
    Boolean(it.properties && Object.keys(it.properties).length) ||
    [it.items, ...(it.oneOf ?? it.anyOf ?? [])].some((each) => each && hasMembers(api, each, depth + 1))
  );
}

type MembersProps = { api: Api; schema: Schema | undefined; way: Way; depth?: number };
export const Members = ({ api, schema, way, depth = 0 }: MembersProps) => {
  const it = resolved(api, schema);
  if (depth > DEPTH_MAX || !hasMembers(api, it)) return null;
  if (it.type === 'array') return <Members api={api} schema={it.items} way={way} depth={depth} />;
  const either = (it.oneOf ?? it.anyOf ?? [])
    .map((each) => resolved(api, each))
    .filter((each) => hasMembers(api, each));
  if (either.length)
    return (
      <>
        {either.map((each, at) => (
          <div key={at} class="either">
            {at > 0 && <p class="docs-type">{texts.value.or}</p>}
            {each.description && (
              <p>
                <Prose text={each.description} />
              </p>
            )}
            <Members api={api} schema={each} way={way} depth={depth} />
          </div>
        ))}
      </>
    );
  return (
    <ul class="schema-fields">
      {Object.entries(it.properties ?? {}).map(([name, field]) => (
        <Member
          key={name}
          api={api}
          name={name}
          schema={field}
          way={way}
          depth={depth}
          isRequired={it.required?.includes(name) ?? false}
        />
      ))}
    </ul>
  );
};
