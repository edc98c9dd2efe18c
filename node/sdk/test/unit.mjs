// Checks the built SDK without a node. `npm test` runs it.
import './state.mjs';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import test from 'node:test';
import { gzipSync } from 'node:zlib';
import { Refusal, Roost } from 'roost-sdk';
import { until } from '../../web/test/polling.mjs';

const read = (path) => readFileSync(new URL(`../${path}`, import.meta.url), 'utf8');
const refused = (status, code, headers) => [status, { code, detail: code, effect: 'none' }, headers];
const [LOST, HANGS] = ['lost', 'hangs'];

/** Makes a client of a server that gives these answers in turn, or those of a function, and notes the requests. */
async function served(context, answers, settings) {
  const requests = [];
  const server = createServer(async (request, response) => {
    requests.push({ ...request.headers, method: request.method, url: request.url, body: await text(request) });
    const answer = Array.isArray(answers) ? answers.shift() : await answers(requests.at(-1));
    if (answer === HANGS) return;
    if (answer === LOST) return response.destroy();
    response.writeHead(answer[0], { 'content-type': 'application/json', ...answer[2] }).end(JSON.stringify(answer[1]));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const roost = new Roost({ url: `http://127.0.0.1:${server.address().port}/`, ...settings });
  const channels = {};
  roost.live.follow = (name, listener) => {
    channels[name] = listener;
    return () => {};
  };
  context.after(() => {
    roost.close();
    server.close().closeAllConnections();
  });
  return { roost, requests, channels };
}

function newStorage() {
  const map = new Map();
  return { map, getItem: (key) => map.get(key) ?? null, setItem: map.set.bind(map), removeItem: map.delete.bind(map) };
}

test('the SDK with its dependencies has under 40 kB gzipped', () => {
  const { length } = gzipSync(read('dist/browser.js'));
  assert.ok(length < 40_000, `${length} bytes`);
});

test('the tutorial has under 100 lines', () => {
  assert.ok((read('tutorial/server.mjs') + read('tutorial/index.html')).split('\n').length < 100);
});

test('the package has the version of the program', () => {
  assert.equal(JSON.parse(read('package.json')).version, /^version = "(.*)"/m.exec(read('../../Cargo.toml'))[1]);
});

test('a late refusal from before a log-in does not end the new session', async (context) => {
  let ends = 0;
  const answer = () => {
    if (requests.length === 1) roost.sessionChanged();
    return refused(401, 'unauthenticated');
  };
  const { roost, requests } = await served(context, answer, { onSessionEnd: () => ends++ });
  for (const expected of [0, 1]) {
    await assert.rejects(roost.call('get', '/v2/me'), { code: 'unauthenticated' });
    assert.equal(ends, expected);
  }
});

test('a write is retried under one key, and the next one has another', async (context) => {
  const { roost, requests } = await served(context, [LOST, [502], [201, { post: 'a' }], refused(422, 'invalid_input')]);
  assert.deepEqual(await roost.call('post', '/v2/posts', { body: {} }), { post: 'a' });
  await assert.rejects(roost.call('post', '/v2/posts', { body: {} }), { code: 'invalid_input', effect: 'none' });
  const keys = requests.map((it) => it['idempotency-key']);
  assert.deepEqual(
    keys.map((it) => keys.indexOf(it)),
    [0, 0, 0, 3],
  );
});

test('a long Retry-After goes to the caller, who learns that an earlier attempt may count', async (context) => {
  const { roost } = await served(context, [LOST, refused(429, 'rate_limited', { 'retry-after': '60' })]);
  await assert.rejects(roost.call('post', '/v2/posts'), { retryAfterMs: 60_000, effect: 'unknown' });
});

test('a call ends by its timeout or its signal, and an id cannot change its route', async (context) => {
  const { roost } = await served(context, () => HANGS);
  await assert.rejects(roost.call('get', '/v2/me', { timeoutMs: 20, retry: false }), { name: 'Unreachable' });
  await assert.rejects(roost.call('get', '/v2/me', { signal: AbortSignal.timeout(20) }), { name: 'TimeoutError' });
  for (const post of [undefined, '', '..'])
    await assert.rejects(roost.call('get', '/v2/posts/{post}', { path: { post } }), TypeError);
});

test('a parameter of a path may have any name', async (context) => {
  const { roost, requests } = await served(context, [[200, {}]]);
  await roost.call('get', '/orders/{order-id}', { path: { 'order-id': 7 } });
  assert.equal(requests[0].url, '/orders/7');
});

test('concurrent calls share one new token, and a second refusal ends the session', async (context) => {
  let [issued, ended, valid] = [0, 0, 'Bearer t1'];
  const settings = { token: 't0', getToken: async () => `t${++issued}`, onSessionEnd: () => ended++ };
  const { roost } = await served(
    context,
    (it) => (it.authorization === valid ? [204] : refused(401, 'token_expired')),
    settings,
  );
  await Promise.all([1, 2, 3].map(() => roost.call('get', '/v2/me')));
  assert.deepEqual([issued, ended], [1, 0]);
  valid = null;
  await assert.rejects(roost.call('get', '/v2/me'), { code: 'token_expired' });
  assert.deepEqual([issued, ended], [2, 1]);
});

test('a refreshed session is used from then on', async (context) => {
  const { roost, requests } = await served(context, [[200, { token: 'new' }], [204]], { token: 'old' });
  await roost.refreshSession();
  await roost.call('get', '/v2/me');
  assert.equal(requests.map((it) => it.authorization).join(), 'Bearer old,Bearer new');
});

test('an iterator passes empty pages and the cursor 0', async (context) => {
  const pages = [
    { items: [1], next: 5 },
    { items: [], next: 0 },
    { items: [2], next: null },
  ];
  const { roost, requests } = await served(
    context,
    pages.map((it) => [200, it]),
  );
  const items = [];
  for await (const it of roost.items('/v2/posts', { query: { limit: 1, filter: undefined } })) items.push(it);
  assert.deepEqual([items, requests.at(-1).url], [[1, 2], '/v2/posts?limit=1&cursor=0']);
});

test('an upload resumes at the offset of the server after an expired token, and in a later call', async (context) => {
  const at = (offset) => [204, undefined, { 'upload-offset': offset }];
  const answers = [
    [201, undefined, { location: '/files/tus/f' }],
    refused(401, 'token_expired'),
    refused(409, 'upload_offset'),
  ];
  answers.push(at(2), refused(507, 'disk_full'), at(4), at(6), [200, { file: 'f' }]);
  const { roost, requests } = await served(context, answers, { token: 'old', getToken: async () => 'new' });
  const [file, storage] = [new File(['abcdef'], 'a.txt'), newStorage()];
  await assert.rejects(roost.upload(file, { storage }), { code: 'disk_full' });
  assert.deepEqual(await roost.upload(file, { storage }), { file: 'f' });
  const sent = requests.filter((it) => it.body).map((it) => `${it['upload-offset']} ${it.body}`);
  assert.deepEqual([sent, storage.map.size], [['0 abcdef', '0 abcdef', '2 cdef', '4 ef'], 0]);
});

test('an unsent post outlives a reload under its key, and a refused one holds up no other', async (context) => {
  let isUp = false;
  const { roost, requests, channels } = await served(context, ({ method, body }) => {
    if (method === 'GET') return [200, { items: [], next: null }];
    if (!isUp) return LOST;
    return body.includes('bad') ? refused(422, 'invalid_input') : [201, { post: JSON.parse(body).body }];
  });
  const storage = newStorage();
  const before = roost.feed({ user: 'ann' }, storage);
  for (const body of ['a', 'bad', 'c']) before.publish({ body });
  channels['feed:ann'].onNews({ post: { post: 'a', author: 'ann', body: 'a' } });
  assert.deepEqual(before.posts.value, [], 'the outbox still shows it');
  await until(() => requests.some((it) => it.body));
  before.close();
  isUp = true;
  assert.deepEqual(roost.feed({ user: 'ben' }, storage).outbox.entries.value, []);
  const feed = roost.feed({ user: 'ann' }, storage);
  await until(() => feed.posts.value.map((it) => it.post).join() === 'c,a');
  assert.equal(feed.outbox.entries.value.map((it) => it.error.code).join(), 'invalid_input');
  assert.equal(new Set(requests.filter((it) => it.body).map((it) => it['idempotency-key'])).size, 3);
});

test('a failing message shows why, and holds up only its own conversation', async (context) => {
  const { roost, requests } = await served(context, ({ url }) =>
    url.includes('/stuck/') ? refused(503, 'write_check_failed') : [201, { seq: 1 }],
  );
  const chat = roost.chat({ user: 'ann' });
  for (const [id, body] of Object.entries({ stuck: 'a', other: 'b' })) chat.history(id).send({ body });
  chat.history('stuck').send({ body: 'c' });
  const problems = () => chat.outbox.entries.value.map((it) => `${it.message.body} ${chat.outbox.problemOf(it)?.code}`);
  await until(() => problems().join() === 'a write_check_failed,c undefined');
  assert.ok(!requests.some((it) => it.body.includes('"body":"c"')));
  chat.close();
});

test('a refused message outlives a reload with its refusal, and is not sent again', async (context) => {
  const { roost, requests } = await served(context, () => refused(403, 'conversation_read_only'));
  const storage = newStorage();
  const before = roost.chat({ user: 'ann' }, storage);
  before.history('team').send({ body: 'Late' });
  await until(() => before.outbox.entries.value[0].error);
  before.close();
  const { outbox } = roost.chat({ user: 'ann' }, storage);
  const [entry] = outbox.entries.value;
  assert.ok(entry.error instanceof Refusal);
  assert.deepEqual([entry.message.body, entry.error.code, requests.length], ['Late', 'conversation_read_only', 1]);
  outbox.discard(entry);
  assert.equal(storage.map.size, 0);
});

test('tabs that share a storage keep the unsent messages of each other', async (context) => {
  const { roost } = await served(context, () => HANGS);
  const storage = newStorage();
  const open = () => roost.chat({ user: 'ann' }, storage);
  for (const [at, tab] of [open(), open()].entries()) tab.history('team').send({ body: `Tab ${at}` });
  assert.equal(
    open()
      .outbox.entries.value.map((it) => it.message.body)
      .join(),
    'Tab 0,Tab 1',
  );
});

test('a long list of conversations is read in parts', async (context) => {
  const { roost, channels } = await served(context, ({ url }) => {
    const { cursor = '0', is_request } = Object.fromEntries(new URL(url, 'http://roost').searchParams);
    const items = is_request === 'true' ? [] : [{ conversation: cursor, role: 'member' }];
    return [200, { items, next: items.length && cursor !== '14' ? `${Number(cursor) + 1}` : null }];
  });
  const chat = roost.chat({ user: 'ann' });
  channels['chat:ann'].onGap();
  await until(() => chat.listed.value.length === 10 && chat.hasEarlier.value);
  chat.readEarlier();
  await until(() => chat.listed.value.length === 15 && !chat.hasEarlier.value);
});

test('posts and messages are sent as they were written, although their draft changes', async (context) => {
  const { roost, requests } = await served(context, () => refused(422, 'invalid_input'));
  const [feed, history] = [roost.feed({ user: 'ann' }), roost.chat({ user: 'ann' }).history('team')];
  const draft = { body: 'Done', custom: {} };
  for (const lap of [1, 2, 3]) {
    draft.custom.lap = lap;
    feed.publish(draft);
    history.send(draft);
  }
  const laps = () => requests.filter((it) => it.body).map((it) => JSON.parse(it.body).custom.lap);
  await until(() => laps().length === 6);
  assert.deepEqual(laps().sort(), [1, 1, 2, 2, 3, 3]);
});

test('an open history reads what was written before its user joined or came back', async (context) => {
  const items = [];
  const { roost, channels } = await served(context, ({ url }) =>
    items.length && url.includes('/messages') ? [200, { items, next: null }] : refused(404, 'conversation_unknown'),
  );
  const history = roost.chat({ user: 'ann' }).history('team');
  const become = (role) =>
    channels['chat:ann'].onNews({ conversation: 'team', change: { role: { user: 'ann', role } } });
  history.open();
  await until(() => history.problem.value);
  for (const seq of [1, 2]) {
    items.push({ seq });
    become('member');
    await until(() => history.messages.value.length === seq && !history.problem.value);
    become(null);
  }
});

test('after a gap a feed loses deleted posts on all its pages', async (context) => {
  const page = (ids, next) => [200, { items: [...ids].map((post) => ({ post })), next }];
  const { roost, channels } = await served(context, [
    page('ed', 'd'),
    page('cba', null),
    page('fe', 'e'),
    page('db', null),
  ]);
  const feed = roost.feed({ user: 'ann' });
  await until(() => !feed.isLoading.value);
  await feed.readEarlier();
  await channels['feed:ann'].onGap();
  assert.deepEqual([feed.posts.value.map((it) => it.post).join(''), feed.hasEarlier.value], ['fedb', false]);
});
