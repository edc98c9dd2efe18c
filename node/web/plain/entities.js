// The page of entities, for both consoles. It needs no build, and writes all values as text.

const TEXTS = {
  en: {
    title: 'Entities',
    kind: 'Kind',
    key: 'Key',
    inspect: 'Inspect',
    state: 'State',
    table: 'Table',
    value: 'Value',
    timers: 'Timers',
    letters: 'Dead letters',
    at: 'Time',
    created_at: 'Time',
    command: 'Command',
    input: 'Input',
    from: 'From',
    to: 'To',
    code: 'Code',
    detail: 'Detail',
    shard: 'Shard',
    id: 'Id',
    none: 'None',
    more: 'Show more',
    partial: 'There may be more.',
    quarantined: 'Quarantined since',
    unknownToken: 'That is no key or operator token of this cluster.',
  },
  ko: {
    title: '엔티티',
    kind: '종류',
    key: '키',
    inspect: '조회',
    state: '상태',
    table: '테이블',
    value: '값',
    timers: '타이머',
    letters: '데드 레터',
    at: '시각',
    created_at: '시각',
    command: '명령',
    input: '입력',
    from: '보낸 쪽',
    to: '받는 쪽',
    code: '코드',
    detail: '설명',
    shard: '샤드',
    id: 'ID',
    none: '없음',
    more: '더 보기',
    partial: '더 있을 수 있습니다.',
    quarantined: '격리된 시각:',
    unknownToken: '이 클러스터의 키나 운영자 토큰이 아닙니다.',
  },
};
const LETTER_COLUMNS = ['created_at', 'from', 'to', 'command', 'input', 'code', 'detail', 'shard', 'id'];

export function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children.filter(Boolean));
  return made;
}

/** Keeps the digits of integers that a double would round, where the browser can. */
const exact = (_, value, context) =>
  Number.isInteger(value) && !Number.isSafeInteger(value) && context ? JSON.rawJSON(context.source) : value;
export const parse = (text) => JSON.parse(text, exact);

export function grid(texts, columns, items) {
  if (!items.length) return element('p', {}, texts.none);
  const cell = (it) => element('td', {}, typeof it === 'string' || it instanceof Node ? it : JSON.stringify(it));
  const head = element('tr', {}, ...columns.map((it) => element('th', {}, texts[it])));
  const rows = items.map((item) => element('tr', {}, ...columns.map((it) => cell(item[it]))));
  return element(
    'div',
    { tabIndex: 0 },
    element('table', {}, element('thead', {}, head), element('tbody', {}, ...rows)),
  );
}

export const section = (title, ...children) => element('section', {}, element('h2', {}, title), ...children);

function table(texts, { name, rows, next }, read) {
  const onclick = async () => {
    const page = (await read({ table: name, cursor: next }))?.tables[0];
    if (page) shown.replaceWith(table(texts, { ...page, rows: [...rows, ...page.rows] }, read));
  };
  const more = next && element('button', { className: 'button', onclick }, texts.more);
  const shown = section(`${texts.table} ${name}`, (rows.length || !next) && grid(texts, ['key', 'value'], rows), more);
  return shown;
}

const sections = (texts, view, read) => [
  section(
    `${texts.state} (${texts.shard} ${view.shard})`,
    view.quarantined_at && element('p', { className: 'wrong' }, `${texts.quarantined} ${view.quarantined_at}`),
    element('pre', {}, JSON.stringify(view.state, null, 2)),
  ),
  ...view.tables.map((it) => table(texts, it, read)),
  section(
    `${texts.timers} (${view.timers.length}/${view.timer_count})`,
    grid(texts, ['at', 'command', 'input'], view.timers),
  ),
  section(
    texts.letters,
    grid(texts, LETTER_COLUMNS, view.dead_letters),
    !view.has_all_dead_letters && element('p', {}, texts.partial),
  ),
];

/** Makes a function that sends a request below a path. It yields the reply, or shows the problem and yields nothing. */
export const sender = (base, token, texts, problem) => async (path, body) => {
  problem.textContent = '';
  try {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const response = await fetch(base + path, { method: body ? 'POST' : 'GET', headers, body: JSON.stringify(body) });
    const reply = parse(await response.text());
    if (response.ok) return reply;
    problem.textContent = reply.code === 'not_found' ? texts.unknownToken : reply.detail;
  } catch (error) {
    problem.textContent = error.message;
  }
};

export function mount(root, token, language) {
  const texts = TEXTS[language];
  const problem = element('p', { className: 'wrong', role: 'alert' });
  const send = sender('/v2/operator/entities', token, texts, problem);

  const [kind, key] = ['kind', 'key'].map((name) =>
    element('input', { name, required: name === 'kind', autocapitalize: 'off', autocomplete: 'off' }),
  );
  const [kinds, result] = [element('datalist', { id: 'entity-kinds' }), element('div', {})];
  kind.setAttribute('list', kinds.id);
  const submit = element('button', { className: 'button primary' }, texts.inspect);
  const onsubmit = async (event) => {
    event.preventDefault();
    const [path, entity] = [`/${encodeURIComponent(kind.value.trim())}/inspect`, { key: key.value }];
    const read = (page) => send(path, { ...entity, ...page });
    submit.disabled = true;
    const view = await read({});
    submit.disabled = false;
    result.replaceChildren(...(view ? sections(texts, view, read) : []));
  };
  const labels = [kind, key].map((it) => element('label', {}, texts[it.name], it));
  root.replaceChildren(
    element('h1', {}, texts.title),
    element('form', { onsubmit }, ...labels, kinds, submit),
    problem,
    result,
  );
  void send('').then((all) => kinds.append(...(all?.items ?? []).map((it) => new Option(it.name))));
}
