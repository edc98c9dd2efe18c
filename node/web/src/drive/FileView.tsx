import { useSignal } from '@preact/signals';
import { useEffect, useLayoutEffect } from 'preact/hooks';
import { call } from '../api/client';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { handleOf } from '../people';
import { ChooseButton } from '../pictures/ChooseButton';
import { dateAndTime, size } from '../texts';
import { Pins } from './access';
import { useOwnChanges } from './changes';
import { visited } from './listing';
import { Preview } from './Preview';
import { Download, List, Row, Tool } from './parts';
import { contentAddress, type Entry, kindOf, type Location, mayEdit, type Role, type Schemas } from './rules';
import { ShareDialog } from './ShareDialog';
import { texts } from './texts';
import { counts, notices, replaceFile } from './queue';
import { usePages } from './usePages';

type Props = {
  at: Location;
  entry: Entry;
  role: Role;
  addressOf: (path: string) => string;
  onChange: () => Promise<void>;
};

/** A file with its preview and its revisions. */
export const FileView = (props: Props) => {
  const { at, entry, role, onChange } = props;
  const { revision, size: bytes, modified_at } = entry.file!;
  const said = texts.value;
  const ended = counts.value.stored + notices.value.length;
  useOwnChanges(onChange, !at.share);
  useEffect(() => {
    if (ended) void onChange();
  }, [ended]);
  const replace = ([file]: readonly File[]) => file && replaceFile(at, entry, file);
  const isSharing = useSignal(false);
  const setSharing = (isOpen: boolean) => () => {
    isSharing.value = isOpen;
  };
  return (
    <>
      <div class="drive-bar">
        <a class="button primary" href={contentAddress(at)} download={entry.name}>
          <Icon name="download" />
          {said.download}
        </a>
        {kindOf(entry) === 'pdf' && (
          <a class="button drive-tool" href={contentAddress(at)} target="_blank">
            <Icon name="enlarge" />
            <span>{said.open}</span>
          </a>
        )}
        {role === 'owner' && <Tool icon="link" text={said.share} onChoose={setSharing(true)} />}
        {mayEdit(role) && (
          <ChooseButton wanted="files" name={said.replace} look="button drive-tool" onChoose={replace}>
            <Icon name="up" />
            <span>{said.replace}</span>
          </ChooseButton>
        )}
        <p class="hint">
          <small>
            {size(bytes)} · {dateAndTime(modified_at)}
          </small>
        </p>
        <Neighbours {...props} />
      </div>
      {role === 'owner' && entry.is_shared && !isSharing.value && <Pins entry={entry} />}
      <div class="drive-preview">
        <Preview key={revision} entry={entry} at={at} />
      </div>
      {role !== 'visitor' && <Revisions {...props} />}
      {isSharing.value && <ShareDialog entries={[entry]} onClose={setSharing(false)} />}
    </>
  );
};

/** Leads to the files before and behind this one in the folder that the user came from, also by the arrow keys. */
const Neighbours = ({ entry, addressOf }: Props) => {
  useLayoutEffect(() => {
    const onKey = ({ key, target, altKey, metaKey, shiftKey }: KeyboardEvent) => {
      if (altKey || metaKey || shiftKey || (target as Element).closest('audio, dialog, form, video')) return;
      if (key.startsWith('Arrow')) document.querySelector<HTMLElement>(`a[aria-keyshortcuts=${key}]`)?.click();
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
  const files = visited.entries.filter((it) => it.file);
  const at = files.findIndex((it) => it.entry === entry.entry && it.path === entry.path);
  if (at < 0 || files.length < 2) return null;
  const link = (way: 'previous' | 'next', key: string, { path }: Entry) => (
    <a class="plain tool" href={addressOf(path)} aria-label={texts.value[way]} aria-keyshortcuts={key}>
      <Icon name={way} />
    </a>
  );
  return (
    <small class="drive-neighbours hint">
      {link('previous', 'ArrowLeft', files.at(at - 1)!)}
      {at + 1} / {files.length}
      {link('next', 'ArrowRight', files[(at + 1) % files.length]!)}
    </small>
  );
};

const Revisions = ({ at, entry, role, onChange }: Props) => {
  const current = entry.file!.revision;
  const list = usePages((page) => call('get', '/v2/drive/revisions', { query: { ...at, ...page } }), current);
  const { error, run } = useWork();
  const said = texts.value;
  const restore = (revision: string) =>
    run(() => call('post', '/v2/drive/revisions', { body: { ...at, revision } }).then(onChange));
  const row = ({ revision, created_at, size: bytes, author }: Schemas['Revision']) => {
    const [when, handle] = [dateAndTime(created_at), handleOf(author)];
    const note = [size(bytes), handle && `@${handle}`, revision === current && said.current].filter(Boolean);
    return (
      <Row key={revision} icon="waiting" name={when} note={note.join(' · ')}>
        {revision !== current && mayEdit(role) && (
          <button type="button" class="button" aria-label={said.restoreOf(when)} onClick={() => restore(revision)}>
            {said.restore}
          </button>
        )}
        <Download href={contentAddress(at, { revision })} file={entry.name} name={said.downloadOf(when)} />
      </Row>
    );
  };
  return (
    <>
      <h2 class="drive-heading">{said.revisions}</h2>
      <p class="intro">{said.revisionsKept}</p>
      <Problem error={error.value} />
      <List list={list} rows={(page) => page.items.map(row)} />
    </>
  );
};
