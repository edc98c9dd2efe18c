// The counter that Restate runs for `roost-bench durable`. As a probe of roost, it stores a value and counts its writes.
// The only argument is the port.

import { createServer } from 'node:http2';
import { createEndpointHandler, object } from '@restatedev/restate-sdk';

const write = async (context, { value }) => {
  const writes = ((await context.get('probe'))?.writes ?? 0) + 1;
  context.set('probe', { value, writes });
  return writes;
};

// roost keeps no journal of finished commands, so Restate is spared that work too.
const services = [object({ name: 'Probe', handlers: { write }, options: { journalRetention: 0 } })];
createServer(createEndpointHandler({ services })).listen(Number(process.argv[1]), '127.0.0.1');
