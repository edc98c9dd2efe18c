import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Empty } from '../parts/Empty';
import { Problem } from '../parts/Problem';
import { Sure } from '../parts/Sure';
import { useAttempts } from '../parts/work';
import { ago, size } from '../texts';
import { useTitle } from '../title';
import { isolated } from '../userText';
import { useOwnChanges } from './changes';
import { Heading, IconButton, List, Row } from './parts';
import { namesOf, parentOf, type Schemas } from './rules';
import { texts } from './texts';
import { usePages } from './usePages';

type Item = Schemas['TrashItem'];

const nameOf = ({ path }: Item) => namesOf(path).at(-1)!;

export const Trash = () => {
  const list = usePages((query) => call('get', '/v2/drive/trash', { query }));
  const asked = useSignal<Item | 'all' | null>(null);
  const restored = useSignal<string | null>(null);
  const { error, attempt } = useAttempts();
  const [said, doomed] = [texts.value, asked.value];
  useTitle(said.tabs.trash);
  useOwnChanges(list.reload);
  const ask = (what: Item | 'all' | null) => {
    asked.value = what;
  };
  const restore = ({ item }: Item) =>
    attempt(async () => {
      restored.value = (await call('post', '/v2/drive/trash/{item}/restore', { path: { item } })).path;
      await list.reload();
    });
  const purge = async (what: Item | 'all') => {
    if (what === 'all') await call('delete', '/v2/drive/trash');
    else await call('delete', '/v2/drive/trash/{item}', { path: { item: what.item } });
    await list.reload();
    ask(null);
  };
  const row = (it: Item) => {
    const bytes = it.size ?? null;
    const note = [ago(it.deleted_at), bytes !== null && size(bytes), isolated(parentOf(it.path))].filter(Boolean);
    return (
      <Row key={it.item} icon={bytes === null ? 'folder' : 'file'} name={nameOf(it)} note={note.join(' · ')}>
        <IconButton icon="again" name={said.restoreOf(isolated(nameOf(it)))} onClick={() => restore(it)} />
        <IconButton icon="delete" name={said.purgeOf(isolated(nameOf(it)))} onClick={() => ask(it)} />
      </Row>
    );
  };
  return (
    <>
      <Heading tab="trash" />
      <div class="drive-bar">
        <p class="hint" role="status">
          {restored.value ? said.restoredTo(isolated(restored.value)) : said.trashKept}
        </p>
        {Boolean(list.pages.value?.[0]?.items.length) && (
          <button type="button" class="button danger" onClick={() => ask('all')}>
            {said.emptyTrash}
          </button>
        )}
      </div>
      <Problem error={error.value} />
      <List list={list} rows={(page) => page.items.map(row)} empty={<Empty title={said.trashEmpty} />} />
      {doomed && (
        <Sure
          title={doomed === 'all' ? said.emptyTrash : said.purgeOf(isolated(nameOf(doomed)))}
          text={said.purgeSure}
          onDelete={() => purge(doomed)}
          onClose={() => ask(null)}
        />
      )}
    </>
  );
};
