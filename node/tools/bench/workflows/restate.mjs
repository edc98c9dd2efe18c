// The first two workflows of node/roost/examples/steps.rs, for Restate. The only argument is the port.

import { createServer } from 'node:http2';
import { createEndpointHandler, object, workflow } from '@restatedev/restate-sdk';

const add = async (context, { amount }) => {
  const count = ((await context.get('count')) ?? 0) + amount;
  context.set('count', count);
  return count;
};
const counter = object({ name: 'counter', handlers: { add } });

const runEchoes = async (context, { steps }) => {
  let count = 0;
  for (let step = 0; step < steps; step++) count = await context.run('echo', () => count + 1);
  return count;
};

const callCounter = async (context, { steps }) => {
  let count = 0;
  for (let step = 0; step < steps; step++) count = await context.objectClient(counter, context.key).add({ amount: 1 });
  return count;
};

const services = [
  counter,
  workflow({ name: 'activities', handlers: { run: runEchoes } }),
  workflow({ name: 'calls', handlers: { run: callCounter } }),
];
createServer(createEndpointHandler({ services })).listen(Number(process.argv[1]), '127.0.0.1');
