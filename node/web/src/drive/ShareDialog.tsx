// The links and members of one's own file or folder.
import { call } from '../api/client';
import { CopyButton } from '../parts/CopyButton';
import { Dialog } from '../parts/Dialog';
import { HANDLE_PATTERN, handleIn } from '../parts/fields';
import { Problem } from '../parts/Problem';
import { useAttempts } from '../parts/work';
import { texts as common } from '../texts';
import { Inherited, nameOfUser, noteOfLink, Pins } from './access';
import type { DialogProps } from './dialogs';
import { Form, IconButton, List, Row } from './parts';
import { type Entry, linkAddress, type Role, type Schemas } from './rules';
import { nameOfAll, texts } from './texts';
import { usePages } from './usePages';

const EXPIRY_DAYS = [1, 7, 30, 365];
const DAY_MS = 86_400_000;

export const ShareDialog = ({ entries, onClose }: Omit<DialogProps, 'at'>) => (
  <Dialog title={texts.value.shareOf(nameOfAll(entries))} onClose={onClose}>
    <div class="drive-sharing">
      {entries[0]!.file && entries[0]!.is_shared && <Pins entry={entries[0]!} />}
      <Inherited path={entries[0]!.path} />
      <Members {...entries[0]!} />
      <Links path={entries[0]!.path} />
      <button type="button" class="button" onClick={onClose}>
        {common.value.close}
      </button>
    </div>
  </Dialog>
);

const Links = ({ path }: { path: string }) => {
  const list = usePages((page) => call('get', '/v2/drive/links', { query: { path, ...page } }));
  const { error, attempt } = useAttempts();
  const said = texts.value;
  const create = async (password: string, days: number) => {
    const expires_at = days ? new Date(Date.now() + days * DAY_MS).toISOString() : null;
    await call('post', '/v2/drive/links', { body: { path, password: password || null, expires_at } });
    await list.reload();
  };
  const remove = (share: string) =>
    attempt(() => call('delete', '/v2/drive/links/{share}', { path: { share } }).then(list.reload));
  const row = (link: Schemas['DriveLink']) => {
    const { share, has_password } = link;
    const address = location.origin + linkAddress(share);
    return (
      <Row key={share} icon={has_password ? 'locked' : 'link'} name={address} note={noteOfLink(link)}>
        <CopyButton text={address} name={common.value.copyAddress} />
        <IconButton icon="delete" name={common.value.deleteLink} onClick={() => remove(share)} />
      </Row>
    );
  };
  return (
    <section>
      <h3>{said.links}</h3>
      <small class="hint">{said.linksMore}</small>
      <List list={list} rows={(page) => page.items.map(row)} />
      <Problem error={error.value} />
      <Form action={said.createLink} onSubmit={(field) => create(field('password'), Number(field('days')))}>
        <label class="field">
          {said.optionalPassword}
          <input name="password" type="password" autocomplete="new-password" minLength={8} maxLength={128} />
        </label>
        <label class="field">
          {said.expiry}
          <select name="days">
            <option value={0}>{said.noExpiry}</option>
            {EXPIRY_DAYS.map((it) => (
              <option key={it} value={it}>
                {common.value.days(it)}
              </option>
            ))}
          </select>
        </label>
      </Form>
    </section>
  );
};

const Members = ({ path, file }: Entry) => {
  const list = usePages((page) => call('get', '/v2/drive/members', { query: { path, ...page } }));
  const { error, attempt } = useAttempts();
  const said = texts.value;
  const put = (user: string, role: string) =>
    call('put', '/v2/drive/members', { body: { path, user, role: role as Role } }).then(list.reload);
  const add = async (handle: string, role: string) =>
    put((await call('get', '/v2/handles/{handle}', { path: { handle } })).user, role);
  const remove = (user: string) =>
    attempt(() => call('delete', '/v2/drive/members', { query: { path, user } }).then(list.reload));
  const roles = (['viewer', 'editor'] as const).map((it) => (
    <option key={it} value={it}>
      {said.roles[it]}
    </option>
  ));
  const row = ({ user, role }: Schemas['DriveMember']) => {
    const { name, handle } = nameOfUser(user);
    return (
      <Row key={user} icon="user" name={name} note={`@${handle}`}>
        <span class="select">
          <select
            aria-label={said.roleOf(handle)}
            value={role}
            onChange={({ currentTarget: { value } }) => attempt(() => put(user, value))}
          >
            {roles}
          </select>
        </span>
        <IconButton icon="close" name={said.removeOf(handle)} onClick={() => remove(user)} />
      </Row>
    );
  };
  return (
    <section>
      <h3>{said.members}</h3>
      <small class="hint">{file ? said.membersOfFile : said.membersMore}</small>
      <List list={list} rows={(page) => page.items.map(row)} />
      <Problem error={error.value} />
      <Form action={said.addMember} onSubmit={(field) => add(handleIn(field('member')).toLowerCase(), field('role'))}>
        <label class="field">
          {common.value.handle}
          <input
            name="member"
            autocomplete="off"
            autocapitalize="none"
            spellcheck={false}
            pattern={HANDLE_PATTERN}
            title={common.value.handleHint}
            required
          />
        </label>
        <label class="field">
          {said.role}
          <select name="role">{roles}</select>
        </label>
      </Form>
    </section>
  );
};
