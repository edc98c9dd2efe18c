#!/usr/bin/env node
// Measures the workflows of node/roost/examples/steps.rs on three nodes, and compares them with Restate's.

import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { type Cluster, post, RESTATE_VERSION, Scratch, startRestate, startRoost } from './clusters.mts';

const USAGE = `usage: node/tools/bench/workflows/run.mts PROGRAM [MODE...] [OPTION...]      needs Linux, wrk and npm

PROGRAM is the result of \`cargo build --release --package roost --example steps\`. Each mode gets a new cluster. By default all run:
  compare  runs of three activities and of three calls, in turn with Restate ${RESTATE_VERSION}, at 64 clients and at one
  replay   what 1,000 steps in the journal add to the latency of a signal
  sleep    the memory of sleeping runs, and the CPU time of the idle nodes

  --rounds 3 --seconds 12 --warm-up 5  of each case of compare
  --only roost|restate                 compare starts only this one
  --partitions 24                      of Restate; this is its default
  --runs 1000000                       sleep starts at least so many
  --port 22000                         the first of 13 ports`;

const CLIENTS = 64;
const TICK_MS = 1000 / Number(execFileSync('getconf', ['CLK_TCK']));

type Options = ReturnType<typeof readOptions>;

/** A request that starts a run, and the response that it must get. */
type Start = { workflow: string; body: object; status: number; reply: string };

/** Loads the nodes in turn, and prints the medians of the rounds. */
async function compare(scratch: Scratch, options: Options) {
  const clusters: Cluster[] = [];
  if (options.only !== 'restate') clusters.push(await startRoost(scratch, options.program, options.port));
  if (options.only !== 'roost') clusters.push(await startRestate(scratch, options.partitions, options.port + 3));

  for (const workflow of ['activities', 'calls']) {
    const start = { workflow, body: { steps: 3 }, status: 200, reply: '3' };
    for (const cluster of clusters) {
      await load(scratch, cluster, start, CLIENTS, options.warmUp);
      await drain(cluster, start);
    }
    for (const clients of [CLIENTS, 1]) {
      console.log(`\nthree ${workflow}, ${clients} in flight`);
      const rounds: Figures[][] = clusters.map(() => []);
      for (let round = 1; round <= options.rounds; round++) {
        for (const [index, cluster] of clusters.entries()) {
          const others = clusters.filter((it) => it !== cluster).flatMap((it) => [...it.servers, ...it.handlers]);
          const figures = await measure(cluster, others, () => load(scratch, cluster, start, clients, options.seconds));
          await drain(cluster, start);
          rounds[index].push(figures);
          printFigures(`round ${round}`, cluster, figures);
        }
      }

      const medians = rounds.map(medianFigures);
      for (const [index, cluster] of clusters.entries()) printFigures('median', cluster, medians[index]);
      if (medians.length === 2) printRatios(medians[0], medians[1]);
    }
  }
}

/** Signals a run of 1,000 steps and one of none, in turn. A signal is answered after the replay that it causes. */
async function replay(scratch: Scratch, options: Options) {
  // Several pairs, because the latency also depends on which node leads the shard of a run.
  const [pairs, steps, signals] = [3, 1000, 90];
  const { ports } = await startRoost(scratch, options.program, options.port);
  const runs = Array.from({ length: 2 * pairs }, (_, index) => ({ key: `run-${index}`, steps: index % 2 ? 0 : steps }));
  for (const { key, steps } of runs) {
    await post(ports[0], `/listeners/${key}`, { steps }, 202);
    await scratch.retry(async () => {
      const count = Number(await post(ports[0], `/counters/${key}`, { amount: 0 }));
      if (count !== steps) throw new Error(`${key} has made ${count} of ${steps} calls`);
    });
  }

  const [long, fresh]: number[][] = [[], []];
  for (let signal = 0; signal < signals; signal++) {
    for (const { key, steps } of runs) {
      const sentAt = performance.now();
      await post(ports[signal % ports.length], `/listeners/${key}/nudges`, { is_last: false }, 204);
      (steps ? long : fresh).push(performance.now() - sentAt);
    }
  }

  // A parked run takes signals too. Only the result shows that the function has seen them.
  for (const { key, steps } of runs) {
    await post(ports[0], `/listeners/${key}/nudges`, { is_last: true }, 204);
    const taken = await scratch.retry(() => post(ports[0], `/listeners/${key}`, { steps }));
    if (Number(taken) !== signals) throw new Error(`${key} has taken ${taken} of ${signals} signals`);
  }
  const [after, without] = [quantile(long, 0.5), quantile(fresh, 0.5)];
  console.log(`\nmedian of ${long.length} signals: ${fixed(after)} ms after ${steps} steps, ${fixed(without)} ms after none`);
  console.log(`replay of ${steps} steps: ${fixed(after - without)} ms`);
}

/** Starts runs that sleep for a day. */
async function sleepers(scratch: Scratch, options: Options) {
  const cluster = await startRoost(scratch, options.program, options.port);
  const start = { workflow: 'sleepers', body: { seconds: 86_400 }, status: 202, reply: '{"status":"running"}' };
  const sample = (runs: number) => ({ runs, nodes: cluster.servers.map(anonymousBytes) });
  const idlePercent = async () => {
    await sleep(5000);
    const before = cpuMs(cluster.servers);
    await sleep(10_000);
    return fixed((cpuMs(cluster.servers) - before) / 100);
  };

  const idleBefore = await idlePercent();
  const samples = [sample(0)];
  let runs = 0;
  console.log();
  while (runs < options.runs) {
    runs += (await load(scratch, cluster, start, CLIENTS, 10)).latencies.length;
    samples.push(sample(runs));
    console.log(`${runs} sleeping runs; anonymous memory of the nodes: ${samples.at(-1)?.nodes.map((it) => Math.round(it / 2 ** 20)).join(', ')} MiB`);
  }
  const loaded = sample(runs);
  const idleAfter = await idlePercent();

  const growth = (from: typeof loaded, to: typeof loaded) => {
    const nodes = to.nodes.map((bytes, index) => Math.round((bytes - from.nodes[index]) / (to.runs - from.runs)));
    return `${sum(nodes)} bytes (${nodes.join(' + ')})`;
  };
  console.log(`memory per run, when idle: ${growth(samples[0], sample(runs))}`);
  // Caches and write buffers have a limit, and fill first.
  console.log(`memory per run of the second half, under load: ${growth(samples[(samples.length - 1) >> 1], loaded)}`);
  console.log(`idle CPU of all nodes over 10 s: ${idleAfter} % of one core; ${idleBefore} % before these runs`);
}

/** Starts runs with fresh keys. A single client spends a third of the time on each node. `work` is in runs, with the parts of open ones. */
async function load(scratch: Scratch, cluster: Cluster, start: Start, clients: number, seconds: number) {
  const turns = clients === 1 ? cluster.ports.map((it) => [it]) : [cluster.ports];
  const each = Math.ceil(seconds / turns.length);
  const results: { duration: number; spans: number; latencies: number[] }[] = [];
  for (const ports of turns) {
    const path = cluster.path(start.workflow, `${randomUUID().slice(0, 13)}-KEY`);
    const flags = [`-t${clients}`, `-c${clients}`, `-d${each}s`, '--timeout=60s', '-s', join(import.meta.dirname, 'load.lua')];
    const args = [path, JSON.stringify(start.body), start.status, start.reply, ...ports].map(String);
    const status = await scratch.start('wrk', 'wrk', [...flags, `http://127.0.0.1:${ports[0]}`, '--', ...args]).ended;
    const output = scratch.log('wrk').trim();
    if (status !== 0) throw new Error(`the load on ${cluster.name} has failed: ${output}`);
    results.push(JSON.parse(output.slice(output.lastIndexOf('\n') + 1)));
  }
  const latencies = results.flatMap((it) => it.latencies);
  // Each client counts until its last response. Otherwise the runs that are open at the end would count against the slower system.
  const rate = (1000 * clients * latencies.length) / sum(results.map((it) => it.spans));
  return { latencies, rate, work: (rate * sum(results.map((it) => it.duration))) / 1000 };
}

/** Waits for the runs that a load has left open: these later ones end at about the same time. */
async function drain(cluster: Cluster, start: Start) {
  await Promise.all(cluster.ports.map((it) => post(it, cluster.path(start.workflow, randomUUID()), start.body)));
  await sleep(1000);
}

type Figures = Awaited<ReturnType<typeof measure>>;

/** `others` are the processes of the cluster that is not under load. */
async function measure(cluster: Cluster, others: number[], run: () => ReturnType<typeof load>) {
  const groups = [cluster.servers, cluster.handlers, others];
  const [before, startedAt] = [groups.map(cpuMs), performance.now()];
  const { latencies, rate, work } = await run();
  const [servers, handler, other] = groups.map((it, index) => cpuMs(it) - before[index]);
  if (latencies.length === 0) throw new Error(`${cluster.name} has finished no run: raise --seconds`);
  return {
    rate,
    p50: quantile(latencies, 0.5),
    p99: quantile(latencies, 0.99),
    serversMs: servers / work,
    handlerMs: handler / work,
    otherPercent: (100 * other) / (performance.now() - startedAt),
  };
}

function medianFigures(rounds: Figures[]) {
  const median = { ...rounds[0] };
  for (const name of Object.keys(median) as (keyof Figures)[]) median[name] = quantile(rounds.map((it) => it[name]), 0.5);
  return median;
}

function printFigures(label: string, cluster: Cluster, it: Figures) {
  const cell = (value: number) => fixed(value).padStart(7);
  console.log(
    `  ${label.padEnd(8)} ${cluster.name.padEnd(7)} ${it.rate.toFixed(1).padStart(7)} runs/s  p50 ${cell(it.p50)} ms  p99 ${cell(it.p99)} ms` +
      `  CPU per run: servers ${cell(it.serversMs)} ms, handler ${cell(it.handlerMs)} ms  other cluster: ${it.otherPercent.toFixed(0)} % of a core`,
  );
}

function printRatios(roost: Figures, restate: Figures) {
  const ratio = (name: keyof Figures) => fixed(roost[name] / restate[name]);
  const total = restate.serversMs + restate.handlerMs;
  const share = (of: number) => `${((100 * restate.handlerMs) / of).toFixed(0)} %`;
  console.log(`  roost / Restate: rate ${ratio('rate')}, p50 ${ratio('p50')}, p99 ${ratio('p99')}, CPU per run ${fixed(roost.serversMs / total)}`);
  console.log(`  the handler's process is ${share(total)} of Restate's CPU time, and ${share(total - roost.serversMs)} of the difference`);
}

/** User and system time of processes, with all their threads. */
function cpuMs(pids: number[]) {
  const ticks = (pid: number) => {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return Number(fields[11]) + Number(fields[12]);
  };
  return TICK_MS * sum(pids.map(ticks));
}

const anonymousBytes = (pid: number) => 1024 * Number(readFileSync(`/proc/${pid}/status`, 'utf8').match(/^RssAnon:\s*(\d+)/m)?.[1]);
const sum = (values: number[]) => values.reduce((total, it) => total + it, 0);
const fixed = (value: number) => value.toFixed(2);

/** Interpolates, so that the median of two rounds is their mean. */
function quantile(values: number[], share: number) {
  const [sorted, at] = [values.toSorted((a, b) => a - b), share * (values.length - 1)];
  return sorted[Math.floor(at)] * (1 - (at % 1)) + sorted[Math.ceil(at)] * (at % 1);
}

const MODES = new Map(Object.entries({ compare, replay, sleep: sleepers }));

function readOptions() {
  const defaults = { rounds: '3', seconds: '12', 'warm-up': '5', only: '', partitions: '24', runs: '1000000', port: '22000' };
  const options = Object.fromEntries(Object.entries(defaults).map(([name, it]) => [name, { type: 'string' as const, default: it }]));
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const [program, ...modes] = positionals;
  if (!program || !modes.every((it) => MODES.has(it)) || !['', 'roost', 'restate'].includes(`${values.only}`)) throw new Error(USAGE);
  const count = (name: keyof typeof defaults) => {
    if (!/^[1-9]\d*$/.test(`${values[name]}`)) throw new Error(`--${name} takes a whole number above 0`);
    return Number(values[name]);
  };
  return {
    program: resolve(program),
    modes: modes.length > 0 ? modes : [...MODES.keys()],
    only: values.only,
    rounds: count('rounds'),
    seconds: count('seconds'),
    warmUp: count('warm-up'),
    partitions: count('partitions'),
    runs: count('runs'),
    port: count('port'),
  };
}

try {
  const options = readOptions();
  const interrupted = new Promise((_, reject) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => reject(new Error(`stopped by ${signal}`)));
    process.stdout.on('error', reject);
  });
  for (const mode of options.modes) {
    await using scratch = new Scratch();
    await Promise.race([MODES.get(mode)?.(scratch, options), interrupted]);
  }
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exit(1);
}
