import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { call } from '../api/client';
import { Empty } from '../parts/Empty';
import { Icon } from '../parts/Icon';
import { Menu, type MenuItem } from '../parts/Menu';
import { Problem } from '../parts/Problem';
import { useAttempts } from '../parts/work';
import { ChooseButton } from '../pictures/ChooseButton';
import { texts as common, date, size } from '../texts';
import { isolated } from '../userText';
import type { Props } from './Browser';
import { useOwnChanges, useSharedChanges } from './changes';
import { DeleteDialog, MoveDialog, NewFolderDialog, RenameDialog } from './dialogs';
import { Download, List, Row } from './parts';
import { contentAddress, type Entry, kindOf, type Location, mayEdit, type Role } from './rules';
import { ShareDialog } from './ShareDialog';
import { texts } from './texts';
import { Uploads } from './Uploads';
import { droppedIn, sourceOf, upload } from './queue';
import { usePages } from './usePages';

const DIALOGS = { share: ShareDialog, rename: RenameDialog, move: MoveDialog, delete: DeleteDialog };
type Action = keyof typeof DIALOGS;

/** The entries of a folder, live, with what the caller's role allows. */
export const Folder = ({ at, addressOf }: Props) => {
  const list = usePages((page) => call('get', '/v1/drive/entries', { query: { ...at, ...page } }));
  const chosen = useSignal<{ action: Action; entry: Entry } | 'new' | null>(null);
  const first = list.pages.value?.[0];
  const role = first?.role ?? 'visitor';
  const said = texts.value;
  useOwnChanges(list.reload, !at.share);
  useSharedChanges(at.share, first?.changes, list.reload);
  const onClose = () => {
    chosen.value = null;
    void list.reload();
  };
  const row = (entry: Entry) => (
    <Row key={entry.entry} icon={kindOf(entry)} name={entry.name} note={noteOf(entry)} href={addressOf(entry.path)}>
      {entry.file && (
        <Download
          href={contentAddress({ ...at, path: entry.path })}
          file={entry.name}
          name={said.downloadOf(isolated(entry.name))}
        />
      )}
      {mayEdit(role) && (
        <Menu
          name={said.actionsOf(isolated(entry.name))}
          look="plain tool"
          items={menuOf(role, (action) => {
            chosen.value = { action, entry };
          })}
        />
      )}
    </Row>
  );
  const open = chosen.value;
  const Opened = open && open !== 'new' && DIALOGS[open.action];
  return (
    <>
      {mayEdit(role) && (
        <Tools
          at={at}
          onNewFolder={() => {
            chosen.value = 'new';
          }}
        />
      )}
      <List
        list={list}
        rows={(page) => page.entries.map(row)}
        empty={<Empty title={said.emptyFolder}>{mayEdit(role) && <p>{said.dropHint}</p>}</Empty>}
      />
      {first && !at.share && <Quota version={first.changes ?? ''} />}
      {open === 'new' && <NewFolderDialog at={at} onClose={onClose} />}
      {Opened && <Opened at={{ ...at, path: open.entry.path }} entry={open.entry} onClose={onClose} />}
    </>
  );
};

const noteOf = ({ file, created_at, is_shared }: Entry) =>
  [file && size(file.size), date(file?.modified_at ?? created_at), is_shared && texts.value.isShared]
    .filter(Boolean)
    .join(' · ');

function menuOf(role: Role, choose: (action: Action) => void): MenuItem[] {
  const { share, rename, move } = texts.value;
  const sharing: MenuItem = { icon: 'link', text: share, onChoose: () => choose('share') };
  return [
    ...(role === 'owner' ? [sharing] : []),
    { icon: 'edit', text: rename, onChoose: () => choose('rename') },
    { icon: 'folder', text: move, onChoose: () => choose('move') },
    { icon: 'delete', text: common.value.delete, isDanger: true, onChoose: () => choose('delete') },
  ];
}

/** The ways to add something: buttons, and a drop anywhere in the window. */
const Tools = ({ at, onNewFolder }: { at: Location; onNewFolder: () => void }) => {
  const isOver = useSignal(false);
  const { error, attempt } = useAttempts();
  const said = texts.value;
  useEffect(() => {
    const onDrag = (event: DragEvent) => {
      const { type, dataTransfer } = event;
      if (!dataTransfer?.types.includes('Files')) return;
      event.preventDefault();
      isOver.value = type === 'dragover';
      if (type === 'drop') void attempt(async () => upload(at, await droppedIn(dataTransfer)));
    };
    const stop = new AbortController();
    for (const it of ['dragover', 'dragleave', 'drop'] as const) addEventListener(it, onDrag, { signal: stop.signal });
    return () => stop.abort();
  }, []);
  return (
    <>
      <div class="drive-bar">
        <ChooseButton
          wanted="files"
          name={said.upload}
          look="button fruit"
          hasMany
          onChoose={(files) => upload(at, files.map(sourceOf))}
        >
          <Icon name="up" />
          {said.upload}
        </ChooseButton>
        <button type="button" class="button" onClick={onNewFolder}>
          <Icon name="add" />
          {said.newFolder}
        </button>
      </div>
      {isOver.value && <p class="drive-drop">{said.dropNow}</p>}
      <Problem error={error.value} />
      <Uploads />
    </>
  );
};

/** Read again when `version` changes. */
const Quota = ({ version }: { version: string }) => {
  const { pages, reload } = usePages(async () => ({ ...(await call('get', '/v1/me/storage')), next: null }));
  useEffect(() => void reload(), [version]);
  const storage = pages.value?.[0];
  if (!storage) return null;
  return (
    <label class="drive-quota">
      <progress value={storage.used_bytes} max={storage.quota_bytes} />
      {texts.value.used(size(storage.used_bytes), size(storage.quota_bytes))}
    </label>
  );
};
