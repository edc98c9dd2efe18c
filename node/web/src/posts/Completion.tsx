import { useSignal } from '@preact/signals';
import type { RefObject } from 'preact';
import { useAnswer } from '../parts/answer';
import { endComposition } from '../parts/ime';
import { useListbox } from '../parts/listbox';
import { readSuggestions, type Suggestion, SuggestionText } from '../parts/Suggestion';
import { knownPerson } from '../people';
import { me } from '../state';
import { begunName, fitting } from './rules';

const SUGGESTED_MAX = 5;

/**
 * Suggests people after `@` and hashtags after `#` in a text field, the users of `first` before the server's. The field
 * gets `attributes` and `onKeyDown`, and calls `onInput`; `list` goes below it.
 */
export function useCompletion(
  field: RefObject<HTMLTextAreaElement | null>,
  onChange: (text: string) => void,
  first: () => readonly string[] = () => [],
) {
  const begun = useSignal<string | null>(null);
  const typed = begun.value;
  const answer = useAnswer(typed, () => readSuggestions(typed!));
  const atCaret = () => begunName(field.current!.value.slice(0, field.current!.selectionStart));
  const close = () => {
    begun.value = null;
  };
  const pick = ({ text }: Suggestion) => {
    const area = field.current!;
    endComposition(area);
    area.setRangeText(`${text} `, area.selectionStart - (atCaret()?.length ?? 0), area.selectionStart, 'end');
    close();
    onChange(area.value);
  };
  const options = typed === null ? [] : merged(typed, first(), answer.value.value ?? []);
  const listbox = useListbox(options, pick, close);
  // Only typing opens the list: a caret that passes a hashtag must not lose the arrow keys to it.
  const onCaret = () => atCaret() !== begun.value && close();
  return {
    attributes: { ...listbox.field, onKeyUp: onCaret, onClick: onCaret },
    onKeyDown: listbox.onKeyDown,
    onInput: () => {
      if (atCaret() !== begun.value) listbox.unselect();
      begun.value = atCaret();
    },
    list: options.length > 0 && (
      <div class="options mentions" {...listbox.list}>
        {options.map((it) => (
          <button key={it.text} type="button" class="line" {...listbox.option(it)}>
            <SuggestionText {...it} />
          </button>
        ))}
      </div>
    ),
  };
}

function merged(typed: string, first: readonly string[], told: readonly Suggestion[]) {
  const known = typed.startsWith('@') ? first.flatMap((it) => knownPerson(it) ?? []) : [];
  const near = fitting(known, typed.slice(1).toLowerCase());
  const all = [...near.map((person): Suggestion => ({ kind: 'person', text: `@${person.handle}`, person })), ...told];
  return [...new Map(all.map((it) => [it.text, it])).values()]
    .filter((it) => it.text[0] === typed[0] && it.text !== `@${me.value?.handle}`)
    .slice(0, SUGGESTED_MAX);
}
