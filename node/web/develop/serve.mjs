// Serves dist/ for development, and passes everything else to a node of roost.
//
//   node develop/serve.mjs PORT NODE        such as 8090 http://127.0.0.1:8080
import { existsSync, readFileSync } from 'node:fs';
import { request as ask, createServer } from 'node:http';
import { extname, join, normalize } from 'node:path';
import { fileURLToPath } from 'node:url';

const [port = '8090', node = 'http://127.0.0.1:8080'] = process.argv.slice(2);
const DIST = fileURLToPath(new URL('../dist', import.meta.url));
const KINDS = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
  '.png': 'image/png',
  '.webmanifest': 'application/json',
};
const OF_NODE = /^\/(v2|l|files|media|video|session|oidc|connection|openapi\.json|metrics|livez|readyz)(\/|$)/;

/** The file that a node would answer with from its copy of the app. */
function fileFor({ method, headers, url }) {
  const path = normalize(new URL(url, node).pathname);
  if (method !== 'GET' || OF_NODE.test(path)) return null;
  if (path !== '/' && existsSync(join(DIST, path))) return join(DIST, path);
  return headers.accept?.includes('text/html') ? join(DIST, 'index.html') : null;
}

const pass = ({ method, url, headers }) => ask(new URL(url, node), { method, headers });

const server = createServer((request, response) => {
  const file = fileFor(request);
  if (file) {
    response.writeHead(200, {
      'content-type': KINDS[extname(file)] ?? 'application/octet-stream',
      'cache-control': 'no-cache',
    });
    return response.end(readFileSync(file));
  }
  const passed = pass(request);
  passed.on('error', (error) => response.writeHead(502).end(String(error)));
  passed.on('response', (answer) => {
    response.writeHead(answer.statusCode, answer.headers);
    answer.pipe(response);
  });
  request.pipe(passed);
});

server.on('upgrade', (request, socket) => {
  const passed = pass(request);
  const end = () => socket.destroy();
  passed.on('error', end).on('response', end);
  passed.on('upgrade', ({ rawHeaders }, upgraded) => {
    const lines = rawHeaders.map((it, at) => it + (at % 2 ? '\r\n' : ': ')).join('');
    socket.write(`HTTP/1.1 101 Switching Protocols\r\n${lines}\r\n`);
    socket.pipe(upgraded).pipe(socket);
    upgraded.on('error', end);
    socket.on('error', () => upgraded.destroy());
  });
  passed.end();
});

server.listen(Number(port), '127.0.0.1', () => console.log(`http://127.0.0.1:${server.address().port}`));
