import { Conversations } from './chat/conversations.js';
import { Feed } from './feed.js';
import { Http, type RequestOptions, readReply } from './http.js';
import { Live } from './live.js';
import type { Schemas } from './schema.js';
import { checkSettings } from './settings.js';
import { Tokens } from './tokens.js';
import type { Arguments, Item, ListPath, Method, PathOf, Reply, Route, Settings, TextStorage } from './types.js';
import { type UploadOptions, upload } from './upload.js';

/** A client for one user, or for a server with its key. */
export class Roost {
  /** The connection for live updates. It opens when it is first used. */
  readonly live: Live;
  private readonly tokens: Tokens;
  private readonly http: Http;

  constructor(given: Settings) {
    const settings = checkSettings(given);
    this.tokens = new Tokens(settings);
    this.http = new Http(settings, this.tokens);
    this.live = new Live(settings, this.tokens);
  }

  /** Calls a route. Temporary failures are retried for some seconds, and a write takes effect once. */
  readonly call = <M extends Method, P extends PathOf<M>>(
    method: M,
    path: P,
    ...[options]: Arguments<Route<M, P>>
  ): Promise<Reply<Route<M, P>>> =>
    this.http.send(method, path, (options ?? {}) as RequestOptions, readReply) as Promise<Reply<Route<M, P>>>;

  /** Like `call` for any path, but returns the successful response unread: for streams and headers. */
  fetch(method: Method | 'head', path: string, options: RequestOptions = {}): Promise<Response> {
    return this.http.send(method, path, options, async (response) => response);
  }

  /** Iterates over the pages of a list. Each is read when the loop asks for it. */
  async *pages<P extends ListPath>(
    path: P,
    ...[given]: Arguments<Route<'get', P>>
  ): AsyncGenerator<Reply<Route<'get', P>>> {
    const options = { ...given } as RequestOptions;
    for (let cursor: unknown; ; ) {
      const page = (await this.http.send('get', path, options, readReply)) as { next: unknown };
      yield page as Reply<Route<'get', P>>;
      // A log has no end: its cursor stays once it has been read up to now.
      if (page.next === null || page.next === cursor) return;
      cursor = page.next;
      options.query = { ...options.query, cursor };
    }
  }

  /** Iterates over the items of all pages of a list. */
  async *items<P extends ListPath>(
    path: P,
    ...options: Arguments<Route<'get', P>>
  ): AsyncGenerator<Item<Route<'get', P>>> {
    for await (const page of this.pages(path, ...options))
      yield* (page as unknown as { items: Item<Route<'get', P>>[] }).items;
  }

  /** Uploads a file, and resumes after a lost connection, a failed node or an expired token. */
  upload(file: Blob, options: UploadOptions = {}): Promise<Schemas['FileView']> {
    return upload(this, file, options);
  }

  /** Opens the home feed of the caller, `me`. With a `storage`, unsent posts outlive a reload. */
  feed(me: { user: string }, storage?: TextStorage) {
    return new Feed(this, me.user, storage);
  }

  /** Opens the conversations of the caller, `me`. With a `storage`, unsent messages outlive a reload. */
  chat(me: { user: string; handle: string }, storage?: TextStorage) {
    return new Conversations(this, me, storage);
  }

  /** Replaces the token of a log-in with one for another 30 days, and returns it for the app to store. */
  async refreshSession() {
    const session = await this.call('post', '/v2/me/session/refresh');
    this.tokens.current = session.token;
    this.sessionChanged();
    return session;
  }

  /** Call it after the session cookie has changed. An open connection follows, and late refusals end no session. */
  sessionChanged() {
    this.tokens.generation++;
    this.live.useNewToken();
  }

  /** Closes the connection, and ends all retries. */
  close() {
    this.http.isClosed = true;
    this.live.close();
  }
}
