// The keyring: lists and revokes keys.
import { useRef } from 'preact/hooks';
import { call } from '../../api/client';
import { Empty } from '../../parts/Empty';
import { dateAndTime } from '../../texts';
import { Act } from '../Act';
import { asOperator, polling } from '../gateway/parts';
import { LockedCredentials } from '../Notices';
import { identity } from '../session';
import { Table } from '../Table';
import { Gaps, useTitle } from '../telemetry/parts';
import { texts } from '../texts';
import { readPages, useWatched } from '../watched';
import { NewKey } from './NewKey';
import '../../style/gateway.css';
import '../../style/access.css';

const COLUMNS = ['name', 'scopes', 'expires', 'lastUsed', 'actions'] as const;
const PAGE = 100;

const readPage = (cursor: string | null) =>
  call('get', '/v2/operator/keys', { ...polling(), query: { limit: PAGE, ...(cursor && { cursor }) } });

const Expiry = ({ at }: { at: string }) =>
  Date.parse(at) > Date.now() ? (
    dateAndTime(at)
  ) : (
    <span class="wrong">{texts.value.access.expired(dateAndTime(at))}</span>
  );

export const Keys = () => {
  const said = texts.value.access;
  useTitle(texts.value.keysPage);
  const pageCount = useRef(1);
  const { value, error, again } = useWatched('keys', () => readPages(pageCount.current, readPage));
  const more = () => {
    pageCount.current += 1;
    void again();
  };
  const keys = value.value?.flatMap((it) => it.items);
  const mayChange = identity.value?.scopes.includes('all');
  const dependents = (creator: string): string[] =>
    (keys ?? []).filter((it) => it.created_by === creator).flatMap((it) => [it.name, ...dependents(it.id)]);
  const warning = (id: string) => {
    const [names, text] = [dependents(id).join(', '), id === identity.value?.id ? said.revokeOwnText : said.revokeText];
    return names ? `${text} ${said.revokedWith(names)}` : text;
  };
  const rows = keys?.map(({ id, name, ...it }) => ({
    key: id,
    name: (
      <>
        <a href={`/console/audit?who=${id}`}>
          <bdi>{name || id}</bdi>
        </a>
        <small>{id}</small>
      </>
    ),
    scopes: it.scopes.join(', '),
    expires: it.expires_at ? <Expiry at={it.expires_at} /> : said.never,
    lastUsed: it.last_used_at ? dateAndTime(it.last_used_at) : '–',
    actions: mayChange && (
      <Act
        isDanger
        about={name}
        label={said.revoke}
        title={said.revokeSure(name || id)}
        text={warning(id)}
        onDo={() => call('delete', '/v2/operator/keys/{id}', { ...asOperator(), path: { id } }).then(again)}
      />
    ),
  }));
  return (
    <div class="board gateway access">
      <header>
        <h1>{texts.value.keysPage}</h1>
        {mayChange && <NewKey onCreated={again} />}
      </header>
      <LockedCredentials />
      <Gaps of={null} error={error.value} />
      {rows?.length === 0 && (
        <Empty title={said.none}>
          <p>{said.noneText}</p>
        </Empty>
      )}
      <Table columns={COLUMNS} rows={rows} titles={said.columns} numeric={[]} />
      {value.value?.at(-1)?.next && (
        <button class="button" onClick={more}>
          {texts.value.jobs.more}
        </button>
      )}
    </div>
  );
};
