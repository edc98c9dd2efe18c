// The settings of a client, and the options of a call.

export type Settings = {
  /** The address of a node or of its load balancer, such as `http://127.0.0.1:8080`. */
  url: string;
  /** A user's token or an API key. Without it and `getToken`, the session cookie of the page's own origin counts. */
  token?: string;
  /** Fetches a token, at first and whenever one has expired. `null` means that the user has logged out. */
  getToken?: () => Promise<string | null>;
  /** Is called when a request finds that the session has ended, and no new token helps. */
  onSessionEnd?: () => void;
  /** How live updates arrive. The default is `websocket` where the runtime has it. */
  transport?: 'websocket' | 'http_stream';
};

export type CallOptions = {
  /** The Idempotency-Key of a write; by default a new one. `null` is for writes that are safe to repeat anyway. */
  key?: string | null;
  /** `false` turns retries off. */
  retry?: boolean;
  /** A credential in place of the client's own. */
  token?: string;
  /** The external id of the user for whom a server acts. */
  actAs?: string;
  headers?: Record<string, string>;
  signal?: AbortSignal | undefined;
  /** The limit of one attempt: 10 seconds by default, and none for the bytes of a file. 0 means no limit. */
  timeoutMs?: number;
  /** Lets a small request outlive the page. It is the default for PUT, PATCH and DELETE. */
  keepalive?: boolean;
  /** Reports how much of the body has been sent, from 0 to 1. Outside of browsers it reports only the end. */
  onProgress?: (part: number) => void;
};

/** Returns the settings, with a `url` to which paths can be appended. */
export function checkSettings(given: Settings): Settings {
  if (!/^https?:\/\//.test(given.url)) throw new TypeError('url has to begin with http:// or https://');
  return { ...given, url: given.url.replace(/\/$/, '') };
}
