// Accounts: their list, the page of one, reserved handles, and buckets.
import type { ComponentChildren } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { go } from '../../address';
import { call, roost } from '../../api/client';
import { HANDLE_PATTERN, handleIn } from '../../parts/fields';
import { useWork } from '../../parts/work';
import { saveExport, saveFile } from '../../people/export';
import { Alert } from '../Alert';
import { Card } from '../Card';
import { Find, Only } from '../forms/filters';
import { type Items, List, Page, readAll } from '../forms/List';
import { send } from '../forms/send';
import { Delete, Secret, Task } from '../forms/Task';
import { asOperator, polling } from '../gateway/parts';
import { texts as common } from '../texts';
import { readPages, useWatched } from '../watched';
import { texts, time, word } from './texts';

type Account = Schemas['AccountSummary'];

const FOUND_MAX = 10;
const STANDINGS = ['active', 'pending', 'suspended'] as const;
const ACTIONS = { active: ['suspend'], pending: ['approve', 'reject'], suspended: ['unsuspend'] } as const;

const rowOf = (it: Account) => ({
  key: it.handle,
  handle: <a href={`/console/users/${it.handle}`}>@{it.handle}</a>,
  name: <bdi>{it.display_name || '–'}</bdi>,
  standing: <span class={it.standing === 'active' ? undefined : 'off'}>{word(it.standing)}</span>,
  joined: time(it.created_at),
});

/** The handles that a text may mean. An exact one works without search, which may be off. */
async function handlesFor(text: string) {
  const query = { q: text.replace(/^@/, ''), kind: 'person', typing: true, limit: FOUND_MAX };
  const found = await call('get', '/v2/search', { ...polling(), query }).catch(() => null);
  const exact = new RegExp(`^(?:${HANDLE_PATTERN})$`).test(text) ? [handleIn(text).toLowerCase()] : [];
  return [...new Set([...exact, ...(found?.items.flatMap((it) => it.person?.handle ?? []) ?? [])])];
}

export const Users = () => {
  const said = texts.value.users;
  const [text, setText] = useState('');
  const [standing, setStanding] = useState<Account['standing'] | ''>('');
  const handles = useMemo(() => (text ? handlesFor(text) : null), [text]);
  const page = (query: object) =>
    call('get', '/v2/moderation/accounts', { ...polling(), query: { ...query, ...(standing && { standing }) } });
  const read = async ({ query }: { query: object }): Promise<Items<Account>> => {
    if (!handles) return page(query);
    const pages = await Promise.all((await handles).map((handle) => page({ handle })));
    return { items: pages.flatMap((it) => it.items) };
  };
  return (
    <Page title={common.value.usersPage}>
      <List
        said={{ ...said, none: text ? `${said.none} ${said.exactOnly}` : said.none }}
        filter={`${text} ${standing}`}
        row={rowOf}
        read={read}
      >
        <Find label={said.find} value={text} onFind={setText} />
        <Only<Account['standing']> options={STANDINGS} value={standing} onChoose={setStanding} />
      </List>
      <List
        said={{ ...said.moderators, columns: said.columns }}
        row={rowOf}
        read={(it) => call('get', '/v2/moderation/moderators', it)}
      />
    </Page>
  );
};

async function readAccount(handle: string) {
  const [{ items }, moderators] = await Promise.all([
    call('get', '/v2/moderation/accounts', { ...polling(), query: { handle } }),
    readAll((it) => call('get', '/v2/moderation/moderators', it)),
  ]);
  return { account: items[0], isModerator: moderators.some((it) => it.user === items[0]?.user) };
}

export const User = ({ handle }: { handle: string }) => {
  const said = texts.value.users;
  const { value, error, again } = useWatched(handle, () => readAccount(handle));
  const { account, isModerator } = value.value ?? {};
  const task = { about: `@${handle}`, fixed: { handle }, onDone: again };
  return (
    <Page title={`@${handle}`} back={['/console/users', common.value.usersPage]}>
      {!!error.value && <Alert error={error.value} />}
      {value.value && !account && <p class="desk-nothing">{said.none}</p>}
      {account && (
        <>
          <Card
            id="account"
            title={said.account}
            figures={[
              ...(['name', 'standing', 'joined'] as const).map((it): [string, ComponentChildren] => [
                said.columns[it],
                rowOf(account)[it],
              ]),
              [said.role, isModerator ? said.moderator : said.member],
            ]}
          >
            <p>
              ID <code>{account.user}</code>
            </p>
            {account.reason && (
              <p>
                {said.reason} <bdi>{account.reason}</bdi>
              </p>
            )}
            <div class="acts">
              {ACTIONS[account.standing].map((action) => (
                <Task
                  {...task}
                  key={action}
                  route="post /moderation/actions"
                  said={{ ...said[action], fields: said.note }}
                  fixed={{ action, subject: { account: account.user } }}
                />
              ))}
              <Task
                {...task}
                key={isModerator}
                route={`${isModerator ? 'delete' : 'put'} /operator/moderators/{handle}`}
                said={isModerator ? said.revoke : said.grant}
              />
            </div>
          </Card>
          <div class="desk-cards">
            <Card id="recovery" title={said.recovery}>
              <p>{said.recoveryText}</p>
              <div class="acts">
                <Task<{ code: string; expires_at: string }>
                  {...task}
                  route="post /operator/accounts/{handle}/reset-code"
                  said={said.reset}
                  result={(it) => <Secret of={it.code} text={said.resetDone(time(it.expires_at))} />}
                />
                <Task
                  {...task}
                  route="delete /operator/accounts/{handle}/second-factor"
                  said={said.factor}
                  result={() => <p>{said.factorDone}</p>}
                />
              </div>
            </Card>
            <PersonalData of={account} />
          </div>
          <a href={`/console/buckets/${handle}`}>{said.buckets}</a>
        </>
      )}
    </Page>
  );
};

const PersonalData = ({ of: { user, handle } }: { of: Account }) => {
  const said = texts.value.users;
  const { isBusy, error, run } = useWork();
  const downloadArchive = async (of: 'drive' | 'files') => {
    const response = await roost.fetch('get', `/v2/operator/accounts/{handle}/${of}`, {
      ...asOperator(),
      path: { handle },
    });
    saveFile(`roost-${handle}-${of}.zip`, await response.blob());
  };
  const download = async () => {
    const pages = await readPages(Infinity, (cursor) =>
      send<Items<unknown>>('get /operator/accounts/{handle}/export', { handle }, { query: { cursor } }),
    );
    saveExport(
      { user, handle },
      pages.flatMap((it) => it.items),
    );
  };
  return (
    <Card id="data" title={said.data}>
      <p role="status">{isBusy.value ? said.exporting : said.dataText}</p>
      <div class="acts">
        <button class="button" disabled={isBusy.value} onClick={() => run(download)}>
          {said.export}
        </button>
        <button class="button" disabled={isBusy.value} onClick={() => run(() => downloadArchive('files'))}>
          {said.exportFiles}
        </button>
        <button class="button" disabled={isBusy.value} onClick={() => run(() => downloadArchive('drive'))}>
          {said.exportDrive}
        </button>
        <Task
          route="delete /operator/accounts/{handle}"
          said={said.erase}
          look="danger"
          about={`@${handle}`}
          fixed={{ handle }}
          confirmation={handle}
          onDone={() => go('/console/users')}
        />
        <Alert error={error.value} />
      </div>
    </Card>
  );
};

export const Handles = () => {
  const said = texts.value.handles;
  return (
    <Page title={common.value.handlesPage}>
      <List
        said={said}
        read={(it) => call('get', '/v2/operator/reserved-handles', it)}
        row={(handle) => ({ key: handle, handle })}
        actions={(handle) => (
          <Delete
            route="delete /operator/reserved-handles/{handle}"
            fixed={{ handle }}
            about={handle}
            text={said.delete}
          />
        )}
      >
        <Task route="put /operator/reserved-handles/{handle}" said={said.create} look="primary" />
      </List>
    </Page>
  );
};

export const Buckets = ({ handle = '' }: { handle?: string }) => {
  const said = texts.value.buckets;
  const path = '/operator/accounts/{handle}/buckets';
  return (
    <Page title={common.value.bucketsPage}>
      <p>{said.about}</p>
      <Find
        label={said.owner}
        value={handle}
        pattern={HANDLE_PATTERN}
        onFind={(it) => go(`/console/buckets/${handleIn(it)}`)}
      />
      {handle && (
        <List
          said={said}
          read={(it) => send<Items<Schemas['BucketView']>>(`get ${path}`, { handle }, it)}
          row={(it) => ({
            key: it.name,
            name: it.name,
            versioning: word(it.rules.versioning),
            created: time(it.created_at),
          })}
          actions={({ name }) => (
            <Delete
              route={`delete ${path}/{bucket}`}
              fixed={{ handle, bucket: name }}
              about={name}
              text={said.delete}
            />
          )}
        >
          <Task route={`put ${path}/{bucket}`} said={said.create} fixed={{ handle }} look="primary" />
        </List>
      )}
    </Page>
  );
};
