// Uploads a file with the tus client of others, unchanged, and says how far it is: one object of JSON a line.
//
// node upload.mjs MODULES URL TOKEN MEBIBYTES

import { createHash, randomBytes } from 'node:crypto';
import { createRequire } from 'node:module';

const [modules, url, token, mebibytes] = process.argv.slice(2);
const { Upload } = createRequire(`${modules}/`)('tus-js-client');
const say = (what) => process.stdout.write(`${JSON.stringify(what)}\n`);
const digest = (bytes) => createHash('sha256').update(bytes).digest('hex');

const headers = { authorization: `Bearer ${token}` };
const content = randomBytes(Number(mebibytes) << 20);

const read = async (path) => {
  const response = await fetch(`${url}${path}`, { headers });
  if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
  return response;
};

// Its bytes can be read once it was processed.
const compare = async (file) => {
  for (let attempt = 0; attempt < 100; attempt += 1) {
    const view = await (await read(`/v2/me/files/${file}`)).json();
    if (view.state === 'ready') {
      const bytes = Buffer.from(await (await read(`/media/${view.owner}/${file}/original`)).arrayBuffer());
      return { file: view.name, bytes: view.bytes, same: digest(bytes) === digest(content) };
    }
    await new Promise((next) => setTimeout(next, 100));
  }
  throw new Error('the file is still not processed');
};

const upload = new Upload(content, {
  endpoint: `${url}/files/tus`,
  headers,
  chunkSize: 2 << 20,
  retryDelays: [100, 200, 400, 800, 1600, 3000, 3000],
  metadata: { filename: 'ü.bin', filetype: 'application/octet-stream' },
  onError: (error) => say({ error: String(error) }),
  onChunkComplete: (_size, sent) => say({ sent }),
  onSuccess: () => compare(upload.url.split('/').pop()).then(say, (error) => say({ error: String(error) })),
});
upload.start();
// The test that has started it has ended.
process.stdin.on('end', () => process.exit(0)).resume();
