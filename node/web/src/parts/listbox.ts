import { useSignal } from '@preact/signals';
import { useId } from 'preact/hooks';
import { texts } from '../texts';
import { isImeKey } from './ime';

/**
 * Keys and ARIA attributes for the suggestions of a text field, which keeps the focus: arrows select, Enter picks, and
 * Escape closes. The selection is a text, so that it stays when more suggestions arrive.
 */
export function useListbox<Option extends { text: string }>(
  options: readonly Option[],
  onPick: (option: Option) => void,
  onClose: () => void,
) {
  const id = useId();
  const selectedText = useSignal<string | null>(null);
  const at = options.findIndex((it) => it.text === selectedText.value);
  const selected = options[at];
  const select = (option?: Option) => {
    selectedText.value = option?.text ?? null;
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (!options.length || isImeKey(event)) return;
    if (event.key === 'ArrowDown') select(options[at + 1]);
    else if (event.key === 'ArrowUp') select(selected ? options[at - 1] : options.at(-1));
    else if (event.key === 'Enter' && selected) onPick(selected);
    else if (event.key === 'Escape') onClose();
    else return;
    event.preventDefault();
  };
  return {
    selected,
    unselect: () => select(),
    onKeyDown,
    field: {
      'aria-autocomplete': 'list',
      'aria-controls': options.length ? id : undefined,
      'aria-activedescendant': selected && `${id}-${at}`,
    } as const,
    list: {
      id,
      role: 'listbox',
      'aria-label': texts.value.suggestions,
      onMouseDown: (event: Event) => event.preventDefault(),
    } as const,
    option: (it: Option) =>
      ({
        id: `${id}-${options.indexOf(it)}`,
        role: 'option',
        tabIndex: -1,
        'aria-selected': it === selected,
        onClick: () => onPick(it),
      }) as const,
  };
}
