import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { call } from '../api/client';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { handleOf } from '../people';
import { ChooseButton } from '../pictures/ChooseButton';
import { dateAndTime, size } from '../texts';
import { useOwnChanges } from './changes';
import { Download, List, Row } from './parts';
import { contentAddress, type Entry, kindOf, type Location, mayEdit, type Role, type Schemas } from './rules';
import { texts } from './texts';
import { Uploads } from './Uploads';
import { counts, sourceOf, upload } from './queue';
import { usePages } from './usePages';

type Props = { at: Location; entry: Entry; role: Role; onChange: () => Promise<void> };

/** A file with its preview and its revisions. */
export const FileView = (props: Props) => {
  const { at, entry, role, onChange } = props;
  const { revision, size: bytes, modified_at } = entry.file!;
  const said = texts.value;
  const { stored } = counts.value;
  useOwnChanges(onChange, !at.share);
  useEffect(() => {
    if (stored) void onChange();
  }, [stored]);
  const replace = ([file]: readonly File[]) =>
    file && upload({ ...at, path: '/' }, [{ ...sourceOf(file), path: entry.path, base: revision }]);
  return (
    <>
      {/* Visitors may name no revision. */}
      <Preview key={revision} entry={entry} src={contentAddress(at, role === 'visitor' ? {} : { revision })} />
      <div class="drive-bar">
        <a class="button fruit" href={contentAddress(at)} download={entry.name}>
          <Icon name="download" />
          {said.download}
        </a>
        {mayEdit(role) && (
          <ChooseButton wanted="files" name={said.replace} look="button" onChoose={replace}>
            {said.replace}
          </ChooseButton>
        )}
        <small class="hint">
          {size(bytes)} · {dateAndTime(modified_at)}
        </small>
      </div>
      {mayEdit(role) && <Uploads />}
      {role !== 'visitor' && <Revisions {...props} />}
    </>
  );
};

const Preview = ({ entry, src }: { entry: Entry; src: string }) => {
  const hasFailed = useSignal(false);
  const kind = kindOf(entry);
  const onError = () => {
    hasFailed.value = true;
  };
  if (kind === 'file' || hasFailed.value) return <p class="drive-preview hint">{texts.value.noPreview}</p>;
  return (
    <div class="drive-preview">
      {kind === 'picture' ? (
        <img src={src} alt={entry.name} onError={onError} />
      ) : (
        <video src={src} aria-label={entry.name} controls playsInline preload="metadata" onError={onError} />
      )}
    </div>
  );
};

const Revisions = ({ at, entry, role, onChange }: Props) => {
  const current = entry.file!.revision;
  const list = usePages((page) => call('get', '/v1/drive/revisions', { query: { ...at, ...page } }), current);
  const { error, run } = useWork();
  const said = texts.value;
  const restore = (revision: string) =>
    run(() => call('post', '/v1/drive/revisions', { body: { ...at, revision } }).then(onChange));
  const row = ({ revision, stored_at, size: bytes, author }: Schemas['Revision']) => {
    const [when, handle] = [dateAndTime(stored_at), handleOf(author)];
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
      <List list={list} rows={(page) => page.revisions.map(row)} />
    </>
  );
};
