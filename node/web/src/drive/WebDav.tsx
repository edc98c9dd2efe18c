import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Sure } from '../parts/Sure';
import { texts as common, date } from '../texts';
import { useTitle } from '../title';
import { isolated } from '../userText';
import { Copyable, Form, Heading, IconButton, List, Row } from './parts';
import type { Schemas } from './rules';
import { texts } from './texts';
import { usePages } from './usePages';

type Key = Schemas['AccessKeyView'];

/** Keys for this bucket open the drive, and nothing else. */
const BUCKET = '.drive';

/** The addresses by which other programs mount the drive and shared folders, and their access keys. */
export const WebDav = () => {
  const shares = usePages((query) => call('get', '/v1/drive/shares', { query }));
  const said = texts.value;
  useTitle(said.mount);
  const row = ({ share, name }: Schemas['SharedFolder']) => (
    <li key={share}>
      <Copyable label={isolated(name)} text={`${location.origin}/dav-shared/${share}/`} />
    </li>
  );
  return (
    <>
      <Heading tab="webDav" />
      <h2 class="drive-heading">{said.mount}</h2>
      <p class="intro">{said.mountMore}</p>
      <div class="drive-fields">
        <Copyable label={said.tabs.own} text={`${location.origin}/dav/`} />
        <List list={shares} rows={(page) => page.shares.map(row)} />
      </div>
      <Keys />
    </>
  );
};

const Keys = () => {
  const list = usePages(({ limit: _, ...query }) => call('get', '/v1/me/access-keys', { query }));
  const created = useSignal<{ access_key_id: string; secret_access_key: string } | null>(null);
  const doomed = useSignal<Key | null>(null);
  const said = texts.value;
  const ask = (key: Key | null) => {
    doomed.value = key;
  };
  const create = async (label: string) => {
    created.value = await call('post', '/v1/me/access-keys', { body: { bucket: BUCKET, label } });
    await list.reload();
  };
  const remove = async () => {
    const { access_key_id } = doomed.value!;
    await call('delete', '/v1/me/access-keys/{access_key_id}', { path: { access_key_id } });
    if (created.value?.access_key_id === access_key_id) created.value = null;
    await list.reload();
    ask(null);
  };
  const nameOf = (key: Key) => key.label || common.value.noLabel;
  const row = (it: Key) => (
    <Row key={it.access_key_id} icon="password" name={nameOf(it)} note={`${date(it.created_at)} · ${it.access_key_id}`}>
      <IconButton icon="delete" name={common.value.deleteOf(isolated(nameOf(it)))} onClick={() => ask(it)} />
    </Row>
  );
  return (
    <>
      <h2 class="drive-heading">{said.keys}</h2>
      <div class="drive-fields">
        <Form action={said.createKey} onSubmit={(field) => create(field('label'))}>
          <label class="field">
            {said.keyLabel}
            <input name="label" dir="auto" autocomplete="off" maxLength={100} required />
          </label>
        </Form>
        <p role="status">{created.value && said.keyOnce}</p>
        {created.value && <Copyable label={said.userName} text={created.value.access_key_id} />}
        {created.value && <Copyable label={common.value.password} text={created.value.secret_access_key} />}
      </div>
      <List list={list} rows={(page) => page.access_keys.filter((it) => it.bucket === BUCKET).map(row)} />
      {doomed.value && (
        <Sure
          title={common.value.deleteOf(isolated(nameOf(doomed.value)))}
          text={said.deleteKeySure}
          onDelete={remove}
          onClose={() => ask(null)}
        />
      )}
    </>
  );
};
