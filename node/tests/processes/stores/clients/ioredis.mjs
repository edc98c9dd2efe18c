// Uses stores with ioredis, unchanged, and fails where an answer is not that of Redis.
//
// node ioredis.mjs MODULES SHARDED_URL SINGLE_URL SINGLE_URL_AT_ANOTHER_NODE

import { deepEqual, equal, rejects } from 'node:assert/strict';
import { once } from 'node:events';
import { createRequire } from 'node:module';

const [modules, shardedUrl, url, otherUrl] = process.argv.slice(2);
const { Redis, Cluster } = createRequire(`${modules}/`)('ioredis');

const TIMEOUT_MILLIS = 60_000;
// A retry would hide a connection that the server has closed.
const strict = { retryStrategy: null, commandTimeout: TIMEOUT_MILLIS };
const replies = async (batch) => (await batch.exec()).map(([error, reply]) => error?.message.split(' ')[0] ?? reply);

async function commands(one, other) {
  const binary = Buffer.from([0, 13, 10, 255]);
  equal(await one.set('bytes', binary, 'EX', 1000), 'OK');
  deepEqual(await other.getBuffer('bytes'), binary);
  const collections = one.pipeline().hset('hash', { a: 1 }).hgetall('hash').zadd('scores', 1.5, 'a').zscore('scores', 'a');
  deepEqual(await replies(collections), [1, { a: '1' }, 1, '1.5']);
  deepEqual(await replies(one.multi().incr('count').lpush('count', 1).incr('count')), [1, 'WRONGTYPE', 2]);
  const counts = Array.from({ length: 200 }, (_, index) => index + 3);
  deepEqual(await Promise.all(counts.map(() => other.incr('count'))), counts);
  deepEqual((await other.scanStream({ count: 2 }).toArray()).flat().sort(), ['bytes', 'count', 'hash', 'scores']);
}

async function scripts(one, other) {
  one.defineCommand('swap', { numberOfKeys: 1, lua: "return redis.call('GETSET', KEYS[1], ARGV[1])" });
  deepEqual([await one.swap('swapped', 'a'), await one.swap('swapped', 'b')], [null, 'a']);
  // The client goes by NOSCRIPT to send the source again.
  await other.script('FLUSH');
  equal(await one.swap('swapped', 'c'), 'b');
}

async function waiting(one, other) {
  const popped = other.brpop('list', 0);
  await one.lpush('list', 'item');
  deepEqual(await popped, ['list', 'item']);
  await other.subscribe('events');
  const message = once(other, 'message', { signal: AbortSignal.timeout(TIMEOUT_MILLIS) });
  equal(await one.publish('events', 'hello'), 1);
  deepEqual(await message, ['events', 'hello']);
  await other.unsubscribe('events');
}

async function cluster() {
  const { hostname: host, port, username, password } = new URL(shardedUrl);
  const redisOptions = { username, password, commandTimeout: TIMEOUT_MILLIS };
  const options = { redisOptions, clusterRetryStrategy: null, slotsRefreshTimeout: TIMEOUT_MILLIS };
  const client = new Cluster([{ host, port: Number(port) }], options);
  const keys = Array.from({ length: 100 }, (_, index) => `js:${index}`);
  await Promise.all(keys.map((key) => client.set(key, key)));
  deepEqual(await Promise.all(keys.map((key) => client.get(key))), keys);
  deepEqual(await replies(client.multi().incr('{bob}:a').incr('{bob}:b')), [1, 1]);
  await rejects(client.mget('js:1', 'js:2'), /CROSSSLOT/);
  await client.quit();
}

for (const protocol of [2, 3]) {
  const [one, other] = [url, otherUrl].map((it) => new Redis(it, { protocol, ...strict }));
  await one.flushdb();
  for (const check of [commands, scripts, waiting]) await check(one, other);
  await Promise.all([one.quit(), other.quit()]);
}
await cluster();
