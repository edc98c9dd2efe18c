// Uses channels in a namespace with centrifuge, unchanged, through three nodes. Says "done" if all is as expected.
//
// node namespaces.mjs MODULES SECRET KEY URL URL URL TRANSPORT-ENCODING...

import { deepStrictEqual as equal, ok, rejects } from 'node:assert';
import { createHmac } from 'node:crypto';
import { on } from 'node:events';

const [modules, secret, key, first, second, third, ...ways] = process.argv.slice(2);
const websocket = globalThis.WebSocket ?? (await import(`${modules}/ws/wrapper.mjs`)).default;

function sign(claims) {
  const signed = [{ alg: 'HS256' }, claims].map((it) => Buffer.from(JSON.stringify(it)).toString('base64url')).join('.');
  return `${signed}.${createHmac('sha256', secret).update(signed).digest('base64url')}`;
}

async function api(method, fields) {
  const request = { method: 'POST', headers: { 'x-api-key': key }, body: JSON.stringify(fields) };
  const answer = await (await fetch(`${third}/api/${method}`, request)).json();
  ok(answer.result, JSON.stringify(answer));
}

// Queues events from now on. The function that it returns waits for the next one that fits.
function events(emitter, name) {
  const source = { on: (it, listener) => it === name && emitter.on(it, listener), removeListener() {} };
  const queue = on(source, name);
  return async (fits = () => true) => {
    for (;;) {
      const [event] = (await queue.next()).value;
      if (fits(event)) return event;
    }
  };
}

async function library(way) {
  const [transport, encoding] = way.split('-');
  const isProtobuf = encoding === 'protobuf';
  const { Centrifuge } = await import(`${modules}/centrifuge/build/${isProtobuf ? 'protobuf/' : ''}index.mjs`);
  return {
    way,
    read: (data) => (isProtobuf ? JSON.parse(new TextDecoder().decode(data)) : data),
    write: (data) => (isProtobuf ? new TextEncoder().encode(JSON.stringify(data)) : data),
    connect(url, options) {
      const endpoint = `${transport === 'websocket' ? url.replace('http', 'ws') : url}/connection/${transport}`;
      const emulationEndpoint = `${third}/emulation`;
      const client = new Centrifuge([{ transport, endpoint }], { websocket, emulationEndpoint, timeout: 60_000, ...options });
      client.connect();
      return client;
    },
  };
}

// Ann subscribes with a token; Ben is subscribed to two channels by his connection token.
async function talk({ way, read, write, connect }) {
  const [channel, other, user] = [`room:${way}`, `room:other-${way}`, `ben-${way}`];
  const ann = connect(first, { token: sign({ sub: 'ann' }) });
  const room = ann.newSubscription(channel, { token: sign({ sub: 'ann', channel }), joinLeave: true, delta: 'fossil' });
  const [joined, left, got] = ['join', 'leave', 'publication'].map((it) => events(room, it));
  room.subscribe();
  await room.ready();
  await rejects(ann.rpc('ReadOwnAccount'), { code: 401 });

  const ben = connect(second, { token: sign({ sub: user, info: 'Бен', subs: { [other]: {}, [channel]: { info: [1] } } }) });
  const [benGot, benEnded] = ['publication', 'disconnected'].map((it) => events(ben, it));
  const { info } = await joined((it) => it.info.user === user);
  equal([read(info.connInfo), read(info.chanInfo)], ['Бен', [1]]);
  equal((await room.presence()).clients[info.client].user, user);
  equal(await room.presenceStats(), { numClients: 2, numUsers: 2 });

  const text = (sign) => ({ text: `${'日本語 "text" '.repeat(20)}${sign}${'🙂'.repeat(20)}` });
  for (const sign of ['é', 'è', '🙃']) {
    await ben.publish(channel, write(text(sign)));
    const publication = await got();
    equal([read(publication.data), publication.info.user], [text(sign), user]);
    equal(read((await benGot()).data), text(sign));
  }
  equal(room.deltaStats().numDeltaPayloads, 2);

  await api('disconnect', { user, disconnect: { code: 4501, reason: 'enough' } });
  equal(await benEnded(), { code: 4501, reason: 'enough' });
  await left((it) => it.info.user === user);
  ann.disconnect();
  await api('broadcast', { channels: [channel, other], data: text('missed'), tags: { a: 'b' } });
  ann.connect();
  ben.connect();
  for (const { data, tags } of [await got(), await benGot(), await benGot()]) {
    equal([read(data), tags], [text('missed'), { a: 'b' }]);
  }
  await room.publish(write(text('back')));
  equal(read((await got()).data), text('back'));
}

// Tokens that are refreshed outlast those that are not.
async function expire({ way, connect }) {
  const channel = `room:expiring-${way}`;
  const token = (claims, seconds) => sign({ sub: 'cho', exp: Date.now() / 1000 + seconds, ...claims });
  const refreshed = (claims, lasting = [-1, 3]) => ({ getToken: async () => token(claims, lasting.shift() ?? 600) });
  // Gives tokens until one is taken, and then keeps the client waiting.
  const stuck = (claims, isTaken) => ({ getToken: () => new Promise((give) => isTaken() || give(token(claims, 3))) });

  const client = connect(first, refreshed({}));
  const kept = client.newSubscription(channel, refreshed({ channel }));
  kept.subscribe();
  await kept.ready();
  const interruptions = [];
  kept.on('subscribing', (it) => interruptions.push(it));

  const lost = client.newSubscription(`${channel}-2`, stuck({ channel: `${channel}-2` }, () => lost.state === 'subscribed'));
  let isConnected = false;
  const late = connect(second, stuck({}, () => isConnected)).on('connected', () => (isConnected = true));
  const ends = [events(lost, 'subscribing')((it) => it.code === 2501), events(late, 'connecting')((it) => it.code === 3005)];
  lost.subscribe();
  await Promise.all(ends);
  equal(interruptions, []);
}

async function refuse({ connect }) {
  const channel = 'room:refused';
  for (const token of [`${sign({ sub: 'dan' })}x`, sign({ sub: 'dan', channel })]) {
    equal((await events(connect(first, { token }), 'disconnected')()).code, 3500);
  }
  const client = connect(first, { token: sign({ sub: 'dan' }) });
  for (const token of ['', sign({ sub: 'ann', channel }), sign({ sub: 'dan', channel: 'room:another' })]) {
    const room = client.newSubscription(channel, { token });
    const ended = events(room, 'unsubscribed');
    room.subscribe();
    equal((await ended()).code, 103);
    client.removeSubscription(room);
  }
}

const libraries = await Promise.all(ways.map(library));
for (const step of [talk, expire, refuse]) {
  await Promise.all(libraries.map((it) => step(it).then(() => console.log(`"${step.name} ${it.way}"`))));
}
console.log('"done"');
process.exit(0);
