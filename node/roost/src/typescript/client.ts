// The functions of the client, which join the routes at the top with the code of the SDK.

export { Refusal, Unreachable };
export type { CallOptions, NewsListener };

export type ClientSettings = Omit<Settings, 'transport'>;

type Options<Route> = Omit<Route, 'reply' | 'problem'> & CallOptions;
/** The options may be left out if the route requires none. */
type Arguments<Route> = object extends Options<Route> ? [options?: Options<Route>] : [options: Options<Route>];

/** A function for each route. */
export type Client = {
  readonly [Name in keyof Routes]: (...options: Arguments<Routes[Name]>) => Promise<Routes[Name]['reply']>;
};

/** Makes a client for one user. It retries temporary failures for some seconds, and a write takes effect once. */
export function createClient(given: ClientSettings): Client {
  const settings = checkSettings(given);
  const http = new Http(settings, new Tokens(settings));
  const withStatus: Read<unknown> = async (response, stopTimer) => ({
    status: response.status,
    body: await readReply(response, stopTimer),
  });
  const functions = ROUTES.map(([name, method, path, hasStatus]) => [
    name,
    (options: RequestOptions = {}) => http.send(method, path, options, hasStatus ? withStatus : readReply),
  ]);
  return Object.fromEntries(functions);
}

/** Whether the server has refused a call. With the name of a route, `code` has the type of that route's codes. */
export function isRefusal<Name extends keyof Routes = keyof Routes>(
  error: unknown,
): error is Refusal & { code: Routes[Name]['problem'] } {
  return error instanceof Refusal;
}

/** Follows the channel `name:key` over a `Centrifuge`, until the returned function is called. */
export function subscribe<Name extends keyof Channels>(
  socket: LiveSocket,
  name: Name,
  key: string | number,
  listener: NewsListener<Channels[Name]>,
): () => void {
  return followChannel(socket, `${name}:${key}`, listener);
}

/** Sends a message to the actor of a channel that the socket follows, and waits until the actor has handled it. */
export async function send<Name extends keyof Incoming>(
  socket: { publish(channel: string, data: unknown): Promise<unknown> },
  name: Name,
  key: string | number,
  message: Incoming[Name],
): Promise<void> {
  await socket.publish(`${name}:${key}`, message);
}
