// Installs the packed SDK into a new project outside the checkout.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const SDK = fileURLToPath(new URL('..', import.meta.url));
export const MODULES = join(SDK, '../web/node_modules');

const dependenciesOf = (folder) =>
  Object.keys(JSON.parse(readFileSync(join(folder, 'package.json'))).dependencies ?? {});

/** Returns the folder of the project, which is removed when the process ends. */
export function install() {
  if (!existsSync(join(SDK, 'dist/browser.js'))) throw new Error('The SDK is not built: run ./dev web');
  const cwd = mkdtempSync(join(tmpdir(), 'roost-sdk-'));
  process.on('exit', () => rmSync(cwd, { recursive: true }));
  const flags = [
    '--offline',
    '--ignore-scripts',
    '--no-audit',
    '--no-update-notifier',
    '--loglevel=error',
    '--cache=cache',
  ];
  const npm = (...words) => execFileSync('npm', [...words, ...flags], { cwd });
  writeFileSync(join(cwd, 'package.json'), '{"private": true, "type": "module"}');
  npm('pack', '--ignore-scripts', SDK);
  // The declared dependencies come from the checkout's copies, so the test needs no registry.
  const needed = new Set(dependenciesOf(SDK));
  for (const name of needed) {
    execFileSync('tar', ['-cf', `${name.replace(/\W/g, '_')}.tar`, '-C', join(MODULES, name), '.'], { cwd });
    for (const it of dependenciesOf(join(MODULES, name))) needed.add(it);
  }
  npm('install', ...readdirSync(cwd).filter((it) => /\.(tar|tgz)$/.test(it)));
  return cwd;
}
