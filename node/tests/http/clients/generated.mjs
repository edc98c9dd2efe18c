// Generates types with openapi-typescript, and repeats the reads of generated.py with openapi-fetch. The compiler
// checks each call, and each reply that was recorded, against those types.
//
// node generated.mjs MODULES URL, in a folder with openapi.json and reads.json
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';

const [modules, url] = process.argv.slice(2);
const json = JSON.stringify;

function run(line) {
  const env = { ...process.env, REDOCLY_TELEMETRY: 'off' };
  const { status, stdout, stderr } = spawnSync(process.execPath, line.split(' '), { encoding: 'utf8', env });
  assert(status === 0 && !stderr && !stdout.includes('⚠'), stdout + stderr);
}

const calls = JSON.parse(readFileSync('reads.json', 'utf8')).map(({ path, params, headers, status, reply }) => {
  const options = { params, headers, redirect: 'manual', parseAs: reply ? 'json' : 'text' };
  return `{
    const { data, response } = await client.GET('${path}', ${json(options)});
    if (${status === 200} ? !response.ok : response.status === 500) throw new Error('${path}: ' + response.status);
    ${reply ? `const recorded: paths['${path}']['get']['responses'][200]['content']['application/json'] = ${json(reply)};` : ''}
  }`;
});
const program = `import createClient from 'openapi-fetch';
import type { paths } from './schema.mjs';
const client = createClient<paths>({ baseUrl: '${url}' });
${calls.join('\n')}`;

symlinkSync(modules, 'node_modules');
writeFileSync('reads.mts', program);
run('node_modules/openapi-typescript/bin/cli.js openapi.json --output schema.mts');
run('node_modules/typescript/bin/tsc --strict --skipLibCheck --module nodenext --target es2022 reads.mts');
run('reads.mjs');
