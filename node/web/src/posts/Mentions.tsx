import { useSignal } from '@preact/signals';
import type { RefObject } from 'preact';
import { useEffect } from 'preact/hooks';
import { call } from '../api/client';
import { begunMention } from '../chat/rules';
import { following } from '../following';
import { Face } from '../parts/Face';
import { Name } from '../parts/Name';
import { knownPerson, type Person } from '../people';
import { me } from '../state';
import { texts } from '../texts';
import { fitting } from './rules';

const SUGGESTED_MAX = 5;
const HANDLE_CHARACTERS_MIN = 3;
const TYPING_PAUSE_MS = 250;

/** Suggests people after an `@` in a text field. Call `update` when its caret moves, and show `list` below it. */
export function useMentions(
  field: RefObject<HTMLTextAreaElement | null>,
  onChange: (text: string) => void,
  first: () => readonly string[] = () => [],
) {
  const begun = useSignal<string | null>(null);
  const update = () => {
    const { value, selectionStart } = field.current!;
    begun.value = begunMention(value.slice(0, selectionStart));
  };
  const pick = (handle: string) => {
    const area = field.current!;
    area.setRangeText(`${handle} `, area.selectionStart - begun.value!.length, area.selectionStart, 'end');
    area.focus();
    begun.value = null;
    onChange(area.value);
  };
  return { update, list: begun.value !== null && <Suggestions begun={begun.value} first={first()} onPick={pick} /> };
}

type Props = { begun: string; first: readonly string[]; onPick: (handle: string) => void };

/** Tab leads here from the text. */
const Suggestions = ({ begun, first, onPick }: Props) => {
  const owner = useOwner(begun);
  const known = [...first, ...(following.value ?? [])].flatMap((it) => knownPerson(it) ?? []);
  const people = fitting([...owner, ...known], begun).filter((it) => it.user !== me.value?.user);
  if (!people.length) return null;
  return (
    <div class="mentions" role="group" aria-label={texts.value.mentionWhom}>
      {people.slice(0, SUGGESTED_MAX).map((it) => (
        <button key={it.user} type="button" class="line" onClick={() => onPick(it.handle)}>
          <Face {...it} />
          <span>
            <Name {...it} author={it.user} />
          </span>
        </button>
      ))}
    </div>
  );
};

/** The account that has exactly this handle, if there is one. */
function useOwner(handle: string): Person[] {
  const found = useSignal<Person | null>(null);
  useEffect(() => {
    if (handle.length < HANDLE_CHARACTERS_MIN) return;
    const timer = setTimeout(async () => {
      // Most handles that are being typed have no owner, and a failure only costs a suggestion.
      const owner = await call('get', '/v1/handles/{handle}', { path: { handle }, isPatient: false }).catch(() => null);
      if (owner) found.value = owner;
    }, TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [handle]);
  return found.value?.handle === handle ? [found.value] : [];
}
