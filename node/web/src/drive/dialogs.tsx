// Dialogs that create, rename, move and delete entries.
import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Dialog } from '../parts/Dialog';
import { Icon } from '../parts/Icon';
import { Sure } from '../parts/Sure';
import { texts as common } from '../texts';
import { isolated } from '../userText';
import { Form, List } from './parts';
import { type Entry, join, type Location, parentOf } from './rules';
import { texts } from './texts';
import { usePages } from './usePages';

export type DialogProps = { at: Location; entry: Entry; onClose: () => void };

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
          maxLength={255}
          pattern="(?!\.\.?$)[^\/]+"
          title={texts.value.nameHint}
          required
        />
      </label>
    </Form>
  </Dialog>
);

export const NewFolderDialog = ({ at, onClose }: Omit<DialogProps, 'entry'>) => (
  <NameDialog
    title={texts.value.newFolder}
    onName={(name) => call('post', '/v1/drive/folders', { body: { ...at, path: join(at.path, name) } })}
    onClose={onClose}
  />
);

async function move({ path: from, ...share }: Location, { entry }: Entry, to: string) {
  if (to !== from) await call('post', '/v1/drive/moves', { body: { ...share, from, to, entry } });
}

export const RenameDialog = ({ at, entry, onClose }: DialogProps) => (
  <NameDialog
    title={texts.value.rename}
    name={entry.name}
    onName={(name) => move(at, entry, join(parentOf(at.path), name))}
    onClose={onClose}
  />
);

export const MoveDialog = ({ at, entry, onClose }: DialogProps) => {
  const target = useSignal(parentOf(at.path));
  const path = target.value;
  const list = usePages((page) => call('get', '/v1/drive/entries', { query: { ...at, path, ...page } }), path);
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
    <Dialog title={said.moveOf(isolated(entry.name))} onClose={onClose}>
      <Form
        action={said.moveHere}
        onSubmit={() => move(at, entry, join(path, entry.name)).then(onClose)}
        onCancel={onClose}
      >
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
            rows={(page) => page.entries.filter((it) => !it.file && it.entry !== entry.entry).map(row)}
          />
        </div>
      </Form>
    </Dialog>
  );
};

export const DeleteDialog = ({ at, entry: { name, file }, onClose }: DialogProps) => (
  <Sure
    title={common.value.deleteOf(isolated(name))}
    text={at.share ? texts.value.deleteSharedSure : texts.value.deleteSure}
    onDelete={() =>
      call('delete', '/v1/drive/entry', { query: { ...at, ...(file && { base: file.revision }) } }).then(onClose)
    }
    onClose={onClose}
  />
);
