// Temporary clusters of roost and of Restate, of three nodes each, on the loopback interface.

import { type ChildProcess, execFileSync, type SpawnOptions, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

export const RESTATE_VERSION = '1.8.1';
const SDK_VERSION = '1.18.4';
const START_MS_MAX = 120_000;

export interface Cluster {
  name: 'roost' | 'Restate';
  ports: number[];
  /** The process ids of the nodes. */
  servers: number[];
  /** The ids of other processes that run the workflows. */
  handlers: number[];
  /** The path that starts a run. */
  path(workflow: string, key: string): string;
}

/** Processes and their data, which end together. */
export class Scratch {
  readonly folder = mkdtempSync(join(tmpdir(), 'roost-workflows-'));
  readonly #children: { name: string; child: ChildProcess; ended: Promise<number | null> }[] = [];
  #isEnding = false;

  /** Starts a process whose output goes to the log of that name. */
  start(name: string, program: string, args: string[], options: SpawnOptions = {}) {
    // An interrupted mode goes on until the program exits.
    if (this.#isEnding) throw new Error('the benchmark is ending');
    const log = openSync(join(this.folder, `${name}.log`), 'w');
    const child = spawn(program, args, { ...options, stdio: ['ignore', log, log] });
    child.on('error', (error) => writeFileSync(join(this.folder, `${name}.log`), error.message));
    closeSync(log);
    const ended = new Promise<number | null>((resolve) => child.on('close', resolve));
    this.#children.push({ name, child, ended });
    return { pid: child.pid ?? 0, ended };
  }

  log(name: string) {
    return readFileSync(join(this.folder, `${name}.log`), 'utf8');
  }

  /** Repeats an attempt until it succeeds, a process has failed, or the time for a start is over. */
  async retry<T>(attempt: () => T | Promise<T>): Promise<T> {
    for (const deadline = Date.now() + START_MS_MAX; ; await sleep(250)) {
      const failed = this.#children.find((it) => it.child.exitCode || it.child.signalCode);
      if (failed) throw new Error(`${failed.name} has ended: ${this.log(failed.name).slice(-2000)}`);
      try {
        return await attempt();
      } catch (error) {
        if (Date.now() > deadline) throw error;
      }
    }
  }

  async [Symbol.asyncDispose]() {
    this.#isEnding = true;
    // `dev` has to stop its nodes. The others have no children, and their data is dropped.
    for (const { name, child } of this.#children) child.kill(name === 'roost' ? 'SIGTERM' : 'SIGKILL');
    await Promise.all(this.#children.map((it) => it.ended));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Posts JSON, and returns the body of the response, which must have that status. */
export async function post(port: number, path: string, body: unknown, status = 200) {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(30_000),
  });
  const text = await response.text();
  if (response.status !== status) throw new Error(`POST ${path} on port ${port}: ${response.status} ${text}`);
  return text;
}

/** Uses three ports from `port`. */
export async function startRoost(scratch: Scratch, program: string, port: number): Promise<Cluster> {
  // `dev` lacks the safe defaults of `node`, of which the backups take time.
  const env = { ROOST_SAFETY: '{defaults = true}', ...process.env };
  const args = ['dev', '--listen', `127.0.0.1:${port}`, '--data', join(scratch.folder, 'roost')];
  scratch.start('roost', program, args, { env });
  const servers = await scratch.retry(() => {
    const nodes = [...scratch.log('roost').matchAll(/^ {2}n\d: .*, process (\d+),/gm)];
    if (nodes.length !== 3) throw new Error(`roost has not started: ${scratch.log('roost')}`);
    return nodes.map((it) => Number(it[1]));
  });
  const path = (workflow: string, key: string) => `/${workflow}/${key}`;
  return ready(scratch, { name: 'roost', ports: [port, port + 1, port + 2], servers, handlers: [], path });
}

/** Uses ten ports from `port`. As in roost, a write is acknowledged once two nodes have synced it. */
export async function startRestate(scratch: Scratch, partitions: number, port: number): Promise<Cluster> {
  const { packages, server } = installRestate();
  const three = (first: number) => [first, first + 1, first + 2];
  const [ports, fabric, admin, handlerPort] = [three(port), three(port + 3), three(port + 6), port + 9];
  const servers = ports.map((ingress, index) => {
    const file = join(scratch.folder, `restate${index}.toml`);
    const settings = `
      node-name = "restate${index}"
      auto-provision = ${index === 0}
      default-num-partitions = ${partitions}
      default-replication = 2
      disable-telemetry = true
      log-filter = "warn"
      listen-mode = "tcp"
      bind-ip = "127.0.0.1"
      advertised-host = "127.0.0.1"
      bind-address = "127.0.0.1:${fabric[index]}"
      advertised-address = "http://127.0.0.1:${fabric[index]}"
      admin.bind-address = "127.0.0.1:${admin[index]}"
      ingress.bind-address = "127.0.0.1:${ingress}"
      metadata-client.addresses = ${JSON.stringify(fabric.map((it) => `http://127.0.0.1:${it}`))}`;
    writeFileSync(file, settings);
    // Inherited variables would override the file.
    const options = { env: { DO_NOT_TRACK: '1' } };
    return scratch.start(`restate${index}`, server, ['--config-file', file, '--base-dir', scratch.folder], options).pid;
  });

  // As text, so that its import is resolved in the folder of the packages.
  const source = readFileSync(join(import.meta.dirname, 'restate.mjs'), 'utf8');
  const handler = scratch.start('handler', process.execPath, ['--input-type=module', '--eval', source, `${handlerPort}`], {
    cwd: packages,
    env: { NODE_ENV: 'production', RESTATE_LOGGING: 'ERROR' },
  });
  await scratch.retry(() => post(admin[0], '/deployments', { uri: `http://127.0.0.1:${handlerPort}` }, 201));
  const path = (workflow: string, key: string) => `/${workflow}/${key}/run`;
  return ready(scratch, { name: 'Restate', ports, servers, handlers: [handler.pid], path });
}

function installRestate() {
  const cache = process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache');
  const packages = join(cache, 'roost-bench', `restate-${RESTATE_VERSION}-${SDK_VERSION}`);
  const server = join(packages, `node_modules/@restatedev/restate-server-linux-${process.arch}/bin/restate-server`);
  if (!existsSync(server)) {
    const names = [`@restatedev/restate-server@${RESTATE_VERSION}`, `@restatedev/restate-sdk@${SDK_VERSION}`];
    // The script of a dependency would report the installation.
    const flags = ['--prefix', packages, '--ignore-scripts', '--no-audit', '--no-fund', '--no-update-notifier'];
    execFileSync('npm', ['install', ...flags, ...names], { stdio: ['ignore', 2, 2] });
  }
  return { packages, server };
}

/** Waits until each node finishes enough runs to have reached every shard or partition, in all likelihood. */
async function ready(scratch: Scratch, cluster: Cluster) {
  for (const port of cluster.ports) {
    const run = () => post(port, cluster.path('calls', randomUUID()), { steps: 1 });
    await scratch.retry(() => Promise.all(Array.from({ length: 48 }, run)));
  }
  return cluster;
}
