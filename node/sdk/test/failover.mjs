// A chess club on the packed SDK. Two browsers and a bot in Node.js post, chat and upload with tokens that keep expiring,
// while the caller kills each node in turn. All must end with the server's state: node failover.mjs URL KEY KILLS
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { isDeepStrictEqual } from 'node:util';
import { launch } from '../../web/test/browser.mjs';
import { until } from '../../web/test/polling.mjs';
import { install, MODULES } from './install.mjs';

const [url, key, kills] = process.argv.slice(2);
const [TOKEN_SECONDS, MOVE_EVERY_MS, FILE_BYTES] = [10, 400, 9 << 20];
const cwd = install();
cpSync(new URL('typed.ts', import.meta.url), `${cwd}/typed.ts`);
execFileSync(`${MODULES}/.bin/tsc`, ['--strict', '--noEmit', '--module', 'nodenext', 'typed.ts'], {
  cwd,
  stdio: ['ignore', 2, 2],
});
const { resolve } = createRequire(`${cwd}/`);
const { Roost, pause } = await import(resolve('roost-sdk'));

console.log('{"installed": true}');
const club = new Roost({ url, token: key });
const names = ['white', 'black', 'bot'];
const users = [];
for (const external_id of names) {
  users.push(await club.call('put', '/v2/operator/users/{external_id}', { path: { external_id }, body: {} }));
}
const board = { actAs: 'white', body: { kind: 'channel', name: 'Board 1' } };
const { conversation } = await club.call('post', '/v2/conversations', board);
for (const actAs of names) {
  if (actAs !== 'white')
    await club.call('post', '/v2/conversations/{conversation}/members', { actAs, path: { conversation } });
  for (const path of users.filter((it) => it.external_id !== actAs))
    await club.call('put', '/v2/me/following/{user}', { actAs, path });
}
const issued = [];
globalThis.issue = async (external_id) => {
  const wanted = { path: { external_id }, body: { ttl_seconds: TOKEN_SECONDS } };
  issued.push(external_id);
  return (await club.call('post', '/v2/operator/users/{external_id}/tokens', wanted)).token;
};

const site = createServer(({ url }, response) => {
  response.writeHead(200, { 'content-type': url === '/sdk.js' ? 'text/javascript' : 'text/html' });
  response.end(url === '/sdk.js' ? readFileSync(resolve('roost-sdk/browser')) : '<title>Club</title>');
}).listen(0, '127.0.0.1');
const browsers = [await launch(), await launch()];
const players = [];
for (const browser of browsers) {
  const page = await browser.newPage();
  page.on('pageerror', assert.ifError);
  await page.exposeFunction('issue', issue);
  await page.goto(`http://127.0.0.1:${site.address().port}`);
  players.push(page);
}
players.push({ evaluate: (run, value) => run(value) });
const everywhere = (run, value) => Promise.all(players.map((it) => it.evaluate(run, value)));

async function begin({ sdk, url, me, conversation }) {
  const roost = new (await import(sdk)).Roost({ url, getToken: () => issue(me.external_id) });
  Object.assign(globalThis, { me, roost, feed: roost.feed(me), chat: roost.chat(me).history(conversation) });
  chat.open();
}
for (const [at, sdk] of ['/sdk.js', '/sdk.js', resolve('roost-sdk')].entries()) {
  await players[at].evaluate(begin, { sdk, url, me: users[at], conversation });
}
const isLive = () => roost.live.state.value === 'live' && chat.from.value !== null;
await until(async () => (await everywhere(isLive)).every(Boolean));

function move(number) {
  const written = { body: `${me.external_id} ${number}`, custom: { number } };
  feed.publish(written);
  chat.send(written);
  return [feed.outbox.entries.value.at(-1).post.custom.number, chat.pending.value.at(-1).message.custom.number];
}
async function uploadAndCompare(size) {
  const bytes = Uint8Array.from({ length: size }, (_, at) => at % 251);
  const { file } = await roost.upload(new File([bytes], 'партия.bin'));
  while ((await roost.call('get', '/v2/me/files/{file}', { path: { file } })).state === 'waiting') {
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
  const path = { owner: me.user, file, size: 'original' };
  const stored = new Uint8Array(
    await (await roost.call('get', '/media/{owner}/{file}/{size}', { path })).arrayBuffer(),
  );
  return stored.length === size && stored.every((it, at) => it === bytes[at]);
}
const stateOf = () => ({
  posts: feed.posts.value.map(({ body, custom }) => ({ body, custom })),
  messages: chat.messages.value.map(({ body, custom }) => ({ body, custom })),
  unsent: [...feed.outbox.entries.value, ...chat.pending.value].map((it) => String(it.error)),
});
function ask(wanted) {
  console.log(JSON.stringify({ wanted }));
  return once(process.stdin, 'data');
}

let moves = 0;
async function play(count) {
  for (const end = moves + count; moves < end; moves++) {
    for (const shown of await everywhere(move, moves)) assert.deepEqual(shown, [moves, moves]);
    await pause(MOVE_EVERY_MS);
  }
}
/** Reads a list of the server, the oldest first, and checks that it has each player's moves once and in order. */
async function stored(route, path) {
  const all = [];
  for await (const { body, custom } of club.items(route, { actAs: 'white', path })) all.unshift({ body, custom });
  for (const name of names) {
    const expected = Array.from({ length: moves }, (_, number) => ({ body: `${name} ${number}`, custom: { number } }));
    assert.deepEqual(
      all.filter((it) => it.body.startsWith(name)),
      expected,
    );
  }
  return all;
}
async function compare() {
  const isWhole = (it) =>
    !it.unsent.length && it.posts.length >= moves * names.length && it.messages.length >= moves * names.length;
  let states;
  await until(async () => {
    states = await everywhere(stateOf);
    return states.every((it) => isWhole(it) && isDeepStrictEqual(it, states[0]));
  }, 60_000).catch(() => assert.fail(JSON.stringify(states)));
  assert.deepEqual(states[0].posts.toReversed(), await stored('/v2/me/feed'));
  assert.deepEqual(states[0].messages, await stored('/v2/conversations/{conversation}/messages', { conversation }));
}

for (let round = 0; round < Number(kills); round++) {
  const uploaded = players[round].evaluate(uploadAndCompare, FILE_BYTES);
  await play(2);
  await Promise.all([play(6), ask('kill')]);
  await compare();
  assert.ok(await uploaded);
  await ask('revive');
}
// The open connections ask for new tokens by themselves.
issued.length = 0;
await until(() => names.every((it) => issued.includes(it)));
await play(1);
await compare();
await Promise.all(browsers.map((it) => it.close()));
// The caller ends this process as soon as it reads the line, so it comes after the clean-up.
process.on('exit', () => console.log('{"done": true}'));
process.exit();
