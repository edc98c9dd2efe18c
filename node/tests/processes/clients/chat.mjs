// Two users chat with centrifuge-js, unchanged, until a while after a line comes on the standard input. It says how far
// they are, and what they got: one object of JSON a line.
//
// node chat.mjs MODULES ADDRESS

import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';

const [modules, address] = process.argv.slice(2);
const require = createRequire(`${modules}/`);
const { Centrifuge } = require('centrifuge');
const say = (what) => process.stdout.write(`${JSON.stringify(what)}\n`);

const TRIES_MAX = 200;
let [left, connects] = [5000, 0];
process.stdin.on('end', () => process.exit(0));
process.stdin.on('data', () => {
  left = 20;
});

const enter = async (handle) => {
  const body = JSON.stringify({ handle, password: 'correct horse' });
  const headers = { 'content-type': 'application/json', 'idempotency-key': `account-of-${handle}` };
  const { user, token } = await retried(async () => {
    const response = await fetch(`http://${address}/v2/accounts`, { method: 'POST', headers, body });
    if (!response.ok) throw new Error(await response.text());
    return response.json();
  });
  const options = { token, websocket: require('ws'), maxReconnectDelay: 1000 };
  const client = new Centrifuge(`ws://${address}/connection/websocket`, options);
  const call = async (method, data) => (await retried(() => client.rpc(method, data))).data;
  const person = { handle, user, call, received: [] };
  const inbox = client.newSubscription(`chat:${user}`, { maxResubscribeDelay: 1000 });
  inbox.on('publication', ({ data }) => {
    if (data.change.sent) person.received.push(data.message.body);
    person.counts = data.counts;
  });
  client.on('connected', () => {
    connects += 1;
  });
  inbox.subscribe();
  client.connect();
  await inbox.ready();
  return person;
};

async function retried(attempt) {
  for (let tries = 1; ; tries += 1) {
    try {
      return await attempt();
    } catch (error) {
      if (tries === TRIES_MAX) throw error;
      await sleep(100);
    }
  }
}

const people = [await enter('ann'), await enter('ben')];
const [ann, ben] = people;
const { conversation } = await ann.call('OpenDirectConversation', { user: ben.user });
await ben.call('OpenDirectConversation', { user: ann.user });

const acknowledged = [];
const write = async ({ handle, call }) => {
  for (let number = 0; left > 0; number += 1, left -= 1) {
    const body = `${handle} ${number}`;
    const { seq } = await call('SendMessage', { conversation, client_id: body, body });
    acknowledged[seq - 1] = body;
    say({ sent: seq });
  }
};
await Promise.all(people.map(write));
await retried(() => {
  if (people.some((it) => it.received.length < acknowledged.length)) throw new Error('messages are missing');
});
const asked = await Promise.all(people.map((it) => it.call('ReadConversation', { conversation })));
say({
  acknowledged,
  connects,
  received: people.map((it) => it.received),
  live_counts: people.map((it) => it.counts),
  asked_counts: asked.map((it) => it.counts),
});
