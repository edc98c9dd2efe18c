// Shows the file or folder at a path, for owners, members and visitors.
import { useLayoutEffect } from 'preact/hooks';
import { isPassing } from 'roost-sdk';
import { call } from '../api/client';
import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { useTitle } from '../title';
import { FileView } from './FileView';
import { Folder } from './Folder';
import { visited } from './listing';
import { join, type Location, namesOf, type Role } from './rules';
import { texts } from './texts';
import { usePages } from './usePages';

export type Props = { at: Location; addressOf: (path: string) => string; isLink?: boolean };

export const Browser = ({ at, addressOf, isLink = false }: Props) => {
  const { pages, error, reload } = usePages(() => read(at, isLink));
  const found = pages.value?.[0];
  const names = [found?.root ?? (at.share ? '…' : texts.value.tabs.own), ...namesOf(found?.entry.path ?? at.path)];
  useTitle(names.at(-1)!);
  useLayoutEffect(
    () => () => {
      visited.entry = pages.value?.[0]?.entry.entry;
    },
    [],
  );
  return (
    <>
      <nav class="drive-crumbs" aria-label={texts.value.path}>
        {names.map((name, depth) => (
          <a
            key={depth}
            href={addressOf(join(...names.slice(1, depth + 1)))}
            data-folder={join(...names.slice(1, depth + 1))}
            aria-current={depth === names.length - 1 ? 'page' : undefined}
          >
            <bdi>{name}</bdi>
          </a>
        ))}
      </nav>
      <Problem error={error.value} {...(isPassing(error.value) && { onRetry: reload })} />
      {!found && !error.value && <Ghosts />}
      {found?.entry.file && (
        <FileView at={at} addressOf={addressOf} entry={found.entry} role={found.role} onChange={reload} />
      )}
      {found && !found.entry.file && <Folder at={at} addressOf={addressOf} />}
    </>
  );
};

async function read(at: Location, isLink: boolean) {
  const [entry, root] = await Promise.all([
    call('get', '/v2/drive/entry', { query: at }),
    at.share ? call('get', '/v2/drive/entry', { query: { ...at, path: '/' } }) : null,
  ]);
  // The listing of a folder tells the role.
  const role = entry.file && !isLink ? await roleIn(at) : 'visitor';
  return { entry, root: root?.name, role, next: null };
}

async function roleIn({ share }: Location, cursor?: string): Promise<Role> {
  if (!share) return 'owner';
  const { items: shares, next } = await call('get', '/v2/drive/shares', {
    query: { limit: 100, ...(cursor && { cursor }) },
  });
  return shares.find((it) => it.share === share)?.role ?? (next ? roleIn({ share, path: '/' }, next) : 'visitor');
}
