// The SDK in Node.js, on a server that pulls the posts of authors with over 256 followers: node live.mjs URL KEY
import assert from 'node:assert/strict';
import { pause, Roost } from 'roost-sdk';
import { until } from '../../web/test/polling.mjs';

const [url, key] = process.argv.slice(2);
const [TOKEN_SECONDS, FILE_BYTES, FANS] = [10, (8 << 20) + 1, 256];
const { call } = new Roost({ url, token: key });
const create = (external_id) => call('put', '/v2/operator/users/{external_id}', { path: { external_id }, body: {} });
const [ann, ben, star] = await Promise.all(['ann', 'ben', 'star'].map(create));
const follow = (actAs, path) => call('put', '/v2/me/following/{user}', { actAs, path });
await Promise.all([follow('ann', ben), follow('ann', star), follow('ben', star)]);
const fans = Array.from({ length: FANS }, (_, at) => `fan${at}`);
while (fans.length) await Promise.all(fans.splice(0, 16).map((it) => create(it).then(() => follow(it, star))));
const publish = (actAs, body, more) => call('post', '/v2/posts', { actAs, body: { body, ...more } });

function clientOf(path) {
  const issued = [];
  const wanted = { path, body: { ttl_seconds: TOKEN_SECONDS } };
  const getToken = async () => {
    issued.push(await call('post', '/v2/operator/users/{external_id}/tokens', wanted));
    return issued.at(-1).token;
  };
  return { roost: new Roost({ url, getToken }), issued };
}

async function feedAndChatOutliveTheirToken() {
  const { conversation } = await call('put', '/v2/me/conversations/{user}', { actAs: 'ben', path: ann });
  await publish('star', 'old');
  const { roost, issued } = clientOf(ann);
  const [feed, chat] = [roost.feed(ann), roost.chat(ann).history(conversation)];
  const bodies = (list) => list.value.map((it) => it.body).join(' ');
  const shows = (list, text) => until(() => bodies(list) === text).catch(() => assert.equal(bodies(list), text));
  chat.open();
  const draft = await publish('ben', 'draft', { custom: { stars: 5 } });
  await shows(feed.posts, 'draft old');
  await pause(TOKEN_SECONDS * 1_000 + 500);
  await until(() => issued.length > 1 && roost.live.state.value === 'live');

  await publish('ben', 'private', { visibility: 'followers' });
  await call('patch', '/v2/posts/{post}', { actAs: 'ben', path: draft, body: { body: 'edited', custom: null } });
  await shows(feed.posts, 'private edited old');
  assert.ok(!feed.posts.value[1].custom);
  const pulled = await publish('star', 'pulled');
  await shows(feed.posts, 'pulled private edited old');
  await call('delete', '/v2/posts/{post}', { actAs: 'star', path: pulled });
  feed.publish({ body: 'own' });
  await shows(feed.posts, 'own private edited old');

  // Ann becomes a member with the first message.
  assert.equal(chat.problem.value.code, 'conversation_unknown');
  const first = { actAs: 'ben', path: { conversation }, body: { client_id: 'a', body: 'hello' } };
  await call('post', '/v2/conversations/{conversation}/messages', first);
  await shows(chat.messages, 'hello');
  chat.send({ body: 'back' });
  await shows(chat.messages, 'hello back');
  feed.close();
  roost.close();
}

async function uploadOutlivesItsToken() {
  const [{ roost, issued }, send] = [clientOf(ben), fetch];
  let delay;
  globalThis.fetch = async (address, request) => {
    if (new Headers(request.headers).get('upload-offset') > 0) {
      delay ??= pause(TOKEN_SECONDS * 1_000 + 500);
      await delay;
    }
    return send(address, request);
  };
  const bytes = Buffer.alloc(FILE_BYTES, 'roost');
  const { file } = await roost.upload(new File([bytes], 'партия.bin'));
  assert.ok(delay && issued.length > 1);
  await until(async () => (await roost.call('get', '/v2/me/files/{file}', { path: { file } })).state !== 'waiting');
  const path = { owner: ben.user, file, size: 'original' };
  const stored = await roost.call('get', '/media/{owner}/{file}/{size}', { path });
  assert.ok(bytes.equals(Buffer.from(await stored.arrayBuffer())));
}

await Promise.all([feedAndChatOutliveTheirToken(), uploadOutlivesItsToken()]);
console.log('{"done": true}');
