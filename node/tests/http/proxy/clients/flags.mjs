// Evaluates flags with OpenFeature's SDK and its provider for OFREP. Usage: flags.mjs NODE_MODULES
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

const require = createRequire(`${process.argv[2]}/`);
const { OpenFeature } = require('@openfeature/server-sdk');
const { OFREPProvider } = require('@openfeature/ofrep-provider');

for await (const line of createInterface({ input: process.stdin })) {
  const { baseUrl, headers, type, key, fallback, context } = JSON.parse(line);
  await OpenFeature.setProviderAndWait(new OFREPProvider({ baseUrl, headers }));
  const { value, reason, errorCode } = await OpenFeature.getClient()[`get${type}Details`](key, fallback, context);
  console.log(JSON.stringify([value, errorCode ?? reason]));
}
