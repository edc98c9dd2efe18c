// Runs jobs with BullMQ, unchanged, while a node is killed: plain ones, delayed ones, and ones that fail at first.
//
// node bullmq.mjs MODULES stays|reconnects URL
//
// Prints "ready", reads a line, prints "running", reads a line when the node is dead, and prints "done" when all that was
// acknowledged is done.

import { equal, ok } from 'node:assert/strict';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

const [modules, mode, url] = process.argv.slice(2);
const require = createRequire(`${modules}/`);
const { Queue, Worker } = require('bullmq');
const { Redis } = require('ioredis');

const ROUNDS_AFTER_KILL = 3;
const KINDS = {
  plain: {},
  delayed: { delay: 200 },
  prioritized: { priority: 5 },
  failing: { attempts: 10, backoff: { type: 'fixed', delay: 100 } },
};

const say = (stage) => process.stdout.write(`${JSON.stringify(stage)}\n`);
const lines = createInterface(process.stdin)[Symbol.asyncIterator]();
const report = (error) => console.error(`${mode}: ${error.message}`);

const connection = new Redis(url, { maxRetriesPerRequest: null }).on('error', report);
let closeCount = 0;
connection.on('close', () => closeCount++);
const queue = new Queue(mode, { connection }).on('error', report);

async function work(job) {
  if (job.name === 'failing' && job.attemptsMade === 0) throw new Error('the first attempt fails');
  return job.data.number * 2;
}
// A job whose reply went down with the node is active without a worker, until it is found stalled.
const stalls = { lockDuration: 3000, stalledInterval: 1000, maxStalledCount: 100 };
new Worker(mode, work, { connection, concurrency: 2, ...stalls }).on('error', report);

// Yields nothing if the call was not acknowledged, which it need not be while an election takes long.
const attempt = (call) =>
  call.catch((error) => {
    if (!/^TRYAGAIN|outcome unknown/.test(error.message)) throw error;
    report(error);
  });

let next = 0;
async function enqueueRound() {
  const add = ([name, options]) => attempt(queue.add(name, { number: next++ }, options));
  return (await Promise.all(Object.entries(KINDS).map(add))).filter(Boolean);
}

async function checkRound(round) {
  for (const { id, name, data } of round) {
    for (let state; state !== 'completed'; state = await attempt(queue.getJobState(id))) {
      ok(state !== 'failed' && state !== 'unknown', `job ${id} is ${state}`);
      if (state) await sleep(100);
    }
    let job;
    while (!job) job = await attempt(queue.getJob(id));
    equal(job.returnvalue, data.number * 2);
    if (name === 'failing') ok(job.attemptsMade >= 2);
    if (name === 'delayed') ok(job.processedOn >= job.timestamp + KINDS.delayed.delay);
  }
}

// Enqueues a round before it waits for the previous one, so that jobs are always under way.
async function advance() {
  rounds.push(await enqueueRound());
  await checkRound(rounds.at(-2));
}

const rounds = [await enqueueRound()];
await checkRound(rounds[0]);
say('ready');

await lines.next();
let isKilled = false;
lines.next().then(() => {
  isKilled = true;
});
await advance();
say('running');
while (!isKilled) await advance();
for (let round = 0; round < ROUNDS_AFTER_KILL; round++) await advance();

equal(rounds.at(-1).length, Object.keys(KINDS).length);
for (const round of rounds) await checkRound(round);
equal(closeCount > 0, mode === 'reconnects', `the connection was closed ${closeCount} times`);
say('done');
process.exit(0);
