// Sets flags in roost and in flagd's own evaluator, and lists where their results differ. Usage: flagd.mjs NODE_MODULES
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

const { FlagdCore } = createRequire(`${process.argv[2]}/`)('@openfeature/flagd-core');

const [age, email, groups, version] = ['user.age', 'email', 'groups', 'version'].map((path) => ({ var: path }));
const isStaff = { '==': [{ var: '' }, 'staff'] };
const targetings = [
  {},
  ...['==', '===', '!=', '!==', '<', '<=', '>', '>='].map((it) => ({ [it]: [age, 18] })),
  ...['=', '!=', '<', '>=', '^', '~'].map((it) => ({ sem_ver: [version, it, '1.10.0-rc.9'] })),
  // The oracle takes `all` of a missing list for true, though that of an empty one is false.
  { all: [{ var: ['groups', []] }, isStaff] },
  ...['none', 'some'].map((it) => ({ [it]: [groups, isStaff] })),
  ...['+', '-', '*', '/', '%'].map((it) => ({ '>': [{ [it]: [age, 4] }, 4] })),
  { '<': [7, age, 30] },
  { '==': [email, 'ann@example.com'] },
  { starts_with: [email, 'ann'] },
  { if: [{ ends_with: [email, '@example.com'] }, 'a', { in: ['staff', groups] }, 'b'] },
  { or: [{ and: [{ in: ['@', email] }, { '!': { var: 'groups.1' } }] }, { var: ['variant', 'b'] }] },
  { if: [{ missing_some: [2, ['email', 'groups', 'variant']] }, 'a', { '!!': [{ missing: ['variant'] }] }] },
  { substr: [{ cat: ['b', { var: ['email', 'ab'] }] }, 1, 1] },
  { in: [true, { map: [{ merge: [{ filter: [groups, isStaff] }, 'x'] }, isStaff] }] },
  { '==': [{ reduce: [groups, { '+': [{ var: 'accumulator' }, 1] }, 0] }, { max: [1, { min: [2, 3] }] }] },
  { '>': [{ var: '$flagd.timestamp' }, 1_700_000_000] },
  { fractional: [{ cat: [{ var: '$flagd.flagKey' }, email] }, ['a'], ['b']] },
  { fractional: [['a', 9], ['b', 491], ['true', 500]] },
];
const contexts = [
  {},
  { user: { age: 18 }, email: 'ann@example.com', groups: ['staff'], version: '1.10.0-rc.10' },
  { user: { age: '18' }, email: 'bo@example.org', groups: ['new', 'staff'], version: 'v1.9.3', variant: 'a' },
  { user: { age: 7.5 }, email: 'cy', groups: [], version: '1.10', variant: 'unknown' },
  { user: { age: 'old' }, groups: ['new'], version: '1.10.0-rc.9+build' },
  ...[2, '1.2.3.4', '01.2.3', '1.10.0-rc', '1.10.0-7'].map((it) => ({ version: it })),
  ...Array.from({ length: 120 }, (_, it) => ({ targetingKey: `user-${it ** 2}` })),
];
const variants = { a: 'a', b: 'b', false: 'false', true: 'true', usual: 'usual' };
const flag = (targeting, state = 'ENABLED') => ({ state, variants, defaultVariant: 'usual', targeting });
const flags = { off: flag({}, 'DISABLED'), ...Object.fromEntries(targetings.map((it, at) => [`f${at}`, flag(it)])) };
const oracle = new FlagdCore();
oracle.setConfigurations(JSON.stringify({ flags }));
const brief = ({ value, reason, errorCode }) => errorCode ?? `${value} ${reason}`;

for await (const line of createInterface({ input: process.stdin })) {
  const { baseUrl, token } = JSON.parse(line);
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const send = async (method, path, body) => {
    const response = await fetch(baseUrl + path, { method, headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(await response.text());
    return response.json();
  };
  const common = { default_variant: 'usual', variants: Object.keys(variants).map((name) => ({ name, value: name })) };
  for (const [key, { state, targeting }] of Object.entries(flags)) {
    await send('PUT', `/v2/operator/flags/${key}`, { ...common, targeting, is_disabled: state === 'DISABLED' });
  }
  const differences = [];
  for (const context of contexts) {
    const all = await send('POST', '/ofrep/v1/evaluate/flags', { context });
    for (const [key, { targeting }] of Object.entries(flags)) {
      const ours = brief(all.flags.find((it) => it.key === key));
      const theirs = brief(oracle.resolveStringEvaluation(key, undefined, context));
      if (ours !== theirs) differences.push({ targeting, context, ours, theirs });
    }
  }
  console.log(JSON.stringify(differences.slice(0, 20)));
}
