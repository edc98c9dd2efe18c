// Live updates: one connection for all channels. It reconnects by itself, and channels resume where they were.
import { signal } from '@preact/signals-core';
import { Centrifuge, UnauthorizedError } from 'centrifuge';
import { isOffline } from './http.js';
import type { Channels } from './schema.js';
import { followChannel, type NewsListener } from './subscription.js';
import type { Tokens } from './tokens.js';
import type { Settings } from './types.js';

/** The item of a channel. Those of your own namespaces are `unknown`. */
type News<Channel> = Channel extends `${infer Name extends keyof Channels}:${string}` ? Channels[Name] : unknown;

export type Listener<Channel> = NewsListener<News<Channel>>;

const RECONNECT = { minReconnectDelay: 200, maxReconnectDelay: 3_000 };
const DISMISSED_PAUSE_MS = 3_000;
const [CLOSED_BY_CLIENT, NO_TOKEN, TOKEN_REVOKED] = [0, 1, 3_500];
const NETWORK_EVENTS = ['online', 'offline'];

export class Live {
  /** `closed`: by `close`, or because the token no longer counts and there is no other. */
  readonly state = signal<'connecting' | 'live' | 'offline' | 'closed'>('connecting');
  /** Is called when the server ends the connection for good, as it does at the end of a session. */
  onDismissed = () => {};
  private socket: Centrifuge | undefined;
  private token: string | null = null;
  private timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly settings: Settings,
    private readonly tokens: Tokens,
  ) {}

  /** Follows a channel until the returned function is called. Several listeners share one subscription. */
  readonly follow = <Channel extends string>(channel: Channel, listener: Listener<Channel>) =>
    followChannel(this.opened(), channel, listener);

  /** Calls a route by its `operationId`, in a frame instead of a request. */
  async ask<Reply>(operation: string, fields: object): Promise<Reply> {
    return (await this.opened().rpc(operation, fields)).data;
  }

  /** Connects, or connects anew. Subscriptions stay. */
  connect() {
    clearTimeout(this.timer);
    this.state.value = 'connecting';
    for (const name of NETWORK_EVENTS) globalThis.addEventListener?.(name, this.update);
    this.socket ??= this.create();
    this.socket.disconnect();
    this.socket.setToken('');
    this.token = null;
    this.socket.connect();
  }

  /** Moves an open connection to the client's current token. */
  useNewToken() {
    if (this.socket) this.connect();
  }

  close() {
    clearTimeout(this.timer);
    this.state.value = 'closed';
    for (const name of NETWORK_EVENTS) globalThis.removeEventListener?.(name, this.update);
    this.socket?.disconnect();
  }

  private opened() {
    if (!this.socket) this.connect();
    return this.socket!;
  }

  private create() {
    const { url, transport = 'WebSocket' in globalThis ? 'websocket' : 'http_stream' } = this.settings;
    const endpoint = `${transport === 'websocket' ? url.replace('http', 'ws') : url}/connection/${transport}`;
    const options = { ...RECONNECT, emulationEndpoint: `${url}/emulation`, getToken: () => this.nextToken() };
    return new Centrifuge(transport === 'websocket' ? endpoint : [{ transport, endpoint }], options)
      .on('state', this.update)
      .on('disconnected', ({ code }) => this.dismissed(code));
  }

  private get hasCookieOnly() {
    return !this.settings.getToken && !this.tokens.current;
  }

  private async nextToken() {
    if (this.hasCookieOnly) return '';
    const token = await this.tokens.after(this.token);
    if (!token || (token === this.token && !this.settings.getToken)) throw new UnauthorizedError('no new token');
    this.token = token;
    return token;
  }

  private dismissed(code: number) {
    if (code === CLOSED_BY_CLIENT) return;
    if (code === TOKEN_REVOKED) this.socket?.setToken('');
    if (code === NO_TOKEN && !this.hasCookieOnly) this.close();
    else this.timer = setTimeout(() => this.socket?.connect(), DISMISSED_PAUSE_MS);
    this.onDismissed();
  }

  private readonly update = () => {
    if (this.state.peek() === 'closed') return;
    const whenDown = isOffline() ? 'offline' : 'connecting';
    this.state.value = this.socket?.state === 'connected' ? 'live' : whenDown;
  };
}

/** Begins and ends subscriptions until `followed` has exactly the wanted keys, each with the function that ends it. */
export function followOnly(
  followed: Map<string, () => void>,
  wanted: readonly string[],
  begin: (key: string) => () => void,
) {
  for (const [key, stop] of followed) {
    if (wanted.includes(key)) continue;
    stop();
    followed.delete(key);
  }
  for (const key of wanted) if (!followed.has(key)) followed.set(key, begin(key));
}
