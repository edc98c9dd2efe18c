// Builds the package into dist/: modules with their types, and one bundle for pages without a bundler.
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

process.chdir(fileURLToPath(new URL('.', import.meta.url)));
// The web app's lock file pins the packages of both, and the app must get the same copy of the signals.
if (!existsSync('node_modules')) symlinkSync('../web/node_modules', 'node_modules');
const { build } = await import('esbuild');

rmSync('dist', { recursive: true, force: true });
if (spawnSync('node_modules/.bin/tsc', { stdio: 'inherit' }).status !== 0) process.exit(1);
cpSync('src/schema.d.ts', 'dist/schema.d.ts');
cpSync('../../LICENSE', 'dist/LICENSE');

const BUNDLED = ['@preact/signals-core', 'centrifuge', 'events'];
const licences = BUNDLED.map((it) => `/*! ${it}\n${readFileSync(`node_modules/${it}/LICENSE`)}*/`);
await build({
  entryPoints: ['dist/index.js'],
  outfile: 'dist/browser.js',
  bundle: true,
  minify: true,
  format: 'esm',
  target: 'es2022',
  footer: { js: licences.join('\n') },
});
