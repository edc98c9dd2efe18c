// The API docs: every route and channel, made from the document that the server writes for programs.
import { useComputed, useSignal } from '@preact/signals';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import { Frame } from '../console/Frame';
import { type Entry, groupsOf, isMeant, usualCodes } from './entries';
import { Item } from './Item';
import type { Api } from './openapi';
import { Prose } from './Schema';
import { texts } from './texts';
import { Who } from './Who';
import '../style/docs.css';

type Groups = [string, Entry[]][];

async function read(): Promise<Api> {
  const answer = await fetch('/v2/openapi.json');
  if (!answer.ok) throw new Error(`${answer.status} ${answer.statusText}`);
  return answer.json();
}

const Contents = ({ groups, onOpen }: { groups: Groups; onOpen: (id: string) => void }) => (
  <nav class="docs-contents" aria-label={texts.value.contents}>
    {groups.map(([group, entries]) => (
      <section key={group}>
        <b>{group}</b>
        <ul>
          {entries.map((it) => (
            <li key={it.id}>
              <a href={`#${it.id}`} onClick={() => onOpen(it.id)}>
                <i data-method={it.is === 'route' ? it.method : 'live'} aria-hidden="true" />
                {it.is === 'route' ? it.title : it.channel.name}
              </a>
            </li>
          ))}
        </ul>
      </section>
    ))}
  </nav>
);

const Search = ({ text, count, onText }: { text: string; count: number; onText: (text: string) => void }) => {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      if (
        event.key !== '/' ||
        event.ctrlKey ||
        event.metaKey ||
        (event.target as Element).matches('input, textarea, select')
      )
        return;
      event.preventDefault();
      field.current!.focus();
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
  return (
    <search class="seek">
      <label class="field">
        <span class="unseen">{texts.value.search}</span>
        <input
          id="search"
          ref={field}
          type="search"
          value={text}
          placeholder={texts.value.searchHint}
          aria-keyshortcuts="/"
          onInput={(it) => onText(it.currentTarget.value)}
        />
        <kbd aria-hidden="true">/</kbd>
      </label>
      <small role="status">{text.trim() && texts.value.results(count)}</small>
    </search>
  );
};

// Opens an entry, also when a search has hidden it.
function openEntry(id: string, showAll: () => void) {
  const wanted = document.getElementById(id);
  if (!(wanted instanceof HTMLDetailsElement)) return;
  if (wanted.hidden) showAll();
  wanted.open = true;
  requestAnimationFrame(() => wanted.scrollIntoView());
}

const Described = ({ api }: { api: Api }) => {
  const text = useSignal('');
  const groups = useMemo(() => groupsOf(api), [api]);
  const usual = useMemo(() => usualCodes(groups.flatMap(([, it]) => it)), [groups]);
  const found = useComputed(
    () =>
      new Set(
        groups
          .flatMap(([, it]) => it)
          .filter((it) => isMeant(it, text.value.trim()))
          .map((it) => it.id),
      ),
  );
  const open = (id: string) =>
    openEntry(id, () => {
      text.value = '';
    });
  useEffect(() => {
    const openNamed = () => open(decodeURIComponent(location.hash.slice(1)));
    openNamed();
    addEventListener('hashchange', openNamed);
    return () => removeEventListener('hashchange', openNamed);
  }, []);
  const shown = groups.map(([group, entries]): Groups[number] => [
    group,
    entries.filter((it) => found.value.has(it.id)),
  ]);
  return (
    <div class="docs">
      <div class="docs-side">
        <Search
          text={text.value}
          count={found.value.size}
          onText={(it) => {
            text.value = it;
          }}
        />
        <Contents groups={shown.filter(([, it]) => it.length)} onOpen={open} />
      </div>
      <div class="docs-all">
        <header>
          <h1>{texts.value.title}</h1>
          <p>
            <Prose text={api.info.description ?? ''} />
          </p>
          <p class="docs-type">
            {texts.value.version(api.info.version)} ·{' '}
            <a href="/v2/openapi.json" target="_blank">
              {texts.value.document}
            </a>
          </p>
        </header>
        <Who />
        {groups.map(([group, entries]) => (
          <section key={group} hidden={!entries.some((it) => found.value.has(it.id))}>
            <h2>{group}</h2>
            {entries.map((it) => (
              <Item
                key={it.id}
                api={api}
                of={it}
                isHidden={!found.value.has(it.id)}
                usual={(it.is === 'route' && usual.get(it.method)) || new Set()}
              />
            ))}
          </section>
        ))}
        {!found.value.size && <p class="desk-nothing">{texts.value.nothing}</p>}
      </div>
    </div>
  );
};

export const Docs = () => {
  const [api, wrong] = [useSignal<Api | null>(null), useSignal('')];
  useEffect(() => {
    read().then(
      (it) => {
        api.value = it;
      },
      (error: Error) => {
        wrong.value = error.message;
      },
    );
  }, []);
  useEffect(() => {
    document.title = `${texts.value.title} – roost`;
  });
  return (
    <Frame here="docs">
      {api.value ? (
        <Described api={api.value} />
      ) : (
        <p class="desk-nothing" role="status">
          {wrong.value ? texts.value.unread(wrong.value) : texts.value.reading}
        </p>
      )}
    </Frame>
  );
};
