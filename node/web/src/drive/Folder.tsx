import { useComputed, useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect, useMemo } from 'preact/hooks';
import { isPassing } from 'roost-sdk';
import { call } from '../api/client';
import { Empty } from '../parts/Empty';
import { Ghosts } from '../parts/Ghosts';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { Toast } from '../parts/Toast';
import { useAttempts } from '../parts/work';
import { ChooseButton } from '../pictures/ChooseButton';
import { language, size } from '../texts';
import { sharedAt } from './access';
import { type Action, download, isAllowed, itemsFor } from './actions';
import type { Props } from './Browser';
import { useOwnChanges, useSharedChanges } from './changes';
import { Drops } from './Drops';
import { DeleteDialog, MoveDialog, NewFolderDialog, RenameDialog } from './dialogs';
import { Entries } from './Entries';
import { isGrid, order, useListing, visited } from './listing';
import { IconButton, Tool } from './parts';
import { sourceOf, upload } from './queue';
import { archiveAddress, type Entry, type Location, mayEdit, type Role, sorted } from './rules';
import { ShareDialog } from './ShareDialog';
import { type Selection, selectionOf } from './selection';
import { texts } from './texts';
import { usePages } from './usePages';

const DIALOGS = {
  new: NewFolderDialog,
  share: ShareDialog,
  rename: RenameDialog,
  move: MoveDialog,
  delete: DeleteDialog,
};

/** The entries of a folder, live, with what the caller's role allows. */
export const Folder = ({ at, addressOf }: Props) => {
  const list = useListing(at);
  const all = useComputed(() => sorted(list.pages.value?.[0]?.items ?? [], order.value, language.value));
  const selection = useMemo(() => selectionOf(all), []);
  const opened = useSignal<{ action: keyof typeof DIALOGS; entries: readonly Entry[] } | null>(null);
  const downloads = useAttempts();
  useEffect(
    () =>
      selection.entries.subscribe(() => {
        downloads.error.value = null;
      }),
    [],
  );
  const [listing, error, said, open] = [list.pages.value?.[0], list.error.value, texts.value, opened.value];
  const above = usePages(async () => ({ folders: at.share ? [] : await sharedAt(at.path), next: null }));
  const through = above.pages.value?.[0]?.folders.at(-1)?.path;
  useOwnChanges(() => Promise.all([list.reload(), above.reload()]), !at.share);
  useSharedChanges(at.share, listing?.changes, list.reload);
  visited.entries = all.value;

  const problem = <Problem error={error} {...(isPassing(error) && { onRetry: list.reload })} />;
  if (!listing || (error && !isPassing(error))) return error ? problem : <Ghosts />;
  const { role } = listing;
  const onAction = (action: Action, entries: readonly Entry[]) => {
    if (!entries.length || !isAllowed(action, role, entries.length > 1)) return;
    if (action === 'download') void downloads.attempt(async () => download(at, entries, all.value.length));
    else opened.value = { action, entries };
  };
  const onNewFolder = () => {
    opened.value = { action: 'new', entries: [] };
  };
  const onClose = () => {
    if (opened.value !== open) return;
    opened.value = null;
    void list.reload();
  };
  const Opened = open && DIALOGS[open.action];
  return (
    <>
      <Toolbar role={role} selection={selection} onAction={onAction}>
        {mayEdit(role) && <UploadButton at={at} />}
        {mayEdit(role) && <Tool icon="add" text={said.newFolder} onChoose={onNewFolder} />}
        {all.value.length > 0 && (
          <a class={`button ${mayEdit(role) ? 'drive-tool' : 'primary'}`} href={archiveAddress(at)} download="">
            <Icon name="download" />
            <span>{said.downloadAll}</span>
          </a>
        )}
      </Toolbar>
      {mayEdit(role) && <Drops at={at} onMoved={list.reload} />}
      {problem}
      <Toast error={downloads.error.value} />
      {all.value.length ? (
        <Entries {...{ at, role, through, selection, addressOf, onAction }} entries={all.value} />
      ) : (
        <Empty title={said.emptyFolder}>{mayEdit(role) && <p>{said.dropHint}</p>}</Empty>
      )}
      <div class="drive-summary">
        <p>{said.items(all.value.length)}</p>
        {!at.share && <Quota version={listing.changes ?? ''} />}
      </div>
      {Opened && <Opened at={at} entries={open.entries} onClose={onClose} />}
    </>
  );
};

type ToolbarProps = {
  role: Role;
  selection: Selection;
  onAction: (action: Action, entries: readonly Entry[]) => void;
  children: ComponentChildren;
};

/** The actions for the selection, or `children` while there is none. */
const Toolbar = ({ role, selection, onAction, children }: ToolbarProps) => {
  const [said, entries] = [texts.value, selection.entries.value];
  const items = itemsFor(role, entries.length > 1, (action) => onAction(action, entries));
  const switchLayout = () => {
    isGrid.value = !isGrid.value;
  };
  const layout = isGrid.value ? 'list' : 'grid';
  return (
    <div class="drive-bar drive-toolbar">
      {entries.length ? items.map((it) => <Tool key={it.icon} {...it} />) : children}
      <p role="status">{entries.length > 0 && said.selected(entries.length)}</p>
      {entries.length ? (
        <IconButton icon="close" name={said.selectNone} onClick={() => selection.set([])} />
      ) : (
        <IconButton icon={layout} name={said.layouts[layout]} onClick={switchLayout} />
      )}
    </div>
  );
};

const UploadButton = ({ at }: { at: Location }) => (
  <ChooseButton
    wanted="files"
    name={texts.value.upload}
    look="button primary"
    hasMany
    onChoose={(files) => upload(at, files.map(sourceOf))}
  >
    <Icon name="up" />
    {texts.value.upload}
  </ChooseButton>
);

/** Read again when `version` changes. */
const Quota = ({ version }: { version: string }) => {
  const { pages, reload } = usePages(async () => ({ ...(await call('get', '/v2/me/storage')), next: null }));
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
