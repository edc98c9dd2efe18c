import { useSignal } from '@preact/signals';
import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { draft } from '../drafts';
import { isImeKey } from '../parts/ime';
import { Problem } from '../parts/Problem';
import { useLoaded } from '../parts/useLoaded';
import { texts as common, language } from '../texts';
import { type Emoji, type Group, search } from './search';
import '../style/emoji.css';

const LANGUAGES = {
  en: {
    load: () => import('emoji-en'),
    find: 'Search emoji',
    none: 'No emoji found',
    recent: 'Recent',
    tone: 'Skin tone',
  },
  ko: {
    load: () => import('emoji-ko'),
    find: '이모지 검색',
    none: '이모지가 없어요',
    recent: '최근 사용',
    tone: '피부색',
  },
};
const TONES = ['✋', '✋🏻', '✋🏼', '✋🏽', '✋🏾', '✋🏿'];
/** As in emoji.css. One row is remembered as recent. */
const COLUMNS = 7;
const STEPS: Record<string, number> = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -COLUMNS, ArrowDown: COLUMNS };
/** Every system that runs the app draws the emoji of this version. */
const COMMON_VERSION = 12;

/** Leaves out what this device would draw as a box or in pieces: those have another width. */
function drawable(groups: readonly Group[]) {
  const canvas = document.createElement('canvas').getContext('2d')!;
  const widthOf = (emoji: string) => canvas.measureText(emoji).width;
  const isDrawn = ([emoji, , , version]: Emoji) => version <= COMMON_VERSION || widthOf(emoji) === widthOf('🦉');
  return groups.map((it) => ({ ...it, emojis: it.emojis.filter(isDrawn) }));
}

type Props = { onPick: (emoji: string) => void };

/** All emoji by group, with a search. Enter picks the first one that is found. */
export const Picker = ({ onPick }: Props) => {
  const said = LANGUAGES[language.value];
  const { value: loaded, error } = useLoaded(`emoji ${language.value}`, said.load);
  const groups = useMemo(() => drawable(loaded.value?.groups ?? []), [loaded.value]);
  const [query, chosen] = [useSignal(''), useSignal(0)];
  const [recent, tone] = [draft<string[]>('emoji recent', []), draft('emoji tone', 0)];
  const element = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    // On a touch screen the keyboard would cover the emoji.
    if (!matchMedia('(pointer: coarse)').matches) element.current!.querySelector('input')!.focus();
  }, []);

  const all = groups.flatMap((it) => it.emojis);
  const found = query.value.trim() ? search(all, query.value) : null;
  const used = recent.value.flatMap((emoji) => all.filter((it) => it[0] === emoji));
  const toned = ([emoji, , , , ...skins]: Emoji) => skins[tone.value - 1] ?? emoji;
  const pick = (it: Emoji) => {
    recent.value = [...new Set([it[0], ...recent.value])].slice(0, COLUMNS);
    onPick(toned(it));
  };
  const onKey = (event: KeyboardEvent) => {
    if (isImeKey(event) || !['Enter', 'ArrowDown'].includes(event.key)) return;
    // Enter would submit the form around the picker.
    event.preventDefault();
    if (event.key === 'ArrowDown') element.current!.querySelector<HTMLElement>('.emoji-grid button')?.focus();
    else if (found?.[0]) pick(found[0]);
  };
  const shown = found
    ? [{ name: said.find, emojis: found }]
    : [{ name: said.recent, emojis: used }, groups[chosen.value]];
  return (
    <div class="emoji-picker" ref={element}>
      <div class="emoji-search">
        <input
          type="search"
          autocomplete="off"
          aria-label={said.find}
          placeholder={said.find}
          value={query}
          onKeyDown={onKey}
          onInput={(event) => {
            query.value = event.currentTarget.value;
          }}
        />
        <select
          aria-label={said.tone}
          value={TONES[tone.value]}
          onChange={(event) => {
            tone.value = event.currentTarget.selectedIndex;
          }}
        >
          {TONES.map((it) => (
            <option key={it}>{it}</option>
          ))}
        </select>
      </div>
      <div class="emoji-groups">
        {groups.map(({ name, emojis }, at) => (
          <button
            key={name}
            type="button"
            title={name}
            aria-label={name}
            aria-pressed={!found && at === chosen.value}
            onClick={() => {
              [query.value, chosen.value] = ['', at];
            }}
          >
            {emojis[0]![0]}
          </button>
        ))}
      </div>
      <div class="emoji-list" key={`${chosen.value} ${query.value}`}>
        <Problem error={error.value} onRetry={() => location.reload()} />
        <p role="status">{loaded.value ? found?.length === 0 && said.none : !error.value && common.value.loading}</p>
        {shown.map((it) => it?.emojis[0] && <Grid key={it.name} {...it} toned={toned} onPick={pick} />)}
      </div>
    </div>
  );
};

type GridProps = Group & { toned: (it: Emoji) => string; onPick: (it: Emoji) => void };

/** Tab stops once in a grid, and the arrows move in it. */
const Grid = ({ name, emojis, toned, onPick }: GridProps) => (
  <div class="emoji-grid" role="group" aria-label={name}>
    <p aria-hidden="true">{name}</p>
    {emojis.map((it, at) => (
      <button
        key={it[0]}
        type="button"
        tabIndex={at ? -1 : 0}
        title={it[1]}
        aria-label={it[1]}
        onClick={() => onPick(it)}
        onKeyDown={(event) => {
          const step = STEPS[event.key];
          if (!step) return;
          event.preventDefault();
          event.currentTarget.parentElement!.querySelectorAll('button')[at + step]?.focus();
        }}
      >
        {toned(it)}
      </button>
    ))}
  </div>
);
