import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Empty } from '../parts/Empty';
import { Sure } from '../parts/Sure';
import { handleOf } from '../people';
import { useTitle } from '../title';
import { isolated } from '../userText';
import { Heading, IconButton, List, Row } from './parts';
import { kindOfFile, pageAddress, type Schemas } from './rules';
import { texts } from './texts';
import { usePages } from './usePages';

type Folder = Schemas['SharedFolder'];

/** The files and folders that others share with the user. */
export const Shared = () => {
  const list = usePages((query) => call('get', '/v2/drive/shares', { query }));
  const leaving = useSignal<Folder | null>(null);
  const said = texts.value;
  useTitle(said.tabs.shared);
  const ask = (folder: Folder | null) => {
    leaving.value = folder;
  };
  const leave = async () => {
    await call('delete', '/v2/drive/shares/{share}', { path: { share: leaving.value!.share } });
    await list.reload();
    ask(null);
  };
  const row = (it: Folder) => (
    <Row
      key={it.share}
      icon={it.is_file ? kindOfFile(it.name) : 'folder'}
      name={it.name}
      note={`@${handleOf(it.owner) ?? '…'} · ${said.roles[it.role === 'editor' ? 'editor' : 'viewer']}`}
      href={pageAddress({ share: it.share, path: '/' })}
    >
      <IconButton icon="leave" name={said.leaveOf(isolated(it.name))} onClick={() => ask(it)} />
    </Row>
  );
  return (
    <>
      <Heading tab="shared" />
      <List list={list} rows={(page) => page.items.map(row)} empty={<Empty title={said.nothingShared} />} />
      {leaving.value && (
        <Sure
          title={said.leaveOf(isolated(leaving.value.name))}
          text={said.leaveSure}
          action={said.leave}
          onDelete={leave}
          onClose={() => ask(null)}
        />
      )}
    </>
  );
};
