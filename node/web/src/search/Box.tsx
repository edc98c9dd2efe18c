import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { go } from '../address';
import { call } from '../api/client';
import { useAnswer } from '../parts/answer';
import { Icon } from '../parts/Icon';
import { endComposition, isImeKey } from '../parts/ime';
import { useListbox } from '../parts/listbox';
import { Problem } from '../parts/Problem';
import { readSuggestions, type Suggestion, SuggestionText } from '../parts/Suggestion';
import { useAttempts } from '../parts/work';
import { me } from '../state';
import { texts as common } from '../texts';
import { Field } from './Field';
import { texts } from './texts';
import type { Searching } from './useSearch';

/** Most suggestions above results, and for an empty field. */
const [SHOWN_MAX, SHOWN_ALONE_MAX] = [5, 10];

/** The search field with its suggestions, as an ARIA combobox. */
export const Box = ({ search }: { search: Searching }) => {
  const field = useRef<HTMLInputElement>(null);
  const isOpen = useSignal(false);
  const { q } = search.query;
  const { options, forget, error } = useSuggestions(isOpen.value ? q : null);
  const open = () => {
    isOpen.value = true;
  };
  const close = () => {
    isOpen.value = false;
    listbox.unselect();
  };
  const submit = (text: string) => {
    close();
    search.submit(text);
  };
  const pick = ({ text, person }: Suggestion) => {
    if (person) return go(`/u/${person.handle}`);
    endComposition(field.current!);
    field.current!.value = text;
    submit(text);
  };
  const listbox = useListbox(options, pick, close);
  useEffect(() => {
    // Not on blur: the results would move up between the press and the release of a click.
    const leave = (event: Event) => event.composedPath().includes(field.current!.form!) || close();
    const stop = new AbortController();
    for (const name of ['click', 'keyup']) addEventListener(name, leave, { signal: stop.signal });
    return () => stop.abort();
  }, []);

  const onType = (text: string) => {
    // The end of a composition is an input too.
    if (text === q) return;
    open();
    listbox.unselect();
    search.type(text);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (isImeKey(event)) return;
    if (event.key === 'ArrowDown') open();
    if (event.key !== 'Delete' || listbox.selected?.kind !== 'history') return listbox.onKeyDown(event);
    event.preventDefault();
    void forget(listbox.selected.text);
  };
  const combobox = { role: 'combobox', 'aria-expanded': options.length > 0, ...listbox.field } as const;
  const attributes = { ...combobox, onKeyDown, onFocus: open, onClick: open };
  return (
    <Field field={field} label={common.value.search} initial={q} {...{ onType, attributes }} onSubmit={submit}>
      {options.length > 0 && (
        <div class="options" {...listbox.list}>
          {options.map((it) => (
            <div key={it.text} class="line" {...listbox.option(it)}>
              <SuggestionText {...it} />
              {it.kind === 'history' && <Forget onClick={() => forget(it.text)} />}
            </div>
          ))}
        </div>
      )}
      {!q && options.some((it) => it.kind === 'history') && (
        <button type="button" class="plain" onClick={() => forget().then(() => field.current?.focus())}>
          {texts.value.forgetAll}
        </button>
      )}
      <Problem error={error} />
    </Field>
  );
};

/** For pointers only: an option may have no button in it, so keyboards have the Delete key. */
const Forget = ({ onClick }: { onClick: () => void }) => (
  <>
    <small class="unseen">{texts.value.forgetHint}</small>
    <i
      class="plain tool"
      aria-hidden="true"
      title={texts.value.forget}
      onClick={(event) => {
        event.stopPropagation();
        onClick();
      }}
    >
      <Icon name="close" />
    </i>
  </>
);

/** The suggestions for a text. Browsers cache them for 30 seconds, so the history is read apart and overrules them. */
function useSuggestions(q: string | null) {
  const told = useAnswer(q, () => readSuggestions(q!)).value.value ?? [];
  const readHistory = async () => (await call('get', '/v2/me/searches')).items.map((it) => it.q);
  const history = useAnswer(q !== null && me.value ? me.value.user : null, readHistory, 0).value;
  const { error, attempt } = useAttempts();
  const forget = (text?: string) =>
    attempt(async () => {
      await call('delete', '/v2/me/searches', { query: text ? { q: text } : {}, key: null });
      history.value = history.value?.filter((it) => text && it !== text) ?? null;
    });
  const own = history.value ?? [];
  const options = q
    ? told.filter((it) => it.kind !== 'history' || own.includes(it.text))
    : [
        ...own.map((text): Suggestion => ({ kind: 'history', text })),
        ...told.filter((it) => it.kind === 'popular' && !own.includes(it.text)),
      ];
  return { options: options.slice(0, q ? SHOWN_MAX : SHOWN_ALONE_MAX), forget, error: error.value };
}
