// Checks rules of the app that need no browser. `npm test` runs it.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

/** What a module of src/ exports. */
async function load(path) {
  const entryPoints = [fileURLToPath(new URL(`../src/${path}`, import.meta.url))];
  const { outputFiles } = await build({ entryPoints, bundle: true, format: 'esm', write: false });
  return import(`data:text/javascript,${encodeURIComponent(outputFiles[0].text)}`);
}
const { addressOf, sourcesOf } = await load('pictures/address.ts');
const { decode } = await load('pictures/blurhash.ts');
const { clock, positionFor, previewAt } = await load('videos/time.ts');
const { commandOf, speedAfter } = await load('videos/keys.ts');
const { rowsOf, runningTasks } = await load('console/tasks.ts');
const { trafficOf } = await load('console/gateway/traffic.ts');
const { endsSoon, movedTo } = await load('videos/address.ts');
const { labelOf, marksOf } = await load('posts/markup.ts');
const { contained, isolated } = await load('userText.ts');
const posts = await load('posts/rules.ts');
const chat = await load('chat/rules.ts');
const drive = await load('drive/rules.ts');
const search = await load('search/rules.ts');
const { blocksOf, marksOutsideCode, unformatted } = await load('chat/format.ts');
const { previewedLink } = await load('previews/rules.ts');

test('links, mentions and tags are found as the server finds them', () => {
  const cases = readFileSync(new URL('../../../actors/social/src/posts/markup/cases.txt', import.meta.url), 'utf8');
  for (const escaped of cases.split('\n').filter((it) => !it.startsWith('//'))) {
    const line = escaped.replace(/\\u\{(\w+)\}/g, (_, code) => String.fromCodePoint(Number.parseInt(code, 16)));
    const text = line.replace(/⟦|(→[^⟧]*)?⟧/g, '');
    const annotated = marksOf(text).reduceRight((all, { kind, start, end, value }) => {
      const written = text.slice(start, end);
      const name = kind === 'link' || written.endsWith(value) ? '' : `→${value}`;
      return `${all.slice(0, start)}⟦${written}${name}⟧${all.slice(end)}`;
    }, text);
    assert.equal(annotated, line);
  }
  assert.equal(marksOf('www.example.org')[0].value, 'https://www.example.org');
});

test('a link is called by its whole host and the start of its path', () => {
  const cases = [
    ['https://www.example.org/', 'example.org'],
    ['https://example.org/2024/05/a-very-long-title?from=feed', 'example.org/2024/05/a-very-long-tit…'],
    ['https://bank.example.a-very-long-name.example.org/a', 'bank.example.a-very-long-name.example.org/a'],
    ['https://bank.example@example.org/@ann', 'example.org/@ann'],
    ['https://example.org/%EA%B9%8C%EC%B9%98', 'example.org/까치'],
    ['https://example.org/a%20%E2%80%AEb', 'example.org/a%20%E2%80%AEb'],
    ['https://example.org/100%', 'example.org/100%'],
  ];
  for (const [address, expected] of cases) assert.equal(labelOf(address), expected);
});

test('direction marks and accents stay within their text', () => {
  const accents = (count) => '\u0301'.repeat(count);
  for (const text of ['Ann', 'Việt', 'בְּרֵאשִׁ֖ית', 'सुप्रभात', 'น้ำที่', '👩‍❤️‍👩', '\u2067a\u2069'])
    assert.equal(contained(text), text);
  assert.equal(contained(`a${accents(200)}b`), `a${accents(4)}b`);
  assert.equal(contained(`a${'\u0301\u200D'.repeat(200)}b`), `a${'\u0301\u200D'.repeat(4)}b`);
  const cases = [
    ['Ann', 'Ann'],
    ['نور', '\u2068نور\u2069'],
    ['\u202Eann', '\u2068\u202Eann\u2069'],
    ['\u2069\u202Eann', '\u2068\u202Eann\u2069'],
    ['\u2067\u2067ann', '\u2068\u2067\u2067ann\u2069\u2069\u2069'],
    ['a\u2029\n\u202Eb', '\u2068a  \u202Eb\u2069'],
  ];
  for (const [text, expected] of cases) assert.equal(isolated(text), expected);
});

test('a browser chooses between the sizes that a picture has', () => {
  const cases = [
    [20, 'small 20w'],
    [400, 'small 400w'],
    [401, 'small 400w, medium 401w'],
    [1_600, 'small 400w, medium 800w, large 1600w'],
    [4_000, 'small 400w, medium 800w, large 1600w, original 4000w'],
  ];
  for (const [width, expected] of cases) {
    const sources = sourcesOf('ann', { file: 'f', width });
    assert.equal(sources.replaceAll('/media/ann/f/', ''), expected);
  }
  assert.equal(addressOf('ann', 'f', 'avatar'), '/media/ann/f/avatar');
});

// Pixels as the package `blurhash` 2.0.5 decodes them.
test('blurred previews are decoded', () => {
  const pixelsOf = (hash) => [...decode(hash, 32, 32).slice(0, 8)];
  assert.deepEqual(pixelsOf('LEHV6nWB2yk8pyo0adR*.7kCMdnj'), [135, 164, 177, 255, 135, 164, 177, 255]);
  assert.deepEqual(pixelsOf('LGF5]+Yk^6#M@-5c,1J5@[or[Q6.'), [176, 118, 163, 255, 176, 118, 164, 255]);
  assert.deepEqual(pixelsOf('00OZZy'), [213, 30, 120, 255, 213, 30, 120, 255]);
});

test('what is no preview shows nothing', () => {
  for (const hash of ['', '0', 'LEHV6nWB2yk8', '00OZZy0']) assert.equal(decode(hash, 4, 4), null, hash);
});

test('times of videos are written as on clocks', () => {
  const cases = [
    [-1, '0:00'],
    [5.9, '0:05'],
    [65, '1:05'],
    [3_599, '59:59'],
    [3_723, '1:02:03'],
  ];
  for (const [seconds, expected] of cases) assert.equal(clock(seconds), expected);
});

test('a video begins where one has stopped, and at its beginning after the end', () => {
  const cases = [
    [12.3456, 60, 12_345],
    [55, 60, 55_000],
    [55.1, 60, 0],
    [60, 60, 0],
    [8.9, 10, 8_900], // A short one has a short end.
    [9.1, 10, 0],
  ];
  for (const [at, duration, expected] of cases) assert.equal(positionFor(at, duration), expected, at);
});

test('the picture for a time is found among the others', () => {
  const previews = { count: 7, columns: 3, width: 160, height: 90, period_ms: 2_000 };
  const cases = [
    [0, 0, 0],
    [1.9, 0, 0],
    [5, 320, 0],
    [6, 0, 90],
    [12, 0, 180],
    [99, 0, 180], // The last one, for what is behind it.
  ];
  for (const [at, x, y] of cases) assert.deepEqual(previewAt(previews, at), { x, y }, at);
});

test('keys do in the player what they do in others', () => {
  const pressed = (key, more = {}) => commandOf({ key, ctrlKey: false, metaKey: false, altKey: false, ...more });
  assert.deepEqual(pressed('K'), { do: 'toggle' });
  assert.deepEqual(pressed('ArrowLeft'), { do: 'skip', seconds: -5 });
  assert.deepEqual(pressed('7'), { do: 'jump', part: 0.7 });
  assert.equal(pressed('f', { ctrlKey: true }), null);
  assert.equal(pressed('Tab'), null);
});

test('speed has its limits', () => {
  const cases = [
    [1, 1, 1.25],
    [1, -1, 0.75],
    [2, 1, 2],
    [0.5, -1, 0.5],
  ];
  for (const [speed, steps, expected] of cases) assert.equal(speedAfter(speed, steps), expected);
});

test('parts of a video are loaded under its latest address', () => {
  const moved = movedTo('/video/v/9-new/', 'https://roost.example/video/v/5-old/v0/3.m4s');
  assert.equal(moved, 'https://roost.example/video/v/9-new/v0/3.m4s');
  const inMinutes = (minutes) => new Date(Date.now() + 60_000 * minutes).toISOString();
  assert.deepEqual([null, inMinutes(-1), inMinutes(0.5), inMinutes(2)].map(endsSoon), [true, true, true, false]);
});

test('tasks of a video are shown by rendition, with the node that runs them', () => {
  const job = (video, task, node) => ({
    payload: JSON.stringify({ owner: 'o', video, work: { task } }),
    stage: { running: { worker: { node } } },
  });
  const waits = { payload: JSON.stringify({ owner: 'o', video: 'v', work: 'delete' }), stage: 'ready' };
  const running = runningTasks([job('v', { encode: [0, 1] }, 3), job('other', { encode: [0, 2] }, 1), waits], 'v');
  const tasks = [
    { task: 'probe', state: 'done', node: 1 },
    { task: { encode: [0, 0] }, state: 'done', node: 2 },
    { task: { encode: [0, 1] }, state: 'enqueued', node: null },
    { task: { encode: [0, 2] }, state: 'enqueued' },
    { task: { sound: 1 }, state: 'waiting' },
  ];
  assert.deepEqual(rowsOf(tasks, running), [
    { subject: 'probe', number: 0, cells: [{ state: 'done', node: 1 }] },
    {
      subject: 'encode',
      number: 0,
      cells: [
        { state: 'done', node: 2 },
        { state: 'running', node: 3 },
        { state: 'enqueued', node: null },
      ],
    },
    { subject: 'sound', number: 1, cells: [{ state: 'waiting', node: null }] },
  ]);
});

test('reading a thread marks no message outside of it', () => {
  assert.equal(chat.readInThread(3, [1, 4, 5, 7]), 5);
  assert.equal(chat.readInThread(2, [1, 4, 5, 7]), 2);
});

test('admins manage lower roles, and only the owner gives roles', () => {
  const cases = [
    ['member', 'invited', ''],
    ['admin', 'admin', ''],
    ['admin', 'member', 'remove ban'],
    ['admin', 'banned', 'unban'],
    ['owner', 'invited', 'remove ban'],
    ['owner', 'admin', 'member owner remove ban'],
  ];
  for (const [own, role, expected] of cases) assert.equal(chat.memberActions(own, role).join(' '), expected);
});

test('formatting needs both of its signs, and leaves links and code as they are', () => {
  const show = (it) => {
    if (typeof it === 'string') return it;
    if (it.mark) return `link(${it.written})`;
    return it.code ? `block(${it.code})` : `${it.style ?? 'p'}(${it.spans.map(show).join('')})`;
  };
  const cases = [
    ['**a** *b* ~~c~~ `d`', 'p(strong(a) em(b) s(c) code(d))'],
    ['**a *b* `**` c**', 'p(strong(a em(b) code(**) c))'],
    ['**굵게**는', 'p(strong(굵게)는)'],
    ['2 * 3 * 4, a*b*c, **, *a', 'p(2 * 3 * 4, a*b*c, **, *a)'],
    ['*a\nb*', 'p(*a\nb*)'],
    ['**@ann** https://example.org/*a*/~~b~~/c', 'p(strong(link(@ann)) link(https://example.org/*a*/~~b~~/c))'],
    ['`@ann <b>`', 'p(code(@ann <b>))'],
    ['see\n```js\n*a*\n\n  b\n```\ndone', 'p(see)block(*a*\n\n  b)p(done)'],
    ['```a```', 'block(a)'],
    ['```open', 'p(```open)'],
    ['', ''],
  ];
  for (const [text, expected] of cases) assert.equal(blocksOf(text).map(show).join(''), expected);
});

test('the excerpt of a message has no signs of formatting', () => {
  assert.equal(unformatted('**hi ~~@ben~~** 2 * 3\n```js\n*a*\n```'), 'hi @ben 2 * 3 *a*');
});

test('a mention begins with an @ that is no part of an address', () => {
  assert.deepEqual(['@', 'hi @Be', '안녕@b', 'a@b', '@ben '].map(chat.begunMention), ['', 'be', 'b', null, null]);
});

test('Enter sends, but not with Shift or for an input method', () => {
  const keys = [{}, { shiftKey: true }, { isComposing: true }, { keyCode: 229 }, { key: 'a' }];
  assert.deepEqual(
    keys.map((it) => chat.isSendKey({ key: 'Enter', ...it })),
    [true, false, false, false, false],
  );
});

test('a mention suggests each person once, by handle or name, and the exact handle first', () => {
  const [anna, ann, cho] = [['anna'], ['ann'], ['cho', '초 Annie']].map(([handle, display_name]) => ({
    user: handle,
    handle,
    display_name,
  }));
  const handlesFor = (begun) => posts.fitting([anna, cho, ann, anna], begun).map((it) => it.handle);
  assert.deepEqual(['', 'ann', 'c', 'nn'].map(handlesFor), [
    ['anna', 'cho', 'ann'],
    ['ann', 'anna', 'cho'],
    ['cho'],
    [],
  ]);
});

test('a mention or hashtag is completed in any script, but not within an address', () => {
  const cases = ['hi @', '@김ㅁ', 'a #두루', 'a@b', 'x.org/#top', '#tea '];
  assert.deepEqual(cases.map(posts.begunName), ['@', '@김ㅁ', '#두루', null, null, null]);
});

test('a search outlives its address, which may have anything in it', () => {
  const query = { q: '#차 & "tea"', tab: 'people', sort: 'oldest', isTyping: true };
  assert.deepEqual(search.queryIn(search.queryString(query)), query);
  assert.equal(search.queryString(search.queryIn('?tab=constructor&sort=x&typing')), '');
});

test('a snippet loses its heading, also across marks, unless it was cut', () => {
  const parts = (...texts) => texts.map((text, at) => ({ text, is_match: at % 2 === 1 }));
  assert.deepEqual(search.behind('Ann\nann\n', parts('Ann\n', 'ann', '\nlikes ', 'ann')), parts('likes ', 'ann'));
  assert.deepEqual(search.behind('ann\n', parts('…likes ', 'tea')), parts('…likes ', 'tea'));
});

test('a choice of a poll may not repeat another one', () => {
  const cases = [
    ['soup', 'salad'],
    ['', ''],
    ['soup', 'salad', ' Soup '],
    ['caf\u00e9', 'cafe\u0301'],
  ];
  assert.deepEqual(cases.map(posts.repeatedChoice), [-1, -1, 2, 1]);
});

test('a chain of single answers loads deeper than a branching thread', () => {
  const opens = [
    [2, 9],
    [3, 2],
    [8, 1],
    [9, 1],
  ].map((it) => posts.opensItself(...it));
  assert.deepEqual(opens, [true, false, true, false]);
});

test('the traffic of a route is the difference of its counters within one run of one node', () => {
  const sample = (second, requests, errors = 0, node = 1) => {
    const routes = requests ? { 'a.test': { requests, errors, seconds: requests / 4 } } : {};
    return { at: second * 1_000, node, upstreams: [{ name: 'shop', routes }] };
  };
  const busy = { perSecond: 4, errorPercent: 25, latencyMs: 250 };
  const cases = {
    'no sample': [[], null],
    'one sample': [[sample(0, 8)], null],
    'two samples': [[sample(0, 8, 1), sample(2, 16, 3)], busy],
    'first requests': [[sample(0, 0), sample(2, 8, 2)], busy],
    idle: [[sample(0, 8), sample(1, 8)], { perSecond: 0, errorPercent: null, latencyMs: null }],
    'beyond the window': [[sample(0, 1), sample(20, 8), sample(22, 16, 2)], busy],
    restart: [[sample(0, 9), sample(1, 8), sample(3, 16, 2)], busy],
    'another node': [[sample(0, 8), sample(1, 16, 0, 2)], null],
    'restored upstream': [[{ at: 0, node: 1, upstreams: [] }, sample(1, 800)], null],
  };
  for (const [name, [samples, traffic]] of Object.entries(cases)) {
    assert.deepEqual(trafficOf(samples, 'shop', 'a.test'), traffic, name);
  }
});

test('a preview is of the first link to another site, without its secrets', () => {
  for (const [text, url] of [
    ['@ann #tea', undefined],
    ['https://roost.example/drive/link#key', undefined],
    ['https://roost.example/u/ann **www.example.org** https://example.com', 'https://www.example.org/'],
    ['https://ann:secret@example.org/a?b=c#key', 'https://example.org/a?b=c'],
    ['`https://example.org/a` ```https://example.org/b```', undefined],
    ['https://example.org:99999/', undefined],
  ]) {
    assert.equal(previewedLink(marksOutsideCode(text), 'roost.example')?.url, url, text);
  }
});

const entry = (name, size, day = 1) => ({
  name,
  path: `/Trip/${name}`,
  created_at: '2026-01-01T00:00:00Z',
  file: size === undefined ? null : { size, modified_at: `2026-01-0${day}T00:00:00Z` },
});

test('a folder is sorted with its folders first, and numbers by their value', () => {
  const all = [entry('IMG_10', 1, 3), entry('img_2', 5), entry('a (2).txt', 5), entry('a.txt', 9, 2), entry('Zoo')];
  for (const [by, isDescending, names] of [
    ['name', false, 'Zoo,a.txt,a (2).txt,img_2,IMG_10'],
    ['name', true, 'Zoo,IMG_10,img_2,a (2).txt,a.txt'],
    ['size', false, 'Zoo,IMG_10,a (2).txt,img_2,a.txt'],
    ['modified', true, 'Zoo,IMG_10,a.txt,a (2).txt,img_2'],
  ]) {
    assert.equal(String(drive.sorted(all, { by, isDescending }, 'en').map((it) => it.name)), names);
  }
});

test('a listing takes the changes of its own entries, in any letter case', () => {
  const changes = [entry('A', 2), entry('c/deep', 1)].map((it) => ({ path: it.path, entry: it }));
  changes.push({ path: '/Trip/b', entry: null });
  const before = [entry('a', 1), entry('b', 1), entry('c')];
  assert.deepEqual(drive.withChanges(before, '/trip', changes), [entry('c'), entry('A', 2)]);
});

test('a second file of a name keeps the extension, within the longest name', () => {
  for (const [name, second] of [
    ['notes.md', 'notes (2).md'],
    ['site.tar.gz', 'site (2).tar.gz'],
    ['.profile', '.profile (2)'],
    [`${'🐦'.repeat(251)}.txt`, `${'🐦'.repeat(247)} (2).txt`],
    [`a.${'b'.repeat(253)}`, `a.${'b'.repeat(249)} (2)`],
  ]) {
    assert.equal(drive.numbered(name, 2), second);
  }
});

test('a preview decodes text, also if it is cut, and no binary file', () => {
  for (const [bytes, language, text] of [
    [Buffer.from('까치').subarray(0, 5), 'en', '까'],
    [Buffer.from('\ufefftea', 'utf16le'), 'en', 'tea'],
    [Buffer.from('thé vert', 'latin1'), 'en', 'thé vert'],
    [Buffer.from('c7d1b1db', 'hex'), 'ko', '한글'],
    [Buffer.from('504b03041400', 'hex'), 'en', null],
  ]) {
    assert.equal(drive.textOf(bytes, language), text);
  }
});

test('a value passes a form of the console unchanged', async () => {
  const { parse, print } = await load('console/forms/shape.ts');
  const list = { kind: 'json', isList: true };
  const values = [
    'pro',
    '7',
    7,
    1.5,
    'true',
    true,
    null,
    '',
    ' a',
    'a\nb',
    '{',
    '007',
    '12345678901234567890',
    { a: [1] },
  ];
  assert.deepEqual(parse(list, print(list, values)), values);
  assert.equal(parse({ kind: 'mebibytes' }, print({ kind: 'mebibytes' }, 5_000_000)), 5_000_000);
  const [map, labels] = [{ kind: 'map' }, { 'job!': 'a=b|c\\.d', empty: '', quoted: '"a"', spaced: ' a\nb' }];
  assert.deepEqual(parse(map, print(map, labels)), labels);
  for (const text of ['a', '=b', 'a=1\na=2']) assert.throws(() => parse(map, text));
  assert.equal(parse({ kind: 'decimal' }, '-0.5'), -0.5);
  assert.throws(() => parse(list, '{"a":'));
  assert.throws(() => parse({ kind: 'number', isList: true }, '5\nsoon'));
});

test('logging out locks drive links, and a new session of the account does not', async () => {
  const methods = {
    getItem: () => null,
    setItem: () => undefined,
    removeItem(key) {
      delete this[key];
    },
  };
  for (const name of ['localStorage', 'sessionStorage']) {
    Object.defineProperty(globalThis, name, { value: Object.create(methods), configurable: true });
  }
  const { become, UNLOCKED_LINK } = await load('state.ts');
  become({ user: '1', handle: 'ann' });
  Object.assign(sessionStorage, { [`${UNLOCKED_LINK}a`]: 'key', other: 'kept' });
  become({ user: '1', handle: 'ann', until: 'later' });
  assert.equal(Object.keys(sessionStorage).length, 2);
  become(null);
  assert.deepEqual(Object.keys(sessionStorage), ['other']);
});
