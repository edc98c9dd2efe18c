// Dialogs that create, rename, move and delete entries.
import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Dialog } from '../parts/Dialog';
import { Icon } from '../parts/Icon';
import { Sure } from '../parts/Sure';
import { texts as common, language } from '../texts';
import { deleteAll, move, moveAll } from './batches';
import { useListing } from './listing';
import { Form, List } from './parts';
import { type Entry, join, type Location, NAME_CHARS_MAX, parentOf, sorted, stemOf } from './rules';
import { nameOfAll, texts } from './texts';

/** `entries` are in the folder `at`. */
export type DialogProps = { at: Location; entries: readonly Entry[]; onClose: () => void };

type NameProps = { title: string; name?: string; onName: (name: string) => Promise<unknown>; onClose: () => void };

const NameDialog = ({ title, name = '', onName, onClose }: NameProps) => (
  <Dialog title={title} onClose={onClose}>
    <Form action={common.value.save} onSubmit={(field) => onName(field('name')).then(onClose)} onCancel={onClose}>
      <label class="field">
        {texts.value.name}
        <input
          name="name"
          dir="auto"
          defaultValue={name}
          autocomplete="off"
          maxLength={NAME_CHARS_MAX}
          pattern="(?!\.\.?$)[^\/]+"
          title={texts.value.nameHint}
          required
          onFocus={({ currentTarget: field }) => field.setSelectionRange(0, stemOf(field.value).length)}
        />
      </label>
    </Form>
  </Dialog>
);

export const NewFolderDialog = ({ at, onClose }: DialogProps) => (
  <NameDialog
    title={texts.value.newFolder}
    onName={(name) => call('post', '/v2/drive/folders', { body: { ...at, path: join(at.path, name) } })}
    onClose={onClose}
  />
);

export const RenameDialog = ({ at, entries: [entry], onClose }: DialogProps) => (
  <NameDialog
    title={texts.value.rename}
    name={entry!.name}
    onName={async (name) => name === entry!.name || move(at, entry!, join(at.path, name))}
    onClose={onClose}
  />
);

export const MoveDialog = ({ at, entries, onClose }: DialogProps) => {
  const target = useSignal(parentOf(entries[0]!.path));
  const path = target.value;
  const list = useListing({ ...at, path });
  const moved = new Set(entries.map((it) => it.entry));
  const isTarget = (it: Entry) => !it.file && !moved.has(it.entry);
  const submit = async () => {
    void moveAll(at, entries, path);
    onClose();
  };
  const said = texts.value;
  const open = (folder: string) => (event: { currentTarget: HTMLButtonElement }) => {
    // The pressed button goes away.
    event.currentTarget.form?.querySelector('output')?.focus();
    target.value = folder;
  };
  const row = (it: Entry) => (
    <li key={it.entry}>
      <button type="button" class="line" onClick={open(it.path)}>
        <Icon name="folder" />
        <bdi>{it.name}</bdi>
      </button>
    </li>
  );
  return (
    <Dialog title={said.moveOf(nameOfAll(entries))} onClose={onClose}>
      <Form action={said.moveHere} onSubmit={submit} onCancel={onClose}>
        <output tabIndex={-1}>
          <bdi>{path}</bdi>
        </output>
        <div class="drive-folders">
          {path !== '/' && (
            <button type="button" class="line" onClick={open(parentOf(path))}>
              <Icon name="up" />
              {said.parent}
            </button>
          )}
          <List
            list={list}
            rows={(page) =>
              sorted(page.items.filter(isTarget), { by: 'name', isDescending: false }, language.value).map(row)
            }
          />
        </div>
      </Form>
    </Dialog>
  );
};

export const DeleteDialog = ({ at, entries, onClose }: DialogProps) => (
  <Sure
    title={common.value.deleteOf(nameOfAll(entries))}
    text={at.share ? texts.value.deleteSharedSure : texts.value.deleteSure}
    onDelete={async () => {
      void deleteAll(at, entries);
      onClose();
    }}
    onClose={onClose}
  />
);
