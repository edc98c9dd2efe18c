// Shows the file or folder at a path, for owners, members and visitors.
import { call, isPassing } from '../api/client';
import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { useTitle } from '../title';
import { FileView } from './FileView';
import { Folder } from './Folder';
import { join, type Location, namesOf } from './rules';
import { texts } from './texts';
import { usePages } from './usePages';

export type Props = { at: Location; addressOf: (path: string) => string; isLink?: boolean };

export const Browser = ({ at, addressOf, isLink = false }: Props) => {
  const { pages, error, reload } = usePages(() => read(at, isLink));
  const found = pages.value?.[0];
  const names = [found?.root ?? (at.share ? '…' : texts.value.tabs.own), ...namesOf(found?.entry.path ?? at.path)];
  useTitle(names.at(-1)!);
  return (
    <>
      <nav class="drive-crumbs" aria-label={texts.value.path}>
        {names.map((name, depth) => (
          <a
            key={depth}
            href={addressOf(join(...names.slice(1, depth + 1)))}
            aria-current={depth === names.length - 1 ? 'page' : undefined}
          >
            <bdi>{name}</bdi>
          </a>
        ))}
      </nav>
      <Problem error={error.value} {...(isPassing(error.value) && { onRetry: reload })} />
      {!found && !error.value && <Ghosts />}
      {found?.entry.file && <FileView at={at} entry={found.entry} role={found.role} onChange={reload} />}
      {found && !found.entry.file && <Folder at={at} addressOf={addressOf} />}
    </>
  );
};

async function read(at: Location, isLink: boolean) {
  const top = { ...at, path: '/' };
  const [entry, root, listing] = await Promise.all([
    call('get', '/v1/drive/entry', { query: at }),
    at.share ? call('get', '/v1/drive/entry', { query: top }) : null,
    at.share && !isLink ? call('get', '/v1/drive/entries', { query: { ...top, limit: 1 } }) : null,
  ]);
  return { entry, root: root?.name, role: listing?.role ?? (isLink ? 'visitor' : 'owner'), next: null };
}
