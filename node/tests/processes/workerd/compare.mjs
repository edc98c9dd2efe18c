// Sends the same requests to handlers.js on roost and on workerd. Arguments: the folder node_modules, and the URL of roost.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { createRequire } from 'node:module';
import { buffer } from 'node:stream/consumers';
import { brotliCompressSync, brotliDecompressSync, gunzipSync, gzipSync } from 'node:zlib';

const [modules, roost] = process.argv.slice(2);
const long = 'a'.repeat(1e6);

/** Requests. One with `differs` has to differ, for that reason. */
const CASES = [
  ['POST /relay/302'],
  ['POST /relay/echo'],
  ['PUT /relay/echo', { body: long }],
  ['HEAD /relay/gzip'],
  ['GET /relay/gzip'],
  ['GET /relay/br'],
  ['GET /relay/endless'],
  ['GET /relay/dies'],
  ['GET /follow/302'],
  ['POST /follow/302', { body: long }],
  ['POST /follow/303', { body: long }],
  ['PUT /follow/307', { body: long }],
  ['GET /follow/gzip'],
  ['PUT /copy/echo', { body: long }],
  ['GET /copy/gzip'],
  ['GET /copy/endless'],
  ['GET /copy/dies'],
  ['GET /strip/gzip'],
  ['GET /raw/gzip'],
  ['GET /hints/echo'],
  ['GET /labelled'],
  ['PUT /fixed', { body: long }],
  ['PUT /count', { body: long.repeat(17) }],
  ['PUT /follow/307', { body: 'a', differs: 'A short body is held whole, so it can be sent again.' }],
  ['GET /mutate', { differs: 'The headers of a request can be changed, as deployed functions may rely on.' }],
  ['GET /packed', { differs: 'A body that begins as gzip is not compressed again, as deployed functions rely on.' }],
  ['GET /brotli'],
  ['GET /follow/br'],
  ['GET /copy/br'],
  ['GET /relay/echo', { headers: { 'accept-encoding': 'gzip, br' } }],
  ['GET /relay/echo', { headers: { 'accept-encoding': 'br, zstd' }, differs: 'Only what can be decoded is offered.' }],
];

/** The latest response of the origin that has not ended. */
let open;
const origin = createServer(async (asked, response) => {
  const [name, { length }] = [asked.url.slice(1), await buffer(asked)];
  const compress = { gzip: gzipSync, br: brotliCompressSync }[name];
  if (Number(name)) return response.writeHead(name, { location: '/echo', 'set-cookie': 'session=1' }).end();
  if (compress) return response.writeHead(200, { 'content-encoding': name }).end(compress('hello'));
  if (name === 'echo') {
    const headers = ['content-length', 'cache-control', 'accept-encoding'].map((it) => asked.headers[it]);
    return response.writeHead(200, 'Echoed').end(JSON.stringify([asked.method, length, headers]));
  }
  const timer = setInterval(() => response.write('.'), 10);
  open = response.on('close', () => clearInterval(timer));
});

async function visit(url, line, options) {
  const [method, path] = line.split(' ');
  const headers = {
    host: 'hello.example',
    'x-origin': `http://127.0.0.1:${origin.address().port}`,
    ...options.headers,
  };
  const [response] = await once(request(url + path, { method, headers, agent: false }).end(options.body), 'response');
  const { 'content-encoding': encoding, 'content-length': length, 'set-cookie': cookie, location } = response.headers;
  const seen = [response.statusCode, response.statusMessage, encoding, cookie, location, path === '/fixed' && length];
  if (/endless|dies/.test(path)) await once(response, 'readable');
  if (path.endsWith('dies')) open.destroy();
  // The origin has to notice that the client has left.
  if (path.endsWith('endless')) await Promise.all([once(open, 'close'), response.destroy()]);
  const bytes = await buffer(response).catch(() => 'incomplete');
  const decompress = { gzip: gunzipSync, br: brotliDecompressSync }[encoding];
  const text = `${decompress && method !== 'HEAD' ? decompress(bytes) : bytes}`;
  return JSON.stringify([...seen, text.length, text.slice(0, 200)]);
}

await once(origin.listen(0, '127.0.0.1'), 'listening');
const program = createRequire(`${modules}/`)('workerd').default;
const stdio = ['ignore', 'ignore', 'ignore', 'pipe'];
const workerd = spawn(program, ['serve', 'config.capnp', '--control-fd=3'], {
  cwd: new URL('.', import.meta.url),
  stdio,
});
process.on('exit', () => workerd.kill('SIGKILL'));
setTimeout(() => process.exit(2), 120_000);
const peer = `http://127.0.0.1:${JSON.parse(await once(workerd.stdio[3], 'data')).port}`;

for (const [line, options = {}] of CASES) {
  console.log(line);
  const [expected, actual] = [await visit(peer, line, options), await visit(roost, line, options)];
  if ((expected !== actual) === Boolean(options.differs)) continue;
  console.log(`  workerd: ${expected}\n  roost:   ${actual}\n  listed:  ${options.differs}`);
  process.exitCode = 1;
}
process.exit();
