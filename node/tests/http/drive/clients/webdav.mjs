// Uses a drive with npm's webdav. Usage: webdav.mjs NODE_MODULES URL NAME PASSWORD
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';

const [modules, url, username, password] = process.argv.slice(2);
const { createClient } = await import(createRequire(`${modules}/`).resolve('webdav'));
const client = createClient(`${url}/dav`, { username, password });

await client.createDirectory('/a/한 b', { recursive: true });
await client.putFileContents('/a/한 b/c.txt', 'one');
assert.deepEqual(await client.getQuota(), { used: 3, available: 10 * 2 ** 30 - 3 });
await client.copyFile('/a', '/copy');
const found = await client.getDirectoryContents('/copy', { deep: true });
assert.deepEqual(found.map((it) => it.filename), ['/copy/한 b', '/copy/한 b/c.txt']);
assert.equal(await client.getFileContents('/copy/한 b/c.txt', { format: 'text' }), 'one');
assert.equal(await client.exists('/a/Icon\r'), false);
