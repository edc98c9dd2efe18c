// The entries of a folder as a table or a grid, with sorting and with selection by mouse and keyboard.
import { useComputed, useSignal } from '@preact/signals';
import { useEffect, useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { Icon } from '../parts/Icon';
import { Menu } from '../parts/Menu';
import { date, dateAndTime, size, timeOfDay } from '../texts';
import { isolated } from '../userText';
import { type Action, itemsFor } from './actions';
import { startDrag } from './Drops';
import { isGrid, order, visited } from './listing';
import { COLUMNS, type Entry, kindOf, type Location, mayEdit, modifiedAt, type Role, thumbnailAddress } from './rules';
import type { Selection } from './selection';
import { texts } from './texts';

/** Rows that are added whenever the end of the table comes near. */
const DRAWN_STEP = 100;
/** Most rows that are drawn at once to show where the user has been. */
const RESUMED_MAX = 2_000;

type Props = {
  at: Location;
  role: Role;
  /** The nearest shared folder above the entries, in one's own drive. */
  through: string | undefined;
  entries: readonly Entry[];
  selection: Selection;
  addressOf: (path: string) => string;
  onAction: (action: Action, entries: readonly Entry[]) => void;
};

export const Entries = (props: Props) => {
  const { entries, selection, role } = props;
  const body = useRef<HTMLTableSectionElement>(null);
  // A user who comes back from an entry goes on there.
  const start = useMemo(() => entries.slice(0, RESUMED_MAX).findIndex((it) => it.entry === visited.entry), []);
  const drawn = useSignal(Math.max(0, start) + DRAWN_STEP);
  useLayoutEffect(() => focusRow(body.current!, start), []);
  useLayoutEffect(() => {
    const listener = (event: KeyboardEvent) => onKey(event, body.current!, props);
    addEventListener('keydown', listener);
    return () => removeEventListener('keydown', listener);
  });
  useEffect(() => {
    if (drawn.value >= entries.length) return;
    const onNear = (seen: IntersectionObserverEntry[]) => {
      if (seen.some((it) => it.isIntersecting)) drawn.value += DRAWN_STEP;
    };
    const watcher = new IntersectionObserver(onNear, { rootMargin: '100%' });
    watcher.observe(body.current!.lastElementChild!);
    return () => watcher.disconnect();
  }, [entries, drawn.value]);
  // Rows whose properties stay the same are not rendered again.
  const folder = useMemo(() => props, [role, props.through]);
  return (
    <table class={`drive-entries ${isGrid.value ? 'is-grid' : 'is-list'}`} aria-label={texts.value.entries}>
      <Head entries={entries} selection={selection} />
      <tbody ref={body}>
        {entries.slice(0, drawn.value).map((it) => (
          <EntryRow key={it.entry} entry={it} folder={folder} />
        ))}
      </tbody>
    </table>
  );
};

const focusRow = (body: HTMLTableSectionElement, index: number) => body.rows[index]?.querySelector('input')?.focus();

function onKey(event: KeyboardEvent, body: HTMLTableSectionElement, { entries, selection, onAction }: Props) {
  const [{ key }, target] = [event, event.target as Element];
  if (event.defaultPrevented || event.altKey || target.closest('dialog, form, [role=menu]')) return;
  const rows = [...body.rows];
  const at = rows.findIndex((it) => it.contains(target));
  const across = rows.filter((it) => it.offsetTop === rows[0]!.offsetTop).length;
  const steps: Record<string, number> = {
    ArrowDown: at < 0 ? 0 : at + across,
    ArrowUp: at - across,
    ...(across > 1 && { ArrowLeft: at - 1, ArrowRight: at + 1 }),
    Home: 0,
    End: entries.length - 1,
  };
  const targets = selection.entries.value.length ? selection.entries.value : entries.slice(at, at + 1);
  if (event.ctrlKey || event.metaKey) {
    // With a Korean layout the key is not called "a".
    if (/^[a-z]$/i.test(key) ? key.toLowerCase() !== 'a' : event.code !== 'KeyA') return;
    selection.set(entries);
  } else if (key in steps) {
    const to = Math.max(0, Math.min(steps[key]!, entries.length - 1));
    if (event.shiftKey) selection.extend(entries[to]!, entries[at]);
    focusRow(body, Math.min(to, rows.length - 1));
  } else if (key === 'Escape') selection.set([]);
  else if (key === 'Delete' || key === 'Backspace') onAction('delete', targets);
  else if (key === 'F2') onAction('rename', targets);
  else if (key === 'Enter' && target.matches('input')) rows[at]?.querySelector('a')?.click();
  else return;
  event.preventDefault();
}

const Head = ({ entries, selection }: Pick<Props, 'entries' | 'selection'>) => {
  const [said, { by, isDescending }, count] = [texts.value, order.value, selection.entries.value.length];
  const direction = isDescending ? 'descending' : 'ascending';
  return (
    <thead>
      <tr>
        <td class="drive-check">
          <label>
            <input
              type="checkbox"
              aria-label={said.selectAll}
              checked={count === entries.length}
              indeterminate={count > 0 && count < entries.length}
              onClick={() => selection.set(count === entries.length ? [] : entries)}
            />
          </label>
        </td>
        {COLUMNS.map((it) => (
          <th key={it} scope="col" aria-sort={it === by ? direction : undefined}>
            <button
              type="button"
              class="plain"
              onClick={() => {
                order.value = { by: it, isDescending: it === by ? !isDescending : it !== 'name' };
              }}
            >
              {said[it]}
              {it === by && <Icon name={isDescending ? 'down' : 'up'} />}
            </button>
          </th>
        ))}
        <td />
      </tr>
    </thead>
  );
};

const EntryRow = ({ entry, folder }: { entry: Entry; folder: Omit<Props, 'entries'> }) => {
  const { at, role, through, selection, addressOf, onAction } = folder;
  const isSelected = useComputed(() => selection.has(entry)).value;
  const isAmongMany = useComputed(() => selection.targetsOf(entry).length > 1).value;
  const [said, name, modified] = [texts.value, isolated(entry.name), modifiedAt(entry)];
  const sharing = entry.is_shared ? said.isShared : through && said.through(isolated(through));
  // By the path of the event: the item of a menu may have left the page when its click arrives here.
  const isIn = (event: Event, selector: string) =>
    event.composedPath().some((it) => it instanceof Element && it.matches(selector));
  const onClick = (event: MouseEvent) => {
    const [isBox, isToggle] = [isIn(event, 'input'), event.ctrlKey || event.metaKey];
    // A label passes its click on to the box, and a plain click on the name opens the entry.
    if (!isBox && isIn(event, event.shiftKey || isToggle ? 'label, .menu' : 'label, .menu, a')) return;
    if (!isBox) event.preventDefault();
    if (event.shiftKey) selection.extend(entry);
    else if (isBox || isToggle) selection.toggle(entry);
    else selection.set([entry]);
    const box = (event.currentTarget as Element).querySelector('input')!;
    // The browser has toggled the box, also where a range leaves it selected.
    box.checked = selection.has(entry);
    box.focus({ preventScroll: true });
  };
  return (
    <tr
      data-folder={entry.file ? undefined : entry.path}
      draggable={mayEdit(role)}
      onDragStart={(event) => startDrag(event, selection.targetsOf(entry))}
      onClick={onClick}
      onDblClick={(event) => isIn(event, 'label, .menu, a') || event.currentTarget.querySelector('a')!.click()}
    >
      <td class="drive-check">
        <label>
          <input type="checkbox" aria-label={said.selectOf(name)} checked={isSelected} />
        </label>
      </td>
      <td class="drive-name">
        <a href={addressOf(entry.path)} title={name} draggable={false}>
          <Thumbnail key={entry.file?.revision} entry={entry} at={at} />
          <bdi>{entry.name}</bdi>
        </a>
        {sharing && (
          <span role="img" aria-label={sharing} title={sharing}>
            <Icon name="people" />
          </span>
        )}
      </td>
      <td class="drive-modified" title={dateAndTime(modified)}>
        {date(modified)} <span>{timeOfDay(modified)}</span>
      </td>
      <td class="drive-size">{entry.file && size(entry.file.size)}</td>
      <td class="drive-actions">
        <Menu
          name={said.actionsOf(name)}
          look="plain tool"
          items={itemsFor(role, isAmongMany, (action) => onAction(action, selection.targetsOf(entry)))}
        />
      </td>
    </tr>
  );
};

const Thumbnail = ({ at, entry }: { at: Location; entry: Entry }) => {
  const hasFailed = useSignal(false);
  const kind = kindOf(entry);
  const onError = () => {
    hasFailed.value = true;
  };
  return (
    <span class="drive-thumbnail" data-kind={kind}>
      {kind === 'picture' && !hasFailed.value ? (
        <img
          loading="lazy"
          fetchpriority="low"
          src={thumbnailAddress(at, entry, 'small')}
          alt=""
          draggable={false}
          onError={onError}
        />
      ) : (
        <Icon name={kind} />
      )}
    </span>
  );
};
