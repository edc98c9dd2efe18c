// A request that was put together in a form: as a command for a shell, and sent.
import type { Route } from './entries';
import type { Parameter } from './openapi';

export type Values = Record<string, string>; // Of parameters, by name.
export type Body = { type: string; content: string | File } | null;
export type Request = { method: string; address: string; headers: Record<string, string>; body: Body };

// Pages may not set these headers: the browser does.
const OF_BROWSER = ['host', 'user-agent', 'referer', 'origin', 'cookie', 'content-length'];
export const isOurs = (it: Parameter) => it.in !== 'header' || !OF_BROWSER.includes(it.name.toLowerCase());

export const isKey = (it: Parameter) => it.name.toLowerCase() === 'idempotency-key';

// A route that takes several types, such as `image/*`, gets that of the file.
const typeOf = ({ type, content }: NonNullable<Body>) =>
  type.includes('*') ? (content instanceof File && content.type) || 'application/octet-stream' : type;

export function requestOf(route: Route, values: Values, body: Body, token: string): Request {
  const given = (place: string) =>
    route.parameters
      .filter((it) => it.in === place && isOurs(it) && values[it.name])
      .map((it): [string, string] => [it.name, values[it.name]!]);
  const path = given('path').reduce(
    (at, [name, value]) => at.replace(`{${name}}`, encodeURIComponent(value)),
    route.path,
  );
  const query = new URLSearchParams(given('query')).toString();
  const headers = Object.fromEntries(given('header'));
  if (token && route.access.length) headers['Authorization'] = `Bearer ${token}`;
  if (body) headers['Content-Type'] = typeOf(body);
  return { method: route.method.toUpperCase(), address: query ? `${path}?${query}` : path, headers, body };
}

const quoted = (text: string) => `'${text.replaceAll("'", "'\\''")}'`;
// As one would type it. The token is not shown.
export function curlOf({ method, address, headers, body }: Request) {
  const lines = Object.entries(headers).map(
    ([name, value]) => `-H ${quoted(`${name}: ${name === 'Authorization' ? 'Bearer TOKEN' : value}`)}`,
  );
  if (body)
    lines.push(
      body.content instanceof File ? `--data-binary ${quoted(`@${body.content.name}`)}` : `-d ${quoted(body.content)}`,
    );
  return [`curl -X ${method} ${quoted(location.origin + address)}`, ...lines].join(' \\\n  ');
}

export type Shown =
  | { is: 'text'; text: string }
  | { is: 'redirect' | 'nothing' }
  | { is: 'image' | 'video' | 'audio' | 'bytes'; address: string; size: number };
export type Answer = { status: string; isOk: boolean; type: string; requestId: string; shown: Shown };

const isText = (type: string) => /^text\/|json|xml(?!.*svg)|javascript/.test(type) && !type.startsWith('image/');
function pretty(text: string) {
  try {
    return JSON.stringify(JSON.parse(text), null, 2);
  } catch {
    return text; // It is no JSON, or many lines of it.
  }
}

async function shownOf(answer: Response, type: string): Promise<Shown> {
  if (isText(type)) return { is: 'text', text: pretty(await answer.text()) };
  const blob = await answer.blob();
  if (!blob.size) return { is: 'nothing' };
  const is = (['image', 'video', 'audio'] as const).find((it) => type.startsWith(`${it}/`)) ?? 'bytes';
  return { is, address: URL.createObjectURL(blob), size: blob.size };
}

// Redirects are not followed: where they lead to, other rules hold. The cookie of the app would make it a member's request.
export async function send({ method, address, headers, body }: Request): Promise<Answer> {
  const options = { method, headers, body: body?.content ?? null };
  const answer = await fetch(address, { ...options, redirect: 'manual', credentials: 'omit' });
  if (answer.type === 'opaqueredirect')
    return { status: '3xx', isOk: true, type: '', requestId: '', shown: { is: 'redirect' } };
  const type = answer.headers.get('content-type') ?? '';
  return {
    status: `${answer.status} ${answer.statusText}`,
    isOk: answer.ok,
    type,
    requestId: answer.headers.get('x-request-id') ?? '',
    shown: await shownOf(answer, type),
  };
}
