// Drag and drop. Elements with `data-folder` take entries and the device's files; the rest of the window takes files.
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { Problem } from '../parts/Problem';
import { useAttempts } from '../parts/work';
import { isolated } from '../userText';
import { moveAll } from './batches';
import { droppedIn, upload } from './queue';
import { type Entry, isSamePath, type Location, namesOf } from './rules';
import { nameOfAll, texts } from './texts';

const ENTRIES = 'application/x-roost-entries';

let dragged: readonly Entry[] = [];

export function startDrag({ dataTransfer }: DragEvent, entries: readonly Entry[]) {
  if (!dataTransfer) return;
  dragged = entries;
  dataTransfer.setData(ENTRIES, String(entries.length));
  dataTransfer.effectAllowed = 'move';
  const label = Object.assign(document.createElement('p'), { className: 'drive-dragged' });
  label.textContent = nameOfAll(entries);
  dataTransfer.setDragImage(document.body.appendChild(label), 0, 0);
  requestAnimationFrame(() => label.remove());
}

export const Drops = ({ at, onMoved }: { at: Location; onMoved: () => void }) => {
  const uploadsTo = useSignal<string | null>(null);
  const { error, attempt } = useAttempts();
  useEffect(() => {
    const onDrag = (event: DragEvent) => {
      const { type, dataTransfer, target } = event;
      document.querySelector('[data-over]')?.removeAttribute('data-over');
      uploadsTo.value = null;
      if (type === 'dragend') dragged = [];
      if (!dataTransfer || type === 'dragend' || type === 'dragleave') return;

      const element = target instanceof Element ? target.closest<HTMLElement>('[data-folder]') : null;
      const path = element?.dataset['folder'] ?? at.path;
      const isMove = dataTransfer.types.includes(ENTRIES);
      const isElsewhere = dragged.length && !isSamePath(path, at.path) && dragged.every((it) => it.path !== path);
      if (!(isMove ? isElsewhere : dataTransfer.types.includes('Files'))) return;

      event.preventDefault();
      if (type !== 'drop') {
        element?.setAttribute('data-over', '');
        if (!isMove) uploadsTo.value = path;
      } else if (isMove) void moveAll(at, dragged, path).then(onMoved);
      else void attempt(async () => upload({ ...at, path }, await droppedIn(dataTransfer)));
    };
    const stop = new AbortController();
    for (const it of ['dragenter', 'dragover', 'dragleave', 'dragend', 'drop'] as const) {
      addEventListener(it, onDrag, { signal: stop.signal });
    }
    return () => stop.abort();
  }, []);
  return (
    <>
      {uploadsTo.value && (
        <div class="drive-drop">
          <p>{texts.value.dropInto(isolated(namesOf(uploadsTo.value).at(-1) ?? ''))}</p>
        </div>
      )}
      <Problem error={error.value} />
    </>
  );
};
