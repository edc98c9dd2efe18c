import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Sure } from '../parts/Sure';
import { me } from '../state';
import { texts as common, dateAndTime } from '../texts';
import { useTitle } from '../title';
import { isolated } from '../userText';
import { Copyable, Form, Heading, List, Row } from './parts';
import type { Schemas } from './rules';
import { texts } from './texts';
import { usePages } from './usePages';

type Key = Schemas['AccessKeyView'];

/** Keys for this bucket open the drive, and nothing else. */
const BUCKET = '.drive';

/** The keys that open the drive, and the ways to connect another device. */
export const Devices = () => {
  const list = usePages(({ limit: _, ...query }) => call('get', '/v2/me/access-keys', { query }));
  const created = useSignal<{ access_key_id: string; secret_access_key: string } | null>(null);
  const doomed = useSignal<Key | null>(null);
  const said = texts.value;
  useTitle(said.tabs.devices);
  const ask = (key: Key | null) => {
    doomed.value = key;
  };
  const create = async (label: string) => {
    created.value = await call('post', '/v2/me/access-keys', { body: { bucket: BUCKET, label } });
    await list.reload();
  };
  const remove = async () => {
    const { access_key_id } = doomed.value!;
    await call('delete', '/v2/me/access-keys/{access_key_id}', { path: { access_key_id } });
    if (created.value?.access_key_id === access_key_id) created.value = null;
    await list.reload();
    ask(null);
  };
  const nameOf = (key: Key) => key.label || common.value.noLabel;
  const noteOf = (key: Key) =>
    [said.added(dateAndTime(key.created_at)), key.is_read_only && said.readOnly, key.access_key_id].filter(Boolean);
  const row = (it: Key) => (
    <Row key={it.access_key_id} icon="device" name={nameOf(it)} note={noteOf(it).join(' · ')}>
      <button type="button" class="button" aria-label={said.revokeOf(isolated(nameOf(it)))} onClick={() => ask(it)}>
        {said.revoke}
      </button>
    </Row>
  );
  return (
    <>
      <Heading tab="devices" />
      <h2 class="drive-heading">{said.keys}</h2>
      <List
        list={list}
        rows={(page) => page.items.filter((it) => it.bucket === BUCKET).map(row)}
        empty={<p class="intro">{said.noKeys}</p>}
      />
      <Instructions />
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
      {doomed.value && (
        <Sure
          title={said.revokeOf(isolated(nameOf(doomed.value)))}
          text={said.revokeSure}
          action={said.revoke}
          onDelete={remove}
          onClose={() => ask(null)}
        />
      )}
    </>
  );
};

/** The commands that synchronize a folder, and the addresses by which other programs mount the drive. */
const Instructions = () => {
  const shares = usePages((query) => call('get', '/v2/drive/shares', { query }));
  const said = texts.value;
  const row = ({ share, name }: Schemas['SharedFolder']) => (
    <li key={share}>
      <Copyable label={isolated(name)} text={`${location.origin}/dav-shared/${share}/`} />
    </li>
  );
  return (
    <>
      <h2 class="drive-heading">{said.sync}</h2>
      <p class="intro">{said.syncMore}</p>
      <div class="drive-fields">
        <Copyable label={said.syncLogin} text={`roost login ${location.origin} --handle ${me.value?.handle}`} />
        <Copyable label={said.syncStart} text="roost sync ~/Drive --watch" />
      </div>
      <h2 class="drive-heading">{said.mount}</h2>
      <p class="intro">{said.mountMore}</p>
      <div class="drive-fields">
        <Copyable label={said.tabs.own} text={`${location.origin}/dav/`} />
        <List list={shares} rows={(page) => page.items.filter((it) => !it.is_file).map(row)} />
      </div>
    </>
  );
};
