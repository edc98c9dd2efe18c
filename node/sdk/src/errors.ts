// The two ways in which a call fails.
import type { Schemas } from './schema.js';

/** The server has refused. `code` is stable, and `effect` says whether the request may have changed anything. */
export class Refusal extends Error {
  override readonly name = 'Refusal';
  readonly status: number;
  readonly code: string;
  effect: Schemas['Problem']['effect'];
  /** Finds the request in the server's logs. */
  requestId: string | null = null;
  /** How long the server asks to wait before another attempt. */
  retryAfterMs = 0;

  constructor(status: number, code: string, detail: string, effect: Schemas['Problem']['effect']) {
    super(detail);
    this.status = status;
    this.code = code;
    this.effect = effect;
  }

  /** The caller is not logged in, or no longer. */
  get isOfSession() {
    return ['unauthenticated', 'token_invalid', 'token_expired'].includes(this.code);
  }
}

/** No answer came. The request may be repeated under the same Idempotency-Key. */
export class Unreachable extends Error {
  override readonly name = 'Unreachable';
}

/** Whether the same request may succeed a little later. */
export const isPassing = (error: unknown) =>
  error instanceof Unreachable || (error instanceof Refusal && [429, 502, 503, 504].includes(error.status));

export const retryAfterMs = (error: unknown) => (error instanceof Refusal ? error.retryAfterMs : 0);

/** Reads the error of a response. That of a load balancer has no problem document, nor has the response to a HEAD. */
export async function errorOf(response: Response) {
  const { status, headers } = response;
  const problem: Schemas['Problem'] | null = await response.json().catch(() => null);
  if (!problem?.code && status >= 500) return new Unreachable(`HTTP ${status}`);
  const refusal = problem?.code
    ? new Refusal(status, problem.code, problem.detail, problem.effect)
    : new Refusal(status, status === 401 ? 'unauthenticated' : `http_${status}`, `HTTP ${status}`, 'none');
  refusal.requestId = headers.get('x-request-id');
  refusal.retryAfterMs = Number(headers.get('retry-after')) * 1_000 || 0;
  return refusal;
}
