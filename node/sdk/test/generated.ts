// Uses the client that `game-room client --typescript` writes. Its test compiles this beside it, and runs it with a URL.
import { Centrifuge } from 'centrifuge';
import { type Channels, createClient, isRefusal, send, subscribe } from './client.ts';

declare const process: { argv: string[] };
const url = process.argv[2]!;
const path = { room: 'lobby' };
const ann = createClient({ url, token: 'guest-ann' });
const bob = createClient({ url, getToken: async () => 'guest-bob' });

function expect<Value>(actual: Value, expected: NoInfer<Value>) {
  const [is, should] = [JSON.stringify(actual), JSON.stringify(expected)];
  if (is !== should) throw new Error(`${is} should be ${should}`);
}

expect(Object.keys(ann).sort(), ['joinRoom', 'play', 'showRoom']);
expect([await ann.joinRoom({ path }), await bob.joinRoom({ path })], ['x', 'o']);

const socket = new Centrifuge(`${url.replace('http', 'ws')}/connection/websocket`);
const [subscribed, news] = [Promise.withResolvers<void>(), Promise.withResolvers<Channels['room']>()];
subscribe(socket, 'room', path.room, { onNews: news.resolve, onGap: subscribed.resolve, onRefused: subscribed.reject });
socket.connect();
await subscribed.promise;

// A repeat under the same key gets the first reply, although it is no longer her turn.
const move = { path, body: { cell: 4 } };
for (const key of ['first', 'first']) expect(await ann.play({ ...move, key }), 'x');
const refused = await ann.play(move).catch((error: unknown) => error);
expect(isRefusal<'play'>(refused) && refused.code, 'not_your_turn');
expect((await news.promise).board[4], 'x');
expect(await createClient({ url }).showRoom({ path }), await news.promise);

const [admitted, said] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()];
const player = new Centrifuge(`${url.replace('http', 'ws')}/connection/websocket`, { token: 'guest-ann' });
const onNews = (update: Channels['map']) => ('said' in update ? said.resolve(update.said.text) : admitted.resolve());
subscribe(player, 'map', 'park', { onNews, onRefused: admitted.reject });
player.connect();
await admitted.promise;
await send(player, 'map', 'park', { say: { text: 'hello' } });
expect(await said.promise, 'hello');
player.disconnect();
socket.disconnect();

export function mistakes(error: unknown) {
  // @ts-expect-error: the path is missing.
  ann.showRoom();
  // @ts-expect-error: a cell is a number.
  ann.play({ path, body: { cell: '4' } });
  // @ts-expect-error: there is no such field.
  ann.play({ path, body: { cell: 4, mark: 'x' } });
  // @ts-expect-error: there is no such channel.
  subscribe(socket, 'cluster', 'status', { onNews: () => {} });
  // @ts-expect-error: a room has no such field.
  subscribe(socket, 'room', 'lobby', { onNews: (room) => room.winner });
  // @ts-expect-error: a room takes no messages.
  send(socket, 'room', 'lobby', 'quit');
  // @ts-expect-error: a walk needs both coordinates.
  send(socket, 'map', 'park', { walk: { x: 1 } });
  // @ts-expect-error: that is a code of another route.
  return isRefusal<'play'>(error) && error.code === 'no_seat';
}
