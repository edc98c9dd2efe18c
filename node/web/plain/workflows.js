// The page of workflows, for both consoles. Every read is audited, so it reads only when it is asked to.
import { element, grid, parse, section, sender } from './entities.js';

const TEXTS = {
  en: {
    title: 'Workflows',
    noWorkflows: 'This program has no workflows. Write one with #[workflow], and add it to a service.',
    workflow: 'Workflow',
    status: 'Status',
    all: 'All',
    key: 'Key',
    keyHint: 'All runs',
    find: 'Show',
    runs: 'Runs',
    run: 'Run',
    timeline: 'Timeline',
    started_at: 'Started',
    ended_at: 'Ended',
    parked_at: 'Parked since',
    parked_reason: 'Why it is parked',
    input: 'Input',
    progress: 'Progress',
    result: 'Result',
    error: 'Error',
    step: 'Step',
    label: 'What',
    state: 'State',
    attempts: 'Attempts',
    actions: 'Actions',
    signal: 'Signal',
    json: 'JSON',
    send: 'Send signal',
    refresh: 'Refresh',
    resume: 'Resume',
    cancel: 'Cancel run',
    force: 'End without compensations',
    sure: {
      cancel: 'Cancel this run? Its compensations will run.',
      force: 'End this run at once? What it has done is not undone.',
    },
    none: 'None',
    more: 'Show more',
    unknownToken: 'That is no key or operator token of this cluster.',
    words: {
      unstarted: 'Not started',
      running: 'Running',
      compensating: 'Rolling back',
      parked: 'Parked',
      completed: 'Completed',
      failed: 'Failed',
      cancelled: 'Cancelled',
      open: 'Waiting',
      done: 'Done',
    },
  },
  ko: {
    title: '워크플로',
    noWorkflows: '이 프로그램에는 워크플로가 없어요. #[workflow]로 작성해서 서비스에 추가하세요.',
    workflow: '워크플로',
    status: '상태',
    all: '전체',
    key: '키',
    keyHint: '모든 실행',
    find: '조회',
    runs: '실행 목록',
    run: '실행',
    timeline: '타임라인',
    started_at: '시작',
    ended_at: '종료',
    parked_at: '보류된 시각',
    parked_reason: '보류 사유',
    input: '입력',
    progress: '진행 상황',
    result: '결과',
    error: '오류',
    step: '단계',
    label: '내용',
    state: '상태',
    attempts: '시도 횟수',
    actions: '조치',
    signal: '시그널',
    json: 'JSON',
    send: '시그널 보내기',
    refresh: '새로 고침',
    resume: '재개',
    cancel: '실행 취소',
    force: '보상 없이 종료',
    sure: {
      cancel: '이 실행을 취소할까요? 보상 단계가 실행돼요.',
      force: '이 실행을 바로 끝낼까요? 이미 한 일은 되돌리지 않아요.',
    },
    none: '없음',
    more: '더 보기',
    unknownToken: '이 클러스터의 키나 운영자 토큰이 아니에요.',
    words: {
      unstarted: '시작 전',
      running: '진행 중',
      compensating: '되돌리는 중',
      parked: '보류됨',
      completed: '완료',
      failed: '실패',
      cancelled: '취소됨',
      open: '대기 중',
      done: '완료',
    },
  },
};
const STATUSES = ['unstarted', 'running', 'compensating', 'parked', 'completed', 'failed', 'cancelled'];
const ENDED = ['completed', 'failed', 'cancelled'];
const RUN_COLUMNS = ['key', 'status', 'started_at', 'ended_at', 'parked_reason'];
const STEP_COLUMNS = ['step', 'label', 'state', 'started_at', 'ended_at', 'attempts', 'error'];
const FACTS = ['status', 'started_at', 'ended_at', 'parked_at', 'parked_reason', 'error'];
const VALUES = ['input', 'progress', 'result'];

const button = (text, onclick, look = '') =>
  element('button', { type: 'button', className: `button ${look}`, onclick }, text);
const labelled = (texts, field) => element('label', {}, texts[field.name], field);
const select = (name, options) => element('select', { name }, ...options.map((it) => new Option(...it)));
const input = (name, placeholder) =>
  element('input', { name, placeholder, autocapitalize: 'off', autocomplete: 'off' });

/** Shows the status or state in words, and a dash for each field that is not set. */
const readable = (texts, item) =>
  Object.fromEntries(
    Object.entries(item).map(([name, it]) => [
      name,
      ['status', 'state'].includes(name) ? texts.words[it] : (it ?? '–'),
    ]),
  );

/** A table that `read` extends by the page behind a cursor. */
function paged(texts, title, columns, { items, next }, row, read) {
  const onclick = async () => {
    const page = await read(next);
    if (page) shown.replaceWith(paged(texts, title, columns, { ...page, items: [...items, ...page.items] }, row, read));
  };
  const rows = (items.length || !next) && grid(texts, columns, items.map(row));
  const shown = section(title, rows, next && button(texts.more, onclick));
  return shown;
}

async function listRuns(page, status) {
  const { texts, post } = page;
  // A page may be empty although more follow.
  const read = async (cursor) => {
    let found = await post('list', { status, cursor });
    while (found?.next && !found.items.length) found = await post('list', { status, cursor: found.next });
    return found;
  };
  const row = (it) => ({ ...readable(texts, it), key: button(it.key, () => page.show(showRun(page, it.key))) });
  const first = await read();
  return first ? [paged(texts, texts.runs, RUN_COLUMNS, first, row, read)] : [];
}

async function showRun(page, key) {
  const { texts, post } = page;
  const view = await post('show', { key });
  if (!view) return [];
  const words = readable(texts, view);
  const fact = (name) => [
    element('dt', {}, texts[name]),
    element('dd', {}, VALUES.includes(name) ? JSON.stringify(view[name]) : words[name]),
  ];
  const facts = [...FACTS, ...VALUES].filter((it) => view[it] !== null).flatMap(fact);
  const read = async (cursor) => (await post('show', { key, cursor }))?.timeline;
  return [
    section(`${texts.run} ${key}`, element('dl', {}, ...facts)),
    paged(texts, texts.timeline, STEP_COLUMNS, view.timeline, (it) => readable(texts, it), read),
    actions(page, key, view.status),
  ];
}

function actions(page, key, status) {
  const { texts, post, signals } = page;
  const refresh = () => page.show(showRun(page, key));
  // Disabled meanwhile, so that a double click sends one signal.
  const act = async (action, body) => {
    controls.disabled = true;
    if (await post(action, body)) await refresh();
    controls.disabled = false;
  };
  const cancel = (how) => () => confirm(texts.sure[how]) && act('cancel', { key, is_forced: how === 'force' });
  const isActive = !ENDED.includes(status) && status !== 'unstarted';
  const options = signals.map((it) => [it]);
  const [signal, json] = [select('signal', options), input('json', '{}')];
  json.oninput = () => json.setCustomValidity('');
  const onsubmit = (event) => {
    event.preventDefault();
    try {
      void act('signal', { key, signal: signal.value, input: json.value.trim() ? parse(json.value) : null });
    } catch (error) {
      json.setCustomValidity(error.message);
      json.reportValidity();
    }
  };
  const send = element('button', { className: 'button primary' }, texts.send);
  const controls = element(
    'fieldset',
    {},
    button(texts.refresh, refresh),
    status === 'parked' && button(texts.resume, () => act('resume', { key })),
    isActive && button(texts.cancel, cancel('cancel'), 'danger'),
    isActive && button(texts.force, cancel('force'), 'danger'),
    signals.length &&
      !ENDED.includes(status) &&
      element('form', { onsubmit }, labelled(texts, signal), labelled(texts, json), send),
  );
  return section(texts.actions, controls);
}

export function mount(root, token, language) {
  const texts = TEXTS[language];
  const [problem, result] = [element('p', { className: 'wrong', role: 'alert' }), element('div', {})];
  const send = sender('/v2/operator/workflows', token, texts, problem);
  root.replaceChildren(element('h1', {}, texts.title), problem, result);
  // Only the answer to the latest request is shown.
  let latest;
  const show = async (coming) => {
    latest = coming;
    const sections = await coming;
    if (latest === coming) result.replaceChildren(...sections);
  };

  const search = (workflows) => {
    const names = workflows.map((it) => [it.name]);
    const [workflow, key] = [select('workflow', names), input('key', texts.keyHint)];
    const status = select('status', [[texts.all, ''], ...STATUSES.map((it) => [texts.words[it], it])]);
    const onsubmit = (event) => {
      event.preventDefault();
      const { name, signals } = workflows[workflow.selectedIndex];
      const post = (action, body) => send(`/${encodeURIComponent(name)}/${action}`, body);
      const page = { texts, signals, post, show };
      void show(key.value ? showRun(page, key.value) : listRuns(page, status.value || null));
    };
    const submit = element('button', { className: 'button primary' }, texts.find);
    return element('form', { onsubmit }, ...[workflow, status, key].map((it) => labelled(texts, it)), submit);
  };
  void send('').then((all) => {
    if (all) problem.before(all.items.length ? search(all.items) : element('p', {}, texts.noWorkflows));
  });
}
