// What the owner has to know besides an entry's own links and members: who gets it through a folder, and who is pinned.
import { Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { Problem } from '../parts/Problem';
import { useAttempts } from '../parts/work';
import { personOf } from '../people';
import { dateAndTime } from '../texts';
import { isolated } from '../userText';
import { List, Row } from './parts';
import { type Entry, join, linkAddress, namesOf, pageAddress, parentOf, type Schemas } from './rules';
import { texts } from './texts';
import { usePages } from './usePages';

/** The folders with links or members among one's own folder and those above it, the outermost first. */
export async function sharedAt(folder: string) {
  const paths = namesOf(folder).map((_, depth, names) => join(...names.slice(0, depth + 1)));
  const entries = await Promise.all(paths.map((path) => call('get', '/v2/drive/entry', { query: { path } })));
  return entries.filter((it) => it.is_shared);
}

export function nameOfUser(user: string) {
  const { handle = '…', display_name } = personOf(user) ?? {};
  return { name: display_name || handle, handle };
}

export const noteOfLink = ({ has_password, expires_at }: Schemas['DriveLink']) => {
  const said = texts.value;
  const parts = [has_password && said.hasPassword, expires_at ? said.until(dateAndTime(expires_at)) : said.noExpiry];
  return parts.filter(Boolean).join(' · ');
};

async function readInherited(path: string) {
  const read = async ({ path }: Entry) => {
    const [members, links] = await Promise.all([
      call('get', '/v2/drive/members', { query: { path } }),
      call('get', '/v2/drive/links', { query: { path } }),
    ]);
    return { path, members: members.items, links: links.items };
  };
  return { folders: await Promise.all((await sharedAt(parentOf(path))).map(read)), next: null };
}

/** The members and links of the folders above an entry. */
export const Inherited = ({ path }: { path: string }) => {
  const { pages, error, reload } = usePages(() => readInherited(path));
  const said = texts.value;
  return (
    <>
      <Problem error={error.value} onRetry={reload} />
      {pages.value?.[0]?.folders.map(({ path, members, links }) => (
        <section key={path}>
          <h3>
            <a href={pageAddress({ path })}>{said.through(isolated(path))}</a>
          </h3>
          <small class="hint">{said.throughMore}</small>
          <ul class="drive-list">
            {members.map(({ user, role }) => {
              const { name, handle } = nameOfUser(user);
              const note = `@${handle} · ${said.roles[role === 'editor' ? 'editor' : 'viewer']}`;
              return <Row key={user} icon="user" name={name} note={note} />;
            })}
            {links.map((it) => (
              <Row key={it.share} icon="link" name={location.origin + linkAddress(it.share)} note={noteOfLink(it)} />
            ))}
          </ul>
        </section>
      ))}
    </>
  );
};

/** The links and members that stay with an old revision of one's own file, until its owner confirms the one that is shown. */
export const Pins = ({ entry: { path, file } }: { entry: Entry }) => {
  const base = file!.revision;
  const list = usePages((page) => call('get', '/v2/drive/pins', { query: { path, ...page } }), base);
  const { error, attempt } = useAttempts();
  const said = texts.value;
  // A cluster that is not finalized has no pins.
  if (list.error.value instanceof Refusal && list.error.value.code === 'cluster_not_finalized') return null;
  if (!list.error.value && !list.pages.value?.[0]?.items.length) return null;
  const confirm = (pin: string) =>
    attempt(() => call('delete', '/v2/drive/pins/{pin}', { path: { pin }, query: { path, base } }).then(list.reload));
  const row = ({ pin, share, user, file }: Schemas['DrivePin']) => {
    const name = user ? nameOfUser(user).name : location.origin + linkAddress(share ?? '');
    return (
      <Row key={pin} icon={user ? 'user' : 'link'} name={name} note={said.pinnedTo(dateAndTime(file.created_at))}>
        <button type="button" class="button" aria-label={said.unpinOf(isolated(name))} onClick={() => confirm(pin)}>
          {said.unpin}
        </button>
      </Row>
    );
  };
  return (
    <section class="drive-pins">
      <h2>{said.pins}</h2>
      <small class="hint">{said.pinsMore}</small>
      <List list={list} rows={(page) => page.items.map(row)} />
      <Problem error={error.value} />
    </section>
  );
};
